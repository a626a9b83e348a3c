// Finds out which groups of a folder have enough proven copies, and so which staged manifests are no longer needed. A
// *prover* is a machine whose copy has passed an audit, and a group is *weak* if it has too few provers.
//
// A commit's staged manifests (staged-manifests.ts) protect its blocks until those are in groups that are not weak.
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

/** Who has proven each group, by the group's key, and the groups that have fewer than the `count` provers wanted. */
interface Provers {
  proversByGroup: Map<string, readonly PeerId[]>
  weakGroups: GroupState[]
  count: number
}

/** The blocks that still depend on staged manifests. */
interface Unprotected {
  /** The blocks that are in no group, by `keyOfBlock`. */
  ungroupedBlocks: ReadonlySet<string>
  /** The keys of the groups that lack proven copies. The members are asked only at the first call. */
  unconfirmedGroups: () => Promise<ReadonlySet<string>>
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
    const hasMap = weakIndexGroups.length === 0
    const nothingIsRedundant = { hasMap, replaces: async () => false }

    // Keep all staged manifests while an index group is weak, unless no online machine has that group at all.
    const isIndexSettled = weakIndexGroups.every((state) => state.report && isDown(state))
    if (!isIndexSettled) return nothingIsRedundant

    // Also keep them while the root is in no group, which means that the index groups are being rebuilt.
    if (this.#set.groupOf(root) === undefined) return nothingIsRedundant

    const unprotected: Unprotected = {
      ungroupedBlocks: new Set(this.#set.ungrouped().map(keyOfBlock)),
      unconfirmedGroups: lazy(() => this.#unconfirmedGroups(provers, options)),
    }
    return { hasMap, replaces: (manifest) => this.#isRedundant(manifest, unprotected, options) }
  }

  /** The keys of the weak groups, and of those too few of whose provers answer now. */
  async #unconfirmedGroups({ proversByGroup, weakGroups, count }: Provers, options: Abortable): Promise<Set<string>> {
    const claims = Array.from(proversByGroup, ([key, provers]) => ({ key, provers, needed: count }))
    const confirmed = await this.#deps.groups.justified(claims, options)

    const unconfirmed = new Set(proversByGroup.keys())
    for (const { key } of confirmed) unconfirmed.delete(key)
    for (const { key } of weakGroups) unconfirmed.add(key)
    return unconfirmed
  }

  /** True if no block of a staged manifest is ungrouped or in an unconfirmed group. */
  async #isRedundant(
    manifest: CID,
    { ungroupedBlocks, unconfirmedGroups }: Unprotected,
    options: Abortable,
  ): Promise<boolean> {
    const { groups, sealing } = this.#deps
    const unconfirmedKeys = await unconfirmedGroups()
    if (unconfirmedKeys.size === 0 && ungroupedBlocks.size === 0) return true

    const contents = await groups.contents({ cid: manifest.toString(), holders: groups.here() }, options)
    if (!contents || contents === 'lost') return false

    const plainOf = (entry: Entry): CID | undefined => (sealing ? sealing.plainOf(entry) : entry.cid)
    const blocks = contents.live.map(plainOf).filter((cid) => cid !== undefined)
    const isProven = (cid: CID): boolean =>
      !unconfirmedKeys.has(this.#set.groupOf(cid) ?? '') && !ungroupedBlocks.has(keyOfBlock(cid))
    return blocks.every(isProven)
  }
}

/** A group needs `count` provers. With `voters`, one of them must be a voter, unless it has all its wanted copies. */
export function hasEnoughProvers(
  pin: GroupPin | undefined,
  provers: readonly PeerId[],
  { count, voters }: { count: number; voters: ProvenOptions['voters'] },
): boolean {
  if (provers.length < count) return false
  if (!voters || !pin) return true

  return provers.some((peer) => voters.has(peer)) || provers.length >= copiesOf(pin)
}
