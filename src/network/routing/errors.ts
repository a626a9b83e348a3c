// The errors of publishing or resolving IPNS names, of querying hubs, and of an announcement that a user waits for.
// Workers retry the other announcements, and a failed search returns no providers.
import { CodedError } from '../../base/errors.ts'

export type RoutingErrorCode = 'HUB_FAILED' | 'IPNS_NOT_FOUND' | 'LIFETIME_INVALID' | 'NOT_ANNOUNCED'

export class RoutingError extends CodedError<RoutingErrorCode> {}
