// What a member that is not running knows of a cluster pin, from its tables alone.
import type { CID } from 'multiformats/cid'
import type { Table } from '../../core/ports.ts'
import { decodeReplicaRow } from './holder/copy-rows.ts'
import {
  decodePin,
  isClusterPin,
  mergePins,
  ownPrefix,
  type Pin,
  pinKey,
  pinOf,
  repinnedPrefix,
  replicaPrefix,
} from './pin.ts'

/** The cluster pin of a root, as this member last heard of it. The root stays while that pin is in the trash. */
export function lastKnownPinIn(
  table: Table,
  root: CID,
  recordOf: (key: string) => Parameters<typeof pinOf>[0],
): Pin | undefined {
  if (!isClusterPin(table, root) || table.get(repinnedPrefix + root.toString())) return undefined

  // Any of the three may be missing, or have the latest request or removal.
  const key = pinKey(root)
  const replica = table.get(replicaPrefix + key)
  const own = table.get(ownPrefix + key)
  const known = [pinOf(recordOf(key)), replica && decodeReplicaRow(replica).pin, own && decodePin(own)]

  return known.filter((each) => each !== undefined).reduce(mergePins)
}
