// Proof that members have some content: each must hash a fresh nonce with randomly chosen blocks. Audits request it
// regularly. So does a peer that is about to release its copy, because the holders' reports may be an hour old and
// their disks may have failed since. Sampling detects large losses, but may miss a single corrupt block.

import { CID } from 'multiformats/cid'
import { equals } from 'uint8arrays/equals'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import { type Block, sha256 } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Context } from './context.ts'
import { readManifest, sampleManifest } from './groups/manifest.ts'
import { pinTimes } from './limits.ts'
import type { Pin } from './pin.ts'
import { localBatches, randomDescent } from './sampling.ts'

export type ProofDeps = Pick<
  Context,
  'membership' | 'store' | 'fetcher' | 'linksOf' | 'peers' | 'clock' | 'random' | 'log'
>

/** A block to ask for. `bytes` is missing if it could not be fetched, in which case no answer can be checked. */
export interface Sample {
  cid: CID
  bytes?: Uint8Array
}

/** `unchecked`: the member answered, but the block was not available to verify the answer. */
export type Verdict = 'proven' | 'failed' | 'unchecked' | 'silent'

/** Chooses the block to ask for, where a random walk from the root would not do. */
export type PickBlock = (read: (cid: CID) => Promise<Block>) => Promise<Block>

/**
 * Returns the `PickBlock` for a group, which is a list of blocks (its manifest) instead of a DAG. It picks a block that
 * is still in use: at random, or the newest if `random` is undefined. Undefined for an ordinary pin.
 */
export function pickOf({ cid, group }: Pick<Pin, 'cid' | 'group'>, random: Random | undefined): PickBlock | undefined {
  if (!group) return undefined
  return (read) => sampleManifest(read, CID.parse(cid), random)
}

const nonceBytes = 32

/** SHA-256 of nonce and bytes. */
export function proofOf(nonce: Uint8Array, bytes: Uint8Array): Uint8Array {
  return sha256(Buffer.concat([nonce, bytes]))
}

/**
 * True if the other holders prove their copies now, so that the local copy may be released. A sole holder's copy could
 * not be repaired afterwards, so it must prove every block that is stored here.
 */
export async function holdersProve(
  deps: Context,
  pin: Pin,
  holders: readonly PeerId[],
  { signal }: Abortable,
): Promise<boolean> {
  const root = CID.parse(pin.cid)
  const others = holders.filter((peer) => peer !== deps.self)
  const passSample = await allProve(deps, root, others, { pick: pickOf(pin, deps.random), signal })
  if (!passSample) return false
  if (holders.length > 1) return true

  return await deps.fullAudits.run(async () => {
    const listed = pin.group && (await liveBlocks(deps, root, others, signal))
    return await allProve(deps, root, others, { whole: true, listed, signal })
  })
}

/** Lists a group's live blocks, fetching the manifest: this machine may have only an earlier revision. */
function liveBlocks(
  { clock, fetcher, membership }: ProofDeps,
  root: CID,
  holders: PeerId[],
  signal?: AbortSignal,
): Promise<CID[]> {
  const hints = holders.flatMap((peer) => membership.member(peer) ?? [])
  const read = async (signal: AbortSignal): Promise<CID[]> => {
    await using session = fetcher.session(root, undefined, { hints, signal })
    const { live } = await readManifest(session, root, { signal })
    return live.map(({ cid }) => cid)
  }

  return withDeadline(clock, pinTimes.auditBlockMs, `getting the manifest ${root}`, read, { signal })
}

interface AuditScope extends Abortable {
  /** Audit the one block that this picks. */
  pick?: PickBlock | undefined
  /** Audit every block that is readable locally. */
  whole?: boolean
  /** The blocks to choose from, in place of the DAG below the root. */
  listed?: CID[] | undefined
}

/**
 * True if `members` is not empty and all of them pass an audit now. By default the audit covers as many local blocks as
 * fit in one request; if none is readable, it uses a block fetched from the members.
 */
