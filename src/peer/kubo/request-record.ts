// A request of the Pinning Service API or of `pin add --background`, as this machine stores it: JSON in a table, under
// the request's ID.
import { CID } from 'multiformats/cid'
import type { PinOptions } from '../../api/pins.ts'
import type { PinRequestOptions } from '../ground/pins/pin-request.ts'
import type { Config } from '../home/config.ts'

export interface RequestedPin {
  cid: string
  name?: string
  origins?: string[]
  meta?: Record<string, string>
}

interface RequestState {
  /** For the Pinning Service API, also the tag of the cluster pin request that is made for it. */
  readonly id: string
  /** The creation time. No two requests on this machine have the same, since clients use it as a page cursor. */
  readonly createdMs: number
  /** `kept`: the content is pinned. `removed`: hidden from the client, but the content is not yet released. */
  readonly stage: 'queued' | 'kept' | 'failed' | 'removed'
  readonly failures: number
  readonly why?: string | undefined
  /** The ID of the request that replaces this one. The old content stays pinned while that request is queued. */
  readonly successor?: string | undefined
}

export interface ServiceRequest extends RequestState {
  /** The ID of the access key that made the request; absent for the API's token. */
  readonly keyId?: string | undefined
  /** The ID of the deploy key for which the content is published. */
  readonly deployKey?: string | undefined
  /** It arrived at `api.remote`, so its origins are dialed only with the setting `pins.origins`. */
  readonly isRemote?: boolean | undefined
  readonly pin: RequestedPin
}

export interface BackgroundPin {
  /** A CID with its path, unless the REF leads through an IPNS name. */
  readonly ref: string
  readonly options: PinOptions & Pick<PinRequestOptions, 'defaultLabel'>
  /** The network in which it was requested. */
  readonly network: Config['network']
  readonly fetched: Fetched
}

/** How far a background pin has come. An attempt changes it in place, and it is stored when the attempt ends. */
export interface Fetched {
  /** What the REF leads to, once that is known. */
  cid?: string | undefined
  bytes: number
  totalBytes?: number | undefined
}

/** It is never `kept`, because it is deleted once the pin exists. */
export type BackgroundRequest = RequestState & BackgroundPin

export type StoredRequest = ServiceRequest | BackgroundRequest

export function isBackground(request: StoredRequest): request is BackgroundRequest {
  return 'ref' in request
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
