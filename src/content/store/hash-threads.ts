// Hashes the blocks of large transfers on the threads that Node.js keeps for file calls, so that the main thread stays
// free for other requests. No thread is started, and nothing is loaded until a transfer is large.
//
// Handing a block over costs a third of hashing it, because Node.js copies it. So the main thread hashes small blocks
// itself, and large ones up to a rate at which that delays nobody.
import { textOf } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { poolThreads } from '../../base/disk-calls.ts'
import { coreCount } from '../../base/platform.ts'
import { Slots } from '../../base/slots.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { storeLimits } from './limits.ts'

interface Machine {
  cores: number
  /** The size of the thread pool. */
  poolThreads: number
  /** False in Bun and Deno, whose threads work differently. */
  isNode: boolean
}

/** The hashes that may run at a time on other threads. Half of the pool stays free for the disks. */
export function hashThreadsFor({ cores, poolThreads, isNode }: Machine): number {
  if (!isNode || cores < 2) return 0
  return Math.min(cores, Math.floor(poolThreads / 2), storeLimits.hashThreadsMax)
}

function thisMachine(): Machine {
  const isNode = !process.versions.bun && !process.versions.deno
  return { cores: coreCount(), poolThreads, isNode }
}

export class HashThreads {
  readonly #threads: Slots | undefined
  /** The bytes that the main thread may still hash itself. */
  readonly #mainThreadBytes: TokenBucket

  constructor(clock: Clock, threadCount: number = hashThreadsFor(thisMachine())) {
    this.#threads = threadCount > 0 ? new Slots(threadCount) : undefined
    this.#mainThreadBytes = new TokenBucket(clock, storeLimits.mainThreadHashing)
  }

  /**
   * The SHA-256, with one character per byte; undefined if the caller should hash the bytes itself. They must not
   * change until the promise has settled.
   */
  sha256(bytes: Uint8Array): Promise<string> | undefined {
    if (!this.#threads || bytes.byteLength < storeLimits.threadHashBytesMin) return undefined

    const isLargeTransfer = this.#mainThreadBytes.waitMs(bytes.byteLength) > 0
    if (isLargeTransfer) return hashOn(this.#threads, bytes)

    this.#mainThreadBytes.take(bytes.byteLength)
    return undefined
  }
}

async function hashOn(threads: Slots, bytes: Uint8Array): Promise<string> {
  const giveBack = await threads.take(1)
  try {
    const digest = await crypto.subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>)
    return textOf(new Uint8Array(digest))
  } finally {
    giveBack()
  }
}
