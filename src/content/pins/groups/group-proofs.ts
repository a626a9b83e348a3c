// Decides which staged manifests of a folder are no longer needed. A staged manifest (staged-manifests.ts) makes other
// machines hold the blocks of a commit until those blocks are in groups that have enough copies.
//
// A *prover* is a machine whose copy of a group has passed an audit. A group is *weak* if it has too few provers.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { lazy } from '../../../base/lazy.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Proven, ProvenOptions } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import { copiesOf, type GroupPin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import { type GroupState, isDown } from '../verdict.ts'
import type { LiveSet } from './live-set.ts'

/** Who has proven each group, by the group's key, and the groups that have fewer than `count` provers. */
interface Provers {
  proversByGroup: Map<string, readonly PeerId[]>
  weakGroups: GroupState[]
  count: number
}

/** The blocks that still depend on staged manifests. */
interface BlocksAtRisk {
  /** The blocks that are in no group, by `keyOfBlock`. */
  ungroupedBlocks: ReadonlySet<string>
  /** The keys of the groups that have too few copies now. The provers are asked only at the first call. */
  groupsAtRisk: () => Promise<ReadonlySet<string>>
}

export class GroupProofs {
  readonly #deps: FolderDeps
  readonly #set: LiveSet

  constructor(deps: FolderDeps, set: LiveSet) {
    this.#deps = deps
    this.#set = set
  }

  /** Judges the folder state `root`, all of whose blocks were found in groups. */
  judge(root: CID, provers: Provers, options: Abortable): Proven {
    // Index groups contain the blocks that have links, and therefore the folder's map (its file list).
    const weakIndexGroups = provers.weakGroups.filter(({ pin }) => pin?.group.kind !== 'data')
    const isMapProven = weakIndexGroups.length === 0
    const keepAllManifests = { isMapProven, isManifestRedundant: async () => false }

    // Wait until the index groups have enough copies.
    if (weakIndexGroups.some(mayGainCopies)) return keepAllManifests

    // Also wait while the root is in no group, which means that the index groups are being rebuilt.
    if (this.#set.groupOf(root) === undefined) return keepAllManifests

    const atRisk: BlocksAtRisk = {
      ungroupedBlocks: new Set(this.#set.ungrouped().map(keyOfBlock)),
      groupsAtRisk: lazy(() => this.#groupsAtRisk(provers, options)),
    }
    return { isMapProven, isManifestRedundant: (manifest) => this.#isRedundant(manifest, atRisk, options) }
  }

  /** The keys of the weak groups, and of those too few of whose provers answer now. */
  async #groupsAtRisk({ proversByGroup, weakGroups, count }: Provers, options: Abortable): Promise<Set<string>> {
    const cases = Array.from(proversByGroup, ([key, provers]) => ({ key, provers, needed: count }))
    const confirmed = await this.#deps.groups.withConfirmedCopies(cases, options)

    const keysAtRisk = new Set(proversByGroup.keys())
    for (const { key } of confirmed) keysAtRisk.delete(key)
    for (const { key } of weakGroups) keysAtRisk.add(key)
    return keysAtRisk
  }

  /** True if no block of a staged manifest is at risk. */
  async #isRedundant(
    manifest: CID,
    { ungroupedBlocks, groupsAtRisk }: BlocksAtRisk,
    options: Abortable,
  ): Promise<boolean> {
    const { groups, sealing } = this.#deps
    const keysAtRisk = await groupsAtRisk()
    if (keysAtRisk.size === 0 && ungroupedBlocks.size === 0) return true

    const contents = await groups.contents({ cid: manifest.toString(), holders: groups.here() }, options)
    if (!contents || contents === 'lost') return false

    const plainOf = (entry: Entry): CID | undefined => (sealing ? sealing.plainOf(entry) : entry.cid)
    const blocks = contents.live.map(plainOf).filter((cid) => cid !== undefined)
    const isAtRisk = (cid: CID): boolean => {
      const groupKey = this.#set.groupOf(cid)
      if (groupKey !== undefined && keysAtRisk.has(groupKey)) return true
      return ungroupedBlocks.has(keyOfBlock(cid))
    }
    return !blocks.some(isAtRisk)
  }
}

/**
 * False if the member that tracks the group's copies reports that no online machine has one. Waiting would not help
 * such a group, so it does not hold up all manifests. Those that list its blocks are still kept, because it is weak.
 */
export function mayGainCopies(group: GroupState): boolean {
  const hasReport = Boolean(group.report)
  return !hasReport || !isDown(group)
}

/**
 * A group needs `count` provers. `voters` is given if only some members vote on commits. One of the provers must then
 * be a voter, unless the group has all its wanted copies.
 */
export function hasEnoughProvers(
  pin: GroupPin | undefined,
  provers: readonly PeerId[],
  { count, voters }: { count: number; voters: ProvenOptions['voters'] },
): boolean {
  if (provers.length < count) return false
  if (!voters || !pin) return true

  return provers.some((peer) => voters.has(peer)) || provers.length >= copiesOf(pin)
}
