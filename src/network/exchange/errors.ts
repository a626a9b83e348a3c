// The errors of fetching blocks. NO_PROVIDERS fails a fetch. PEER_BROKEN usually ends only the exchange with one peer.
// CLOSED means that this peer has closed or refused a stream, or ended a fetch.
import type { CID } from 'multiformats/cid'
import { CodedError } from '../../base/errors.ts'
import type { Sentence } from '../../base/suggestions.ts'

export type ExchangeErrorCode = 'NO_PROVIDERS' | 'WITHHELD' | 'PEER_BROKEN' | 'CLOSED'

export class ExchangeError extends CodedError<ExchangeErrorCode> {}

/** A fetch has run out of suppliers, and `block` is one that it lacks. */
export class NoProvidersError extends ExchangeError {
  readonly block: CID

  constructor(block: CID, sentence: Sentence) {
    super('NO_PROVIDERS', sentence, { retryable: true })
    this.block = block
  }
}

/** The block that a failed fetch has named, also if its error has been reworded. */
export function unsuppliedBlockOf(error: unknown): CID | undefined {
  if (error instanceof NoProvidersError) return error.block
  return error instanceof ExchangeError ? unsuppliedBlockOf(error.cause) : undefined
}
