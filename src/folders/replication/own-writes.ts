// Releases the roots with which a lean, partial or directory-less machine keeps its own writes. Groups that list their blocks
// and lack copies become pending here first. They then keep those blocks until others have proven them, or they are purged.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { LiveSet } from '../../pins/groups/live-set.ts'
import { walkBlocks } from '../../pins/groups/walk.ts'
import { isReplicated } from '../../pins/safety/summary.ts'
import type { StateRoots } from '../state-roots.ts'

/** The state that has these writes must be covered, and the set current. */
export async function releaseOwnWrites(
  { roots, set }: { roots: StateRoots; set: LiveSet },
  written: ReadonlyMap<string, CID>,
  options: Abortable,
): Promise<void> {
  const { local, groups, store } = set.deps
  const others = [...set.records].filter(([key, pin]) => !local.get(key)?.isPending && pin.group.blocks > 0)
  const states = await groups.states(new Map(others), options)
  const weak = new Set(
    states.flatMap((state) =>
      isReplicated(state) && state.pin?.cid === local.get(state.key)?.pin.cid ? [] : [state.key],
    ),
  )
  const reliedOn = new Set<string>()
  const visit = (cid: CID): undefined => {
    const key = set.groupOf(cid)
    if (key !== undefined && weak.has(key) && store.has(cid)) reliedOn.add(key)
  }
  if (weak.size > 0) for (const root of written.values()) await walkBlocks(set.deps, root, visit, options)
  // A block that is listed as missing is in nobody's proof.
  for (const [key, entries] of set.missing)
    if (entries.some(({ cid }) => !set.groupOf(cid) && store.has(cid))) reliedOn.add(key)
  for (const key of reliedOn) await local.markPending(key)
  await roots.release([...written.keys()])
}
