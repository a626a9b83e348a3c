// Decides which files a `send` copies into memory, so that a guest still gets them after they have changed. The others
// are read from the disk when a guest asks. Programs rewrite their own state unasked, as `git status` does with
// `.git/index`, so such files have a budget of their own, which the user's files cannot use up.
import { guestLimits } from '../limits.ts'

interface FileFacts {
  /** Relative to what is sent, with slashes. */
  path: string
  sizeBytes: number
  mode: number
}

/** How far below a hidden directory a program's state is expected, as in `.git/modules/NAME/index`. */
const stateDepthMax = 4

export class CopyBudget {
  #stateBytesLeft: number = guestLimits.copiedBytesMax / 2
  #otherBytesLeft: number = guestLimits.copiedBytesMax / 2

  /** True if the file is to be copied. Its size is then counted. */
  takes({ path, sizeBytes, mode }: FileFacts): boolean {
    const isWritable = (mode & 0o222) !== 0
    if (!isWritable) return false

    const lastNames = path.split('/').slice(-stateDepthMax)
    const isState = lastNames.some((name) => name.startsWith('.'))
    if (isState && sizeBytes <= Math.min(guestLimits.copiedStateBytesMax, this.#stateBytesLeft)) {
      this.#stateBytesLeft -= sizeBytes
      return true
    }

    if (sizeBytes > Math.min(guestLimits.copiedFileBytesMax, this.#otherBytesLeft)) return false
    this.#otherBytesLeft -= sizeBytes
    return true
  }
}
