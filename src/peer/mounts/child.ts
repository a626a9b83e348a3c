// The peer's handle on the child process of a mount. It answers the child's calls from the folder. The child exits when
// its socket closes.
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Channel } from '../fuse/channel.ts'
import type { MountCalls } from '../fuse/protocol.ts'
import { mountTimes } from './limits.ts'
import { MountedFolder, type MountedFolderDeps, type MountedFolderOptions } from './mounted-folder.ts'
import { spawnMountProcess } from './spawn.ts'

type Duplex = ConstructorParameters<typeof Channel>[0]

export class MountChild {
  readonly calls: MountCalls
  readonly pid: number | undefined
  /** Resolves once the process can no longer write to the staging directory. */
  readonly ended: Promise<void>
  hasEnded = false
  /** The last line of the child's standard error, where libfuse explains failures. */
  lastErrorLine = ''
  readonly #socket: Duplex
  #isNotifying = false
  /** Whether the folder has changed since the last notification was sent. */
  #hasUnsentChange = false

  constructor(deps: MountedFolderDeps & { log: Log }, options: MountedFolderOptions) {
    const warn = (line: string): void => deps.log.warn(`the mount at ${options.path}: ${line}`)

    const child = spawnMountProcess()
    const exited = Promise.withResolvers<unknown>()
    child.on('exit', exited.resolve).on('error', (error) => {
      warn(sentenceOf(error))
      if (child.pid !== undefined) return

      // The process never started, so there will be no 'exit' event.
      this.#socket?.destroy()
      exited.resolve(undefined)
    })

    this.pid = child.pid
    this.#socket = child.stdio[3] as Duplex
    child.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.lastErrorLine = text.trim().split('\n').at(-1)!
      warn(text.trimEnd())
    })

    const folder = new MountedFolder(deps, options)
    const channel = new Channel<MountCalls>(this.#socket, folder)
    this.calls = channel.remote

    // Once the socket closes or the process exits, release the folder. Kill the process if it does not exit in time.
    this.ended = Promise.race([channel.closed, exited.promise]).then(async () => {
      this.hasEnded = true
      this.#socket.destroy()

      const cancel = deps.clock.timer(mountTimes.exitMs, () => child.kill('SIGKILL'))
      await folder[Symbol.asyncDispose]().catch((error: unknown) => warn(sentenceOf(error)))
      await exited.promise
      cancel()
    })
  }

  /**
   * Notifies the child that the folder has changed. All changes that occur while a notification is in progress result
   * in a single further notification.
   */
  async changed(): Promise<void> {
    this.#hasUnsentChange = true
    if (this.#isNotifying) return

    this.#isNotifying = true
    while (this.#hasUnsentChange) {
      this.#hasUnsentChange = false
      // This fails only if the process has ended, which `ended` reports.
      await this.calls.changed().catch(() => {})
    }
    this.#isNotifying = false
  }

  close(): Promise<void> {
    this.#socket.destroy()
    return this.ended
  }
}
