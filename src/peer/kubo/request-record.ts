// A request of the Pinning Service API as this machine stores it: JSON in a table, under the request's ID.
import { CID } from 'multiformats/cid'

export interface RequestedPin {
  cid: string
  name?: string
  origins?: string[]
  meta?: Record<string, string>
}

export interface ServiceRequest {
  /** Also the tag of the cluster pin request that is made for it. */
  readonly id: string
  /** The ID of the access key that made the request; absent for the API's token. */
  readonly keyId?: string | undefined
  /** It arrived at `api.remote`, so its origins are dialed only with the setting `pins.origins`. */
  readonly isRemote?: boolean | undefined
  /** The creation time. No two requests on this machine have the same, since clients use it as a page cursor. */
  readonly createdMs: number
  readonly pin: RequestedPin
  /** `kept`: the content is pinned. `removed`: hidden from the client, but the content is not yet released. */
  readonly stage: 'queued' | 'kept' | 'failed' | 'removed'
  readonly failures: number
  readonly why?: string | undefined
  /** The ID of the request that replaces this one. The old content stays pinned while that request is queued. */
  readonly successor?: string | undefined
}

export const requestStates = ['queued', 'pinning', 'pinned', 'failed'] as const

export interface Verdict {
  status: (typeof requestStates)[number]
  details?: string | undefined
}

/** A key that is equal for the v0 and v1 forms of a CID. */
export function contentKey(cid: string): string {
  return CID.parse(cid).toV1().toString()
}
