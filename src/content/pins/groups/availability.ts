// Finds out which blocks of a set no online member can serve, so that a status can name the files that are gone. It
// first asks about the blocks of groups without a proven holder, and about those already declared missing. If a
// manifest is unreadable or the folder is private, it may have to ask about further blocks.
// A *set* is the groups of one folder or large pin, and a *manifest* lists the blocks of one group.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Random } from '../../../base/random.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Losses } from '../folder-set.ts'
import { type GroupState, isDown } from '../verdict.ts'
import type { Groups } from './group-access.ts'
import type { Contents } from './manifest.ts'
import { sortedPeers } from './record.ts'

/**
 * Returns undefined if every block of these groups is available. Otherwise the result's `absent` function picks the
 * unavailable blocks out of any list, and `away` has the unreachable members that may have them.
 */
export async function lossesOf(
  { groups, random }: { groups: Groups; random: Random },
  states: readonly GroupState[],
  options: Abortable,
): Promise<Losses | undefined> {
  // A group is damaged if it is down (it has no proven holder), or if it has declared some of its blocks missing.
  const { down = [], up = [] } = Object.groupBy(states, (state) => (isDown(state) ? 'down' : 'up'))
  const damaged = [...down, ...up.filter(({ pin }) => pin?.group.missing)]
  const peers = damaged.flatMap(peersOf)

  // All results below share this `away` list, to which `askMembers` adds the members that do not answer.
  const { away, absent: askMembers } = probedLosses(groups, sortedPeers(peers), options)

  // Ask the members which blocks of the damaged groups they lack.
  const absentBlocks = new BlockIndex(random)
  let areManifestsKnown = true
  for (const state of damaged) {
    const contents = await contentsOf(groups, state, options)
    if (contents === undefined) areManifestsKnown = false

    const suspects = suspectsIn(contents, { isGroupDown: down.includes(state) })
    for (const cid of await askMembers(suspects)) absentBlocks.set(cid)
  }
  if (areManifestsKnown && absentBlocks.size === 0) return undefined

  // In a private folder, `absentBlocks` has sealed (encrypted) CIDs and the caller has plaintext ones. One block can
  // have several sealed CIDs, so `absentBlocks` cannot answer the lookup. Ask the members about each block instead.
  if (groups.isSealed) return { away, absent: askMembers }

  // With all manifests read, `absentBlocks` is the complete answer.
  if (areManifestsKnown) return { away, absent: async (blocks) => blocks.filter((cid) => absentBlocks.has(cid)) }

  // Some manifest could not be read, so its blocks are unknown. Ask about every block, except those that a group with a
  // proven holder lists.
  const heldBlocks = new BlockIndex(random)
  for (const state of up) {
    const contents = await contentsOf(groups, state, options)
    for (const { cid } of contents?.live ?? []) heldBlocks.set(cid)
  }

  return { away, absent: (blocks) => askMembers(blocks.filter((cid) => !heldBlocks.has(cid))) }
}

/** Undefined if the group's manifest cannot be read. */
async function contentsOf(groups: Groups, { pin }: GroupState, options: Abortable): Promise<Contents | undefined> {
  const contents = pin && (await groups.contents(pin, options))
  return contents === 'lost' ? undefined : contents
}

/** The blocks of a group that may be unavailable: those declared missing, and all live ones if the group is down. */
function suspectsIn(contents: Contents | undefined, { isGroupDown }: { isGroupDown: boolean }): CID[] {
  if (!contents) return []

  const entries = isGroupDown ? [...contents.missing, ...contents.live] : contents.missing
  return entries.map(({ cid }) => cid)
}

/** The holders of a group, and the machines that requested it. */
function peersOf({ pin }: GroupState): PeerId[] {
  if (!pin) return []
  return [...pin.holders, ...pin.pinRequests.map(({ by }) => by)]
}

/**
 * Returns a lookup that asks the members about each block. Its `away` list starts with the offline members among
 * `peers`, and grows with use: a lookup that finds blocks absent appends the members that did not answer.
 */
export function probedLosses(groups: Groups, peers: Iterable<PeerId>, options: Abortable): Losses {
  const away = [...new Set(peers)].filter((peer) => groups.isAway(peer))
  const askMembers = async (blocks: readonly CID[]): Promise<CID[]> => {
    const { absent, silent } = await groups.probe(blocks, options)
    if (absent.length > 0) away.push(...silent.filter((peer) => !away.includes(peer)))
    return absent
  }

  return { away, absent: askMembers }
}
