// Stages the blocks of a commit on a majority: finds the new nodes of its map, and asks members until enough have them
// on disk. To *stage* blocks is to store them provisionally. A *voter* is a member that counts toward the majority.
import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { useFallback } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import { below as digitsOfPart, type Nodes } from '../map/nodes.ts'
import type { Directory, Row } from '../map/types.ts'
import { commitLimits, commitTimes } from './limits.ts'
import type { StageRequest } from './staging.ts'
import { StagingRound, type StagingRoundDeps, stageAt, storageMembersIn, type Wanted } from './staging-round.ts'

export interface StagersDeps extends StagingRoundDeps {
  copies: () => number
  /** Non-voters that were too slow with a second copy, and until when they are skipped. */
  slowUntilMs: Map<PeerId, number>
  random: Random
}

/** A node of a directory's map. A large directory is a tree of such nodes, called parts. */
interface MapNode {
  cid: CID
  /** The node's position in its directory's tree; empty for the root. */
  digits: string
  /** The node at the same position in the earlier map. */
  earlier: CID | undefined
  /** The root of the whole earlier directory, in which subdirectories are looked up. */
  earlierDirectory: CID | undefined
}

/** The top node of a directory. Its CID is the `names` field of a `Directory`. */
function rootNode(cid: CID, earlier: CID | undefined): MapNode {
  return { cid, digits: '', earlier, earlierDirectory: earlier }
}

/** The top node of each subdirectory in these rows, by name. */
function subdirectoriesIn(rows: Iterable<readonly [string, Row]>): Map<string, CID> {
  const subdirectories = new Map<string, CID>()
  for (const [name, row] of rows) {
    if (row.below) subdirectories.set(name, row.below.names)
  }
  return subdirectories
}

/** The map nodes of `now` that `before` lacks. UnixFS directories are omitted, since a merge rebuilds them. */
export async function nodesSince(
  nodes: Nodes,
  now: Directory | undefined,
  before: Directory | undefined,
): Promise<CID[]> {
  const found: CID[] = []
  const visit = async ({ cid, digits, earlier, earlierDirectory }: MapNode): Promise<void> => {
    if (earlier?.equals(cid)) return
    found.push(cid)

    const { rows = [], parts = [] } = await nodes.node(cid, digits)

    // Compare this node's parts with those of the earlier node.
    const comparesParts = earlier !== undefined && parts.length > 0
    // Garbage collection may have deleted the earlier node. All parts then count as new.
    const earlierNode = comparesParts ? await nodes.node(earlier, digits).catch(() => undefined) : undefined
    for (const [digit, part] of parts.entries()) {
      if (!part) continue

      const earlierPart = earlierNode?.parts?.[digit]?.cid
      await visit({ cid: part.cid, digits: digitsOfPart(digits, digit), earlier: earlierPart, earlierDirectory })
    }

    // Compare its subdirectories with those of the same names in the earlier directory.
    const subdirectories = subdirectoriesIn(rows)
    const earlierRows = await nodes.rowsOf(earlierDirectory, subdirectories.keys()).catch(useFallback)
    for (const [name, subdirectory] of subdirectories) {
      await visit(rootNode(subdirectory, earlierRows?.get(name)?.below?.names))
    }
  }

  if (now) await visit(rootNode(now.names, before?.names))
  return found
}

/**
 * Returns the machines that have staged the blocks. This machine always keeps them, but counts only if it is a voter.
 * Throws NO_ROOM or COPIES_UNAVAILABLE.
 */
export async function stageOnMajority(deps: StagersDeps, request: StageRequest, wanted: Wanted): Promise<PeerId[]> {
  const { membership, staging, copies } = deps
  const { self } = membership

  // If this machine is a majority by itself, a non-voter is asked for a second copy.
  const isMajorityAlone = wanted.count === 1 && wanted.voters?.has(self)
  const needsSecondCopy = isMajorityAlone && copies() > 1

  const isVoter = wanted.voters === undefined || wanted.voters.has(self)
  const stagesItself = storageMembersIn(membership).includes(self) && isVoter

  const onVoters = new StagingRound(deps, request, wanted).run()
  const onSecond = needsSecondCopy ? stageSecondCopy(deps, request, wanted) : []
  // Store the blocks here meanwhile. If this machine stages them itself, that stores them too.
  const storing = stagesItself ? undefined : wanted.store()
  const [staged, second] = await Promise.all([onVoters, onSecond, storing])

  // This machine keeps the blocks even if its own staging has failed or was not needed. It then reserves no space.
  await wanted.store()
  if (!staged.includes(self)) await staging.keep({ ...request, contentBytes: 0 })
  return [...staged, ...second]
}

/** Waits briefly for an online non-voter to stage a copy. Never throws: on failure, the groups make the copy later. */
async function stageSecondCopy(deps: StagersDeps, request: StageRequest, wanted: Wanted): Promise<PeerId[]> {
  const { membership, slowUntilMs, clock } = deps
  const { voters, sizeBytes, holders, writer, store, signal } = wanted
  const isReady = (peer: PeerId): boolean =>
    !voters?.has(peer) &&
    membership.member(peer)?.liveness === 'alive' &&
    clock.monotonicMs() >= (slowUntilMs.get(peer) ?? 0)
  const awake = storageMembersIn(membership)
    .filter(isReady)
    .sort((a, b) => Number(holders.has(b)) - Number(holders.has(a)))

  const { leastMs, mostMs } = commitTimes.secondCopy
  const untilMs = clock.monotonicMs() + Math.min(mostMs, leastMs + sizeBytes / commitLimits.bytesPerMsExpected)
  for (const peer of awake) {
    const timeoutMs = untilMs - clock.monotonicMs()
    if (timeoutMs <= 0 || signal?.aborted) break

    // The call's own timeout is longer than any deadline here, so that the deadline is what ends a slow call.
    const stage = (signal: AbortSignal): Promise<string | undefined> =>
      stageAt(deps, peer, request, { writer, store, signal, timeoutMs: 2 * mostMs })
    try {
      const refusal = await withDeadline(clock, timeoutMs, 'staging a second copy', stage, { signal })
      if (refusal === undefined) return [peer]
    } catch (error) {
      if (codeOf(error) === 'TIMED_OUT') slowUntilMs.set(peer, clock.monotonicMs() + commitTimes.slowMs)
    }
  }
  return []
}
