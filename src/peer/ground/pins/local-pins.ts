// Adds and removes pins in the local store alone. A local pin is a root, which protects its blocks from garbage
// collection. Rows in the pins table tell src/content/pins about these changes when this peer next runs as a member.

import type { CID } from 'multiformats/cid'
import { isOfAnyName } from '../../../content/pins/name-tags.ts'
import {
  isClusterPin,
  type Pin,
  pinKey,
  registeredRow,
  relabeledPrefix,
  repinnedPrefix,
  unpinnedPrefix,
} from '../../../content/pins/pin.ts'
import type { Roots } from '../../../content/pins/ports.ts'
import { lastKnownPinIn } from '../../../content/pins/stopped.ts'
import type { PinOptions } from '../../../content/pins/types.ts'
import { localRecord } from '../../../content/records/local-records.ts'
import type { Store } from '../../../content/store/open.ts'
import { otherVersionOf } from '../../../core/cid.ts'
import { type Reason, type RootEdit, superseded } from '../../../core/roots.ts'
import { clusterTables } from '../../home/tables.ts'
import type { Components } from '../../node/assemble.ts'
import { rootsOf } from '../../node/roots.ts'
import { localLabelOf } from './local-labels.ts'

interface LocalPinsDeps {
  store: Pick<Store, 'pins' | 'table'>
  /** Undefined without a running peer. */
  components: Pick<Components, 'roots' | 'isAlone' | 'records'> | undefined
}

/** `edits` change other roots in the same transaction. */
type Removal = Pick<RootEdit, 'isForNames' | 'request' | 'isReplaced' | 'ifExpiresMs'> & { edits?: RootEdit[] }

/** Adds a root to the local store. When this peer next runs as a member, it turns the root into a cluster pin. */
export async function pinLocally(
  pinning: LocalPinsDeps,
  cid: CID,
  {
    writer,
    tag,
    expiry,
    request,
    ...labels
  }: Pick<PinOptions, 'writer' | 'label' | 'defaultLabel' | 'tag'> & Pick<RootEdit, 'expiry' | 'request'>,
): Promise<void> {
  const table = pinning.store.table(clusterTables.pins)

  // The root may exist already, as this peer's copy of a cluster pin, and would be released when that pin ends. A
  // `repinned` row records that the user has pinned it too.
  const repinned = isClusterPin(table, cid) ? [{ put: repinnedPrefix + cid.toString(), value: cid.bytes }] : []
  const isRelabeled = repinned.length > 0 && labels.label !== undefined
  const relabeled = isRelabeled ? [{ put: relabeledPrefix + pinKey(cid), value: cid.bytes }] : []
  // `registeredRow` says that every local root has a record in the cluster, which is no longer certain.
  const rows = table.prepare([{ delete: registeredRow }, ...repinned, ...relabeled])

  // The rows are written in the same transaction as the root. No other root changes, so `edits` is empty.
  const change = { edits: [], reason: superseded, rows, writer, keepsOtherVersion: true, keepsRequests: true }
  const label = labels.label ?? (mayHaveLabel(pinning, cid) ? undefined : labels.defaultLabel)
  await rootsIn(pinning).add(cid, { ...change, label, expiry, request, isForNames: isOfAnyName(tag) })
}

/** The label of a cluster pin is in its record, which cannot be read without a running peer. */
function mayHaveLabel({ store, components }: LocalPinsDeps, cid: CID): boolean {
  if (isClusterPin(store.table(clusterTables.pins), cid)) return true
  return localLabelOf(store.pins, components, cid).label !== undefined
}

/**
 * Removes a root from the local store, and returns whether it was there. If the root was kept for a cluster pin, a row
 * tells src/content/pins that it was unpinned here.
 */
export function removeLocalRoot(
  pinning: LocalPinsDeps,
  cid: CID,
  { edits = [], ...conditions }: Removal = {},
): Promise<boolean> {
  const table = pinning.store.table(clusterTables.pins)
  const endsPin = conditions.request === undefined && isClusterPin(table, cid)
  const unpinned = endsPin ? [{ put: unpinnedPrefix + pinKey(cid), value: cid.bytes }] : []
  const rows = table.prepare(unpinned)
  const reason: Reason =
    conditions.ifExpiresMs === undefined ? { kind: 'withdrawn', isVoluntary: true } : { kind: 'expired' }

  return rootsIn(pinning).remove(cid, { ...conditions, edits, reason, rows, keepsRequests: true })
}

/** For content that is pinned under both versions of its CID: unpins `cid`, and keeps the content under `kept`. */
export function unpinOneVersion(pinning: LocalPinsDeps, { cid, kept }: { cid: CID; kept: CID }): Promise<void> {
  const rows = pinning.store.table(clusterTables.pins).prepare([{ delete: repinnedPrefix + cid.toString() }])

  // Both versions share one root. Adding it without `keepsOtherVersion` leaves it pinned only under `kept`.
  const roots = rootsIn(pinning)
  return roots.add(kept, { edits: [], reason: superseded, rows, keepsRequests: true, expiry: roots.expiryOf?.(kept) })
}

/** Without a running peer: the cluster pin for which the store has this root. It may have ended. */
export function lastKnownPinOf({ store, components }: LocalPinsDeps, cid: CID): Pin | undefined {
  if (components) return undefined

  const recordOf = (key: string) => localRecord(store.table(clusterTables.records), key)
  return lastKnownPinIn(store.table(clusterTables.pins), cid, recordOf)
}

/** The other version of `cid`, if both are local pins. */
export function otherLocalVersion(pinning: LocalPinsDeps, cid: CID): CID | undefined {
  const versions = rootsIn(pinning).versionsOf?.(cid) ?? []
  return versions.length > 1 ? otherVersionOf(cid) : undefined
}

export function rootsIn({ components, store }: LocalPinsDeps): Roots {
  return components?.roots ?? rootsOf(store.pins)
}
