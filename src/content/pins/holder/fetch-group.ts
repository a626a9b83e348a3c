// Completes this machine's copy (replica) of a *group*, a set of blocks that a manifest lists. Only the blocks that
// were added since the last verified revision are fetched or read. If the store has lost blocks, the older ones are
// also checked for presence.
//
// `replica.verified` is the CID of the last manifest whose blocks were all verified here, if there is one.

import type { CID } from 'multiformats/cid'
import { logged } from '../../../base/failures.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { DagOptions, FetchSession } from '../../../core/ports.ts'
import type { Context } from '../context.ts'
import { bytesOf, compareManifests, readManifest } from '../groups/manifest.ts'
import { isOfPin, type Pin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import type { Reservation } from '../room.ts'
import { type Attempt, largerThanStated } from './attempt.ts'
import type { Replica } from './copy-index.ts'
import { meterOf } from './fetch-space.ts'
import { FreshSkips } from './fresh-skips.ts'
import { GroupProgress } from './group-progress.ts'
import { claimDisk, releaseDroppedBlocks, reserveForGroup } from './group-space.ts'

export async function fetchGroup(deps: Context, attempt: Attempt): Promise<void> {
  const { store, fetcher } = deps
  const { replica, signal } = attempt
  // The replica may move on to a newer revision during the fetch. This attempt completes the current one.
  const { cid: root, sizeBytes, pin } = replica

  // For a folder, blocks that are only in the user's files are copied into the store, because the replica must survive
  // an edit of those files. A pin that was added by reference keeps relying on its file.
  const copiesReferences = !isOfPin(replica.key)
  const isHere = (cid: CID): boolean => store.has(cid) && !(copiesReferences && store.isReference?.(cid))

  // A preferred replica has content that this machine keeps anyway, so it does not count against the capacity.
  using lease = store.lease(`hold ${replica.key}`, {
    isHeld: !replica.isPreferred,
    beforeWrite: meterOf(deps, replica),
  })
  using progress = new GroupProgress(attempt, sizeBytes)
  const onProgress = (): void => progress.note(session.report().bytes)
  await using session = fetcher.session(root, lease, { hints: attempt.sources(), background: true, signal, onProgress })

  // Find out which blocks are needed.
  const { added, lost, hasRemovals } = await workFor(deps, attempt, { session, root, isHere })
  if (bytesOf(added) + bytesOf(lost) > sizeBytes) throw largerThanStated(replica)
  if (lost.length > 0) await attempt.onIncomplete()
  const { here = [], absent = [] } = Object.groupBy(added, ({ cid }) => (isHere(cid) ? 'here' : 'absent'))

  // Make room for them.
  const isReplacing = hasRemovals && added.length + lost.length > 0
  if (isReplacing) await releaseDroppedBlocks(deps, replica, root)
  using _space = await claimDisk(deps, attempt, () => bytesOf(absent.filter(({ cid }) => !isHere(cid))))
  using reservation = await reserveForGroup(deps, attempt, { added, lease })
  if (!reservation) return

  // Fetch them, and record the revision as complete.
  const missing = [...absent, ...lost]
  progress.start({ reservation, manifestBytes: session.report().bytes, missingBytes: bytesOf(missing) })
  const fresh = new FreshSkips(store, attempt)
  const options = { copiesReferences, isVerified: fresh.isVerified, signal: progress.signal }
  await fetchBlocks(deps, replica, { session, root, missing, here }, options)
  await completeGroup(deps, attempt, { root, pin, reservation, fresh })
}

/** Fetches the `missing` blocks and verifies those that are `here`. After a failure it keeps what has arrived. */
async function fetchBlocks(
  { holdings, log }: Context,
  replica: Replica,
  { session, root, missing, here }: { session: FetchSession; root: CID; missing: Entry[]; here: Entry[] },
  options: DagOptions & { signal: AbortSignal },
): Promise<void> {
  const cidsOf = (entries: readonly Entry[]): CID[] => entries.map(({ cid }) => cid)

  try {
    await session.fetchAll(cidsOf(missing), options)
    await session.fetchAll(cidsOf(here), { ...options, rereads: true })
  } catch (error) {
    if (!options.signal.aborted) await holdings.keepPartial(replica, root).catch(logged(log, 'keep a partial copy'))
    throw error
  }
}

async function completeGroup(
  { holdings, room }: Context,
  attempt: Attempt,
  { root, pin, reservation, fresh }: { root: CID; pin: Pin; reservation: Reservation; fresh: FreshSkips },
): Promise<void> {
  const { replica } = attempt
  const isAlreadyComplete = replica.isHeld && root.equals(replica.cid) && !holdings.hasPartial(replica)
  if (isAlreadyComplete) {
    reservation.keep()
    return
  }

  // Without an earlier verified manifest, every block counted as added, and so was fetched, reread or fresh.
  const wasReadInFull = !replica.verified && !fresh.wereTaken
  await holdings.complete(replica, pin)
  reservation.keep()

  // A rewritten manifest may have dropped blocks, which can now be collected.
  if (replica.pin.group?.rewrites) {
    room.noteReleased()
    room.collect()
  }

  attempt.onComplete(wasReadInFull)
}

interface Work {
  /** Blocks that have not been verified here yet. */
  added: readonly Entry[]
  /** Blocks that were verified earlier and have been lost since. */
  lost: readonly Entry[]
  /** True if, since the last verified revision, blocks were removed from the manifest or moved between its sections. */
  hasRemovals: boolean
}

async function workFor(
  { store, holdings }: Context,
  { replica, signal, ...attempt }: Attempt,
  { session, root, isHere }: { session: FetchSession; root: CID; isHere: (cid: CID) => boolean },
): Promise<Work> {
  // Blocks may be missing if the store has lost some, or if an earlier fetch was left unfinished.
  const isDoubted = attempt.isDoubted || holdings.hasPartial(replica)
  // The old manifest may be among them. If it cannot be read, forget it, so that every block counts as added.
  if (isDoubted && replica.verified && !replica.verified.equals(root))
    await readManifest(store, replica.verified, { signal }).catch(() => holdings.unverify(replica))

  const { verified } = replica
  const difference = await compareManifests(session, verified, root, { signal })
  const added = difference.added.live
  const hasRemovals = Object.values(difference.removed).some(({ length }) => length > 0)
  if (!isDoubted || !verified) return { added, lost: [], hasRemovals }

  const addedBlocks = new Set(added.map(({ cid }) => keyOfBlock(cid)))
  const { live } = await readManifest(session, root, { signal })
  const lost = live.filter(({ cid }) => !isHere(cid) && !addedBlocks.has(keyOfBlock(cid)))
  return { added, lost, hasRemovals }
}
