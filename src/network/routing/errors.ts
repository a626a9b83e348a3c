// The errors of publishing or resolving IPNS names and of querying hubs. Announcing and provider searches report no
// errors to the user: workers retry announcements, and a failed search returns no providers.
import { CodedError } from '../../base/errors.ts'

export type RoutingErrorCode = 'HUB_FAILED' | 'IPNS_NOT_FOUND' | 'LIFETIME_INVALID'

export class RoutingError extends CodedError<RoutingErrorCode> {}
