// The process of one mount. Its peer starts it with a socket as descriptor 3, logs its standard error, and unmounts its
// directory.
import { Socket } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { systemClock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { Channel } from './channel.ts'
import { type FileSystem, openFileSystem } from './file-system.ts'
import { fuseOperations } from './fuse-operations.ts'
import { bootId } from './journal.ts'
import { mountLimits } from './limits.ts'
import { loadFuse } from './load-fuse.ts'
import type { MountCalls, PeerCalls } from './protocol.ts'

// Limit heap growth with the same V8 flags as a peer: see src/peer/node/heap.ts.
setFlagsFromString('--external-memory-accounted-in-global-limit')
setFlagsFromString('--heap-growing-percent=25')

/** A peer that has unmounted the directory calls `finish` within this time. */
const finishWithinMs = 2_000
const socket = new Socket({ fd: 3 })
let fs: FileSystem | undefined
let isFinished = false

function warn(sentence: string): void {
  process.stderr.write(`${sentence}\n`)
}

/** Logs FUSE errors. If another program unmounted the directory, it ends this process, which the peer notices. */
function onError(error: unknown, operation: string): void {
  if (codeOf(error) !== 'EFUSELOOPEXIT') {
    warn(`${operation}: ${sentenceOf(error)}`)
    return
  }

  systemClock.timer(finishWithinMs, () => {
    if (!isFinished) socket.destroy()
  })
}

const calls: MountCalls = {
  async open(directory) {
    fs = await openFileSystem({ peer: channel.remote, clock: systemClock, boot: bootId(), warn }, directory)
    return fs.committer.pending
  },
  async mount({ path, isReadOnly }) {
    const Fuse = loadFuse()
    const fuse = new Fuse(path, fuseOperations(fs!, Fuse), {
      fsname: 'potluck',
      subtype: 'potluck',
      defaultPermissions: true,
      onError,
      nullPathOk: true,
      maxConcurrency: mountLimits.workers,
      entryTimeout: mountLimits.kernelCacheSeconds,
      attrTimeout: mountLimits.kernelCacheSeconds,
      // Operations get no timeout, because one that timed out would be reported as failed and still take effect.
      // Requests to the peer have their own deadlines.
      timeout: { default: false, init: mountLimits.answerMs },
    })

    // fuse-napi has no read-only option, so append `ro` to its private option string. Without that kernel flag,
    // `statvfs` would report the mount as writable.
    const { _fuseOptions: options } = fuse as unknown as { _fuseOptions(): string }
    if (isReadOnly) Object.assign(fuse, { _fuseOptions: () => `${options.call(fuse)},ro` })

    await new Promise<void>((resolve, reject) => fuse.mount((error) => (error ? reject(error) : resolve())))
  },
  changed: async () => await fs?.changed(),
  flush: () => fs!.committer.flush(),
  takeIn: () => fs!.takeIn(),
  async finish() {
    isFinished = true
    fs?.files.finish()
    await fs?.files.sync()
  },
}

const channel = new Channel<PeerCalls>(socket, calls)

// Writing a warning fails once the peer has died. Ignore that, or this process would crash before closing its files.
process.stderr.on('error', () => {})
// Ignore these signals. The peer receives them too, and ends this process once the staged changes are safe.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {})

void channel.closed.then(() => {
  try {
    fs?.files.finish()
  } finally {
    // `process.exit` would wait for the threads of FUSE.
    process.kill(process.pid, 'SIGKILL')
  }
})
