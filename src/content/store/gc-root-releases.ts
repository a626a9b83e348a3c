// Decides which edits of gc-roots.ts release content, whether they may, and how the copy log records them. Pure.
import type { CID } from 'multiformats/cid'
import { type CopyEvent, releaseOf } from '../../core/copy-log.ts'
import { isPermitted, type Reason, type RootEdit } from '../../core/roots.ts'
import { StoreError } from './errors.ts'
import type { Pin } from './gc-root-rows.ts'

/** The root that an edit finds under its name. */
export interface ExistingRoot {
  name: string | CID
  root: CID
  /** True if the edit releases none of the root's content. */
  stays: boolean
  /** False for a root that keeps only metadata. */
  hasData: boolean
}

/** A named root has a text as its name. The name of a pin is its CID. */
export function isNamedRoot(name: string | CID): name is string {
  return typeof name === 'string'
}

/** True if an edit releases none of the content of the root that it replaces. */
export function keepsContent({ name, root, metadataOnly }: RootEdit, before: Pin): boolean {
  if (!root) return false
  // A pin's name is its CID, so setting it again cannot change its content.
  if (!isNamedRoot(name)) return true

  const dropsData = metadataOnly && !before.metadataOnly
  return root.equals(before.cid) && !dropsData
}

/** The events for the copy log. A root that kept only metadata was no copy, so its release is not logged. */
export function logEventsOf(
  releasedRoots: readonly ExistingRoot[],
  reason: Reason,
  subject: string | undefined,
): CopyEvent[] {
  const events: CopyEvent[] = []
  for (const { name, hasData } of releasedRoots) {
    const event = hasData ? releaseOf(name, reason) : undefined
    if (event) events.push({ ...event, subject: subject ?? event.subject })
  }
  return events
}

export function requirePermitted(releasedRoots: readonly ExistingRoot[], reason: Reason): void {
  for (const { name } of releasedRoots) {
    if (isNamedRoot(name) && !isPermitted(name, reason))
      throw new StoreError('STORE_FAILED', `the root ${name} may not be released as '${reason.kind}'`)
  }
}