export async function allProve(
  deps: ProofDeps,
  root: CID,
  members: readonly PeerId[],
  { whole = false, pick, listed, signal }: AuditScope,
): Promise<boolean> {
  if (members.length === 0) return false

  const auditRandomSamples = async (): Promise<boolean> => {
    const samples = await randomSamples(deps, root, members, signal, pick)
    return await auditMembers(deps, root, members, samples, signal)
  }
  if (pick) return await auditRandomSamples()

  // Without `whole`, the first batch decides. It is empty if no block is readable here.
  for await (const batch of localBatches(deps, { root, listed }, signal)) {
    const hasNoLocalSample = !whole && batch.length === 0
    if (hasNoLocalSample) return await auditRandomSamples()

    const haveAllPassed = await auditMembers(deps, root, members, batch, signal)
    if (!haveAllPassed) return false
    if (!whole) return true
  }
  return true
}

/** Asks all members for the same samples. True if every one of them proves its copy. */
async function auditMembers(
  deps: ProofDeps,
  root: CID,
  members: readonly PeerId[],
  samples: readonly Sample[],
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const verdicts = await Promise.all(members.map((peer) => askForProof(deps, peer, samples, signal)))

  const failed = members.filter((_, index) => verdicts[index] === 'failed')
  if (failed.length > 0)
    deps.log.warn(`${root} is kept on this machine, because ${failed.join(', ')} failed to prove a copy`)

  return verdicts.every((verdict) => verdict === 'proven')
}

/** Has a member prove that it has these blocks. */
export async function askForProof(
  { peers, random, log }: Pick<ProofDeps, 'peers' | 'random' | 'log'>,
  peer: PeerId,
  samples: readonly Sample[],
  signal: AbortSignal | undefined,
): Promise<Verdict> {
  const nonce = random.bytes(nonceBytes)
  try {
    const request = { kind: 'audit', blocks: samples.map(({ cid }) => cid), nonce } as const
    const { hashes } = await peers.ask(peer, request, 'hashes', { signal })

    const failedSample = samples.find(({ bytes }, index) => {
      const hash = hashes[index]
      return hash === undefined || (bytes && !equals(hash, proofOf(nonce, bytes)))
    })
    if (failedSample) return 'failed'

    return samples.every(({ bytes }) => bytes) ? 'proven' : 'unchecked'
  } catch (error) {
    signal?.throwIfAborted()
    log.debug(`${peer} gave no valid answer to an audit: ${sentenceOf(error)}`)
    // A malformed answer counts as a failure.
    return codeOf(error) === 'PIN_INVALID' ? 'failed' : 'silent'
  }
}

/**
 * Picks one or two random blocks of a DAG, reading locally or fetching from `members`. Fetched blocks are not stored.
 * If a block cannot be fetched, it is returned as the only sample, without its bytes.
 */
export async function randomSamples(
  { fetcher, membership, linksOf, random, clock, log }: Omit<ProofDeps, 'store' | 'peers'>,
  root: CID,
  members: Iterable<PeerId>,
  signal: AbortSignal | undefined,
  pick?: PickBlock,
): Promise<Sample[]> {
  const hints = [...members].flatMap((peer) => membership.member(peer) ?? [])
  let lastRequested = root

  // A long chain on another machine may take longer than the deadline, so the descent ends well before it.
  const endMs = clock.monotonicMs() + pinTimes.auditBlockMs / 4
  const isLate = (): boolean => clock.monotonicMs() > endMs

  const walk = async (attemptSignal: AbortSignal): Promise<Block[]> => {
    await using session = fetcher.session(root, undefined, { hints, signal: attemptSignal })
    const read = (cid: CID) => {
      lastRequested = cid
      return session.get(cid, { signal: attemptSignal })
    }
    return pick ? [await pick(read)] : await randomDescent({ linksOf, random }, root, read, isLate)
  }

  try {
    return await withDeadline(clock, pinTimes.auditBlockMs, `getting a block of ${root}`, walk, { signal })
  } catch (error) {
    signal?.throwIfAborted()
    log.debug(`could not fetch block ${lastRequested} of ${root} for an audit: ${sentenceOf(error)}`)
    return [{ cid: lastRequested }]
  }
}
