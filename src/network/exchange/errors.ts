// The errors of fetching blocks. Only NO_PROVIDERS is shown to users; the others end one peer's part in a fetch.
import { CodedError } from '../../base/errors.ts'

export type ExchangeErrorCode = 'NO_PROVIDERS' | 'PEER_BROKEN' | 'CLOSED'

export class ExchangeError extends CodedError<ExchangeErrorCode> {}
