// Syncs a whole file system, on Linux. Node.js has no `syncfs`, so a long-lived shell runs the `sync` program. Spawning
// it directly would be costly: each fork marks all memory of this process copy-on-write, and every page then faults
// again.

import { spawn } from 'node:child_process'
import { systemClock } from '../../../base/clock.ts'
import { fileIoTimes } from '../limits.ts'
import { fileSystemAt } from './mounts.ts'

/**
 * Reads one path per line, and prints `y` or `n` for success or failure. It exits when its input closes, so it does not
 * outlive this process.
 */
const script = 'while IFS= read -r path; do if sync -f -- "$path"; then printf y; else printf n; fi; done'

/** One shell per device number, so that a slow disk does not block the others. */
const shells = new Map<number, Shell>()

/**
 * Syncs the file system that contains a directory, given by its absolute path. False if that fails or is unsupported.
 */
export async function syncDisk(folder: string, disk: number): Promise<boolean> {
  if (folder.includes('\n')) return false
  const { bulkSync } = await fileSystemAt(folder)
  if (!bulkSync) return false

  try {
    if (!shells.get(disk)?.isOpen) shells.set(disk, new Shell())
  } catch {
    // The limit on processes or open files has been reached.
    return false
  }

  return await shells.get(disk)!.sync(folder)
}

class Shell {
  isOpen = true
  readonly #child = spawn('sh', ['-c', script], { cwd: '/', stdio: ['pipe', 'pipe', 'ignore'] })
  /** The shell's output, which is a socket. It keeps the process alive only while an answer is pending. */
  // `process.ref` would spare this cast, but Deno lacks it.
  readonly #output = this.#child.stdout as unknown as { ref(): void; unref(): void }
  readonly #pendingAnswers: ((isDone: boolean) => void)[] = []
  #cancelIdleTimer = () => {}

  constructor() {
    const end = () => this.#end()
    this.#child.on('error', end).unref()
    this.#child.stdin.on('error', end)
    this.#child.stdout.on('error', end).on('close', end)
    this.#child.stdout.setEncoding('utf8').on('data', (letters: string) => this.#onOutput(letters))
  }

  sync(folder: string): Promise<boolean> {
    this.#cancelIdleTimer()
    this.#output.ref()
    this.#child.stdin.write(`${folder}\n`)
    return new Promise((resolve) => this.#pendingAnswers.push(resolve))
  }

  #onOutput(letters: string): void {
    for (const letter of letters) {
      const answer = this.#pendingAnswers.shift()
      answer?.(letter === 'y')
    }
    if (this.#pendingAnswers.length > 0) return

    this.#output.unref()
    this.#cancelIdleTimer = systemClock.timer(fileIoTimes.fileThreadMs, () => this.#end())
  }

  #end(): void {
    this.isOpen = false
    this.#child.stdin?.destroy()
    for (const answer of this.#pendingAnswers.splice(0)) answer(false)
  }
}
