// The errors of fetching blocks. NO_PROVIDERS fails a fetch. PEER_BROKEN usually ends only the exchange with one peer.
// CLOSED means that this peer has closed or refused a stream, or ended a fetch.
import { CodedError } from '../../base/errors.ts'

export type ExchangeErrorCode = 'NO_PROVIDERS' | 'WITHHELD' | 'PEER_BROKEN' | 'CLOSED'

export class ExchangeError extends CodedError<ExchangeErrorCode> {}
