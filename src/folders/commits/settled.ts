// Finds the staged manifests that a folder's groups have made redundant: the covered state includes their commit, and a majority has
// proven the groups that have its map and their blocks.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { LiveSet } from '../../pins/groups/live-set.ts'
import { keyOfBlock } from '../../pins/groups/manifest.ts'
import { type GroupState, holdersOf, isDown } from '../../pins/safety/summary.ts'
import { hasSeen } from '../map/entries.ts'
import type { State } from '../map/types.ts'
import { readState } from '../state.ts'
import { type Register, stagedId } from './register.ts'

/** The covered state, and the groups that fewer than `count` machines have proven. Undefined while the groups are changing. */
export async function provenState(
  set: LiveSet,
  count: number,
  options: Abortable,
): Promise<{ state: State; weak: GroupState[] } | undefined> {
  const { covered } = set
  const state = covered && (await readState(set.deps.store, covered, options).catch(() => undefined))
  if (!state || !set.isCurrent) return undefined
  const unproven = [...set.records].filter(([, { group, proven = [] }]) => group.blocks > 0 && proven.length < count)
  const states = await set.deps.groups.states(new Map(unproven), options)
  return set.covered ? { state, weak: states.filter((one) => holdersOf(one).length < count) } : undefined
}

/** Their IDs, as `stagedId` gives them. */
export async function settledIn(
  set: LiveSet,
  { writers }: Register,
  count: number,
  options: Abortable,
): Promise<string[]> {
  const proven = await provenState(set, count, options)
  // Waiting does not help a group that no machine has.
  if (!proven || proven.weak.some((one) => one.pin?.group.kind !== 'data' && !(one.report && isDown(one)))) return []
  // The index of the blocks is being built again.
  if (!set.covered || !set.groupOf(set.covered)) return []
  const weak = new Set(proven.weak.map(({ key }) => key))
  const missing = new Set(set.ungrouped().map(keyOfBlock))
  const settled: string[] = []
  for (const position of writers)
    for (const staged of position.staged) {
      if (!hasSeen(proven.state.vector, { writer: position.writer, count: staged.count })) break
      const blocks = weak.size + missing.size > 0 ? await blocksIn(set, staged.manifest, options) : []
      if (blocks?.every((cid) => !weak.has(set.groupOf(cid) ?? '') && !missing.has(keyOfBlock(cid))))
        settled.push(stagedId(position, staged))
    }
  return settled
}

/** Undefined if the manifest cannot be read now. */
async function blocksIn({ deps }: LiveSet, root: CID, options: Abortable): Promise<CID[] | undefined> {
  const { groups, sealing } = deps
  const contents = await groups.contents({ cid: root.toString(), holders: groups.here() }, options)
  if (contents === 'lost') return undefined
  return contents?.live.flatMap((entry) => (sealing ? (sealing.plainOf(entry) ?? []) : entry.cid))
}
