// The callbacks through which the pin layer queries a folder's map and records during replication. `FolderHooks`
// documents them. A *group* is a list of blocks that is replicated as a unit.

import { discardingWriter } from '../../content/files/add/add.ts'
import type { FolderHooks } from '../../content/pins/folder-set.ts'
import { mayHaveLocks, stateLocksSince } from '../locks/state-locks.ts'
import { contentsSince } from '../map/contents.ts'
import { decodeState, encodeState } from '../map/encoding.ts'
import { includes as includesState } from '../map/join.ts'
import { Nodes } from '../map/nodes.ts'
import { idOf, withoutEntries as withoutSnapshots, withEntries as withSnapshots } from '../map/snapshots.ts'
import { withBucket } from '../map/trees.ts'
import type { State } from '../map/types.ts'
import { readState } from '../state/state.ts'
import { ReleaseIntent } from '../versions/release-intent.ts'
import { legacyHooksOf } from './legacy.ts'
import { searchLostFiles } from './lost-files.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'

export const compactionKey = (id: string): string => `compaction/${id}`

export function hooksOf(folder: OwningFolder, deps: ReplicationDeps): FolderHooks {
  const { table, store, records, pins, copies, clock } = deps
  const { id } = folder.options

  return {
    compaction: { table, key: compactionKey(id) },
    // Remembers that an admin has removed versions on purpose, so that their space may be freed at once.
    purge: new ReleaseIntent(deps, id),
    legacy: legacyHooksOf(folder, deps),
    locks: {
      mayHave: mayHaveLocks,
      stateAt: (root, options) => readState(store, root, options),
      since: (before: State | undefined, now: State, options) =>
        stateLocksSince(new Nodes({ reader: store, writer: discardingWriter }, options), before, now),
    },
    copies,
    basisOf,
    includes: includesBasis,
    async hasDropped(state: State, before, options) {
      const earlier = await readState(store, before, options)
      const keptSnapshotIds = new Set(state.snapshots?.map(idOf))
      const droppedSnapshots = withoutSnapshots(earlier, keptSnapshotIds).snapshots
      if (droppedSnapshots) return true

      // With the states in this order, the walk yields the contents that only `earlier` has. One is enough.
      for await (const _ of contentsSince(folder.state.nodes, state, earlier)) return true
      return false
    },
    async restore(options) {
      const hasEnded = await records.lacksId(folder.options.name, id, options)
      const didTooFewAnswer = hasEnded === undefined
      if (hasEnded || didTooFewAnswer) return

      for (const folderId of folder.ids) await pins.pool.restore(folderId, options)
    },
    lostFiles: (losses, options) => searchLostFiles({ state: folder.state, clock }, losses, options),
  }
}

/** A group's *basis* identifies the state that the group was made for. It is that state without snapshots and trees. */
function basisOf(state: State): Uint8Array {
  const bare = withBucket(withSnapshots(state, []), undefined)
  return encodeState({ ...bare, top: undefined })
}

/** True if `state` has every change of the state that `basis` identifies. False if the basis cannot be decoded. */
function includesBasis(state: State, basis: Uint8Array): boolean {
  // The basis is empty if the group's manifest was lost. There is then nothing to compare with.
  if (basis.length === 0) return true

  try {
    return includesState(state, decodeState(basis))
  } catch {
    return false
  }
}
