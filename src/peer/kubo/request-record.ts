// A request of the Pinning Service API as this machine stores it: JSON in a table, under the request's ID.
import { CID } from 'multiformats/cid'

export interface RequestedPin {
  cid: string
  name?: string
  origins?: string[]
  meta?: Record<string, string>
}

export interface PinRequest {
  /** Also the tag of its wish. */
  readonly id: string
  /** The access key that made it; absent for the API's token. */
  readonly keyId?: string | undefined
  /** Unique on this machine, since clients page by it. */
  readonly createdMs: number
  readonly pin: RequestedPin
  /** kept: its wish is written. removed: the client no longer sees it, and its wish is still to be ended. */
  readonly stage: 'queued' | 'kept' | 'failed' | 'removed'
  readonly failures: number
  readonly why?: string | undefined
  /** The request that replaces it. Its wish stays while that one is queued. */
  readonly successor?: string | undefined
}

export const requestStates = ['queued', 'pinning', 'pinned', 'failed'] as const

export interface Verdict {
  status: (typeof requestStates)[number]
  details?: string | undefined
}

/** The same for both versions of a CID. */
export function contentKey(cid: string): string {
  return CID.parse(cid).toV1().toString()
}
