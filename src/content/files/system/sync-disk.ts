// Making all of a file system durable, on Linux. Node.js has no call for that, so `sync` is asked, by a shell that stays while there is
// much to do: each process that this one starts has all its memory marked to be copied, and every page then faults once more.

import { spawn } from 'node:child_process'
import { systemClock } from '../../../base/clock.ts'
import { times } from '../../../core/times.ts'
import { fileSystemAt } from './mounts.ts'

/** For each line with a path, a letter that says whether it went well. It ends with its input, and so with this process. */
const script = 'while IFS= read -r path; do if sync -f -- "$path"; then printf y; else printf n; fi; done'

/** By the number of a disk: a slow one holds up no other. */
const shells = new Map<number, Shell>()

/** True if all that was written to the file system of a folder is on the disk; false where that cannot be done so. The path is absolute. */
export async function syncDisk(folder: string, disk: number): Promise<boolean> {
  if (folder.includes('\n') || !(await fileSystemAt(folder)).bulkSync) return false
  try {
    if (!shells.get(disk)?.isOpen) shells.set(disk, new Shell())
  } catch {
    // No more processes, or open files.
    return false
  }
  return await shells.get(disk)!.sync(folder)
}

class Shell {
  isOpen = true
  readonly #child = spawn('sh', ['-c', script], { cwd: '/', stdio: ['pipe', 'pipe', 'ignore'] })
  readonly #waiting: ((isDone: boolean) => void)[] = []
  #cancelEnd = () => {}

  constructor() {
    const end = () => this.#end()
    this.#child.on('error', end).unref()
    this.#child.stdin.on('error', end)
    this.#child.stdout.on('error', end).on('close', end)
    this.#child.stdout.setEncoding('utf8').on('data', (letters: string) => this.#heard(letters))
  }

  sync(folder: string): Promise<boolean> {
    this.#cancelEnd()
    process.ref(this.#child.stdout)
    this.#child.stdin.write(`${folder}\n`)
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  #heard(letters: string): void {
    for (const letter of letters) this.#waiting.shift()?.(letter === 'y')
    if (this.#waiting.length > 0) return
    process.unref(this.#child.stdout)
    this.#cancelEnd = systemClock.timer(times.fileThreadMs, () => this.#end())
  }

  #end(): void {
    this.isOpen = false
    this.#child.stdin?.destroy()
    for (const answer of this.#waiting.splice(0)) answer(false)
  }
}
