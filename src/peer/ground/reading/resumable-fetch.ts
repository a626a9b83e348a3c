// Keeps what a user's fetch has brought if it is interrupted, and promises that only where it holds.
import type { CID } from 'multiformats/cid'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { OverCapacityError } from '../../../content/store/errors.ts'
import type { BlockStore, FetchReport, Lease, UnfinishedFetch } from '../../../core/ports.ts'
import { counted, formatSize } from '../../../core/units.ts'
import { ExchangeError } from '../../../network/exchange/errors.ts'

type Outcome = Parameters<UnfinishedFetch['end']>[0]

interface Subject {
  root: CID
  lease: Lease
  signal: AbortSignal | undefined
}

/**
 * Aborts for these reasons are not the user's decision to do without the content. A caller also goes away on
 * `--timeout` and with a dropped SSH session, and after Ctrl-C it has been told that it can resume.
 */
const interruptingCodes = new Set<string | undefined>(['STOPPING', 'TIMED_OUT', 'CLIENT_GONE'])

/** `abortReason` is undefined unless the operation's signal has aborted. Pure. */
export function outcomeOf(error: unknown, abortReason: unknown): Outcome {
  if (codeOf(error) === 'DAG_TOO_LARGE' || error instanceof OverCapacityError) return 'canceled'
  if (abortReason === undefined) return 'interrupted'

  const isTimeout = abortReason instanceof Error && abortReason.name === 'TimeoutError'
  return isTimeout || interruptingCodes.has(codeOf(abortReason)) ? 'interrupted' : 'canceled'
}

export class ResumableFetch {
  readonly #store: Pick<BlockStore, 'beginFetch'>
  readonly #subject: Subject
  #unfinished: UnfinishedFetch | undefined
  #outcome: Outcome = 'finished'

  constructor(store: Pick<BlockStore, 'beginFetch'>, subject: Subject) {
    this.#store = store
    this.#subject = subject
  }

  /** Call before the first block is fetched. */
  begin(): void {
    const { root, lease } = this.#subject
    this.#unfinished = this.#store.beginFetch?.(lease.reason, root)
  }

  noteFailure(error: unknown): void {
    this.#outcome = outcomeOf(error, this.#subject.signal?.reason)
  }

  watch<T>(fetching: Promise<T>, report: () => FetchReport): Promise<T> {
    return fetching.catch((error: unknown) => {
      this.noteFailure(error)

      const { blocks, bytes } = report()
      if (codeOf(error) !== 'NO_PROVIDERS' || blocks === 0 || !this.#unfinished) throw error

      const fetched = `${counted(blocks, 'block')} (${formatSize(bytes)}) fetched so far will be reused for a week`
      const why = `${sentenceOf(error)} ${fetched}: run the same command again to resume.`
      throw new ExchangeError('NO_PROVIDERS', why, { retryable: true, cause: error })
    })
  }

  async end({ bytes }: FetchReport): Promise<void> {
    await this.#unfinished?.end(this.#outcome, bytes)
  }
}
