// Asks holders to prove their copies now, for `risk` and `stop --check`. A coordinator's report is not enough for those:
// its last audit may be hours old, and a disk may have failed since. A *part* is a group or an ungrouped pin.
//
// Every part is audited with at least one random block. If there are few parts, each gets more, so small content is
// proven completely. Checking an answer takes the block's bytes, so for further blocks that this machine lacks, the
// holder only has to read them. That finds a failed disk without a download of the content.

import { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { loggedUnlessAborted, missingBlock } from '../../base/failures.ts'
import { chunksOf, eachOf } from '../../base/parallel.ts'
import { keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Context } from './context.ts'
import { readManifest } from './groups/manifest.ts'
import { pinLimits, pinTimes } from './limits.ts'
import type { Pin } from './pin.ts'
import { askForProof, pickOf, randomSamples, type Sample, type Verdict } from './proof.ts'
import { linkedCids, localBatches, removeRandom } from './sampling.ts'

export interface ProofRequest {
  pin: Pin
  /** The members to ask, in order, until one proves its copy. */
  holders: readonly PeerId[]
}

/** The verdicts of one check. It asks no holder twice about a part, since another sample might pass by chance. */
export class FreshProofs {
  /** Members that did not answer. They are not asked again. */
  readonly silent = new Set<PeerId>()
  /** The copies that were audited, and the blocks that their holders were asked for. */
  readonly sampled = { copies: 0, blocks: 0 }
  readonly #verdicts = new Map<string, Verdict>()

  /** Undefined if that holder was not asked about the part. */
  verdictOn({ cid }: Pin, peer: PeerId): Verdict | undefined {
    return this.#verdicts.get(`${peer} ${cid}`)
  }

  isProven({ pin, holders }: ProofRequest): boolean {
    return holders.some((peer) => this.verdictOn(pin, peer) === 'proven')
  }

  async collect(deps: Context, requests: readonly ProofRequest[], { signal }: Abortable): Promise<void> {
    const open = requests.filter((request) => !this.isProven(request))
    const blocksEach = Math.max(1, Math.floor(pinLimits.freshProofBlocks / Math.max(1, open.length)))
    // About as many blocks are in flight as one audit may have, so that a slow disk answers in time.
    const atOnce = Math.max(1, Math.floor(pinLimits.audited / blocksEach))

    await eachOf(open, atOnce, async ({ pin, holders }) => {
      for (const peer of holders) {
        if (this.verdictOn(pin, peer) !== undefined) continue

        const verdict = this.silent.has(peer) ? 'silent' : await this.#audit(deps, { pin, peer, blocksEach, signal })
        this.#verdicts.set(`${peer} ${pin.cid}`, verdict)
        if (verdict === 'silent') this.silent.add(peer)
        if (verdict === 'proven') return
      }
    })
  }

  async #audit(deps: Context, audit: Audit): Promise<Verdict> {
    this.sampled.copies++

    const asked = new Set<string>()
    for await (const samples of samplesFor(deps, audit)) {
      for (const { cid } of samples) asked.add(keyOfBlock(cid))
      this.sampled.blocks += samples.length
      const verdict = await askForProof(deps, audit.peer, samples, audit.signal)
      if (verdict !== 'proven') return verdict
    }

    for (const samples of chunksOf(await remoteSamples(deps, audit, asked), pinLimits.audited)) {
      this.sampled.blocks += samples.length
      const verdict = await askForProof(deps, audit.peer, samples, audit.signal)
      if (verdict === 'failed' || verdict === 'silent') return verdict
    }
    return 'proven'
  }
}

interface Audit extends Abortable {
  pin: Pin
  peer: PeerId
  blocksEach: number
}

/** Yields distinct blocks, in batches of one request. The first is drawn from the whole part, and fetched if need be. */
async function* samplesFor(deps: Context, { pin, peer, blocksEach, signal }: Audit): AsyncGenerator<Sample[]> {
  const { readable, linksOf, random } = deps
  const root = CID.parse(pin.cid)

  const drawn = await randomSamples(deps, root, [peer], signal, pickOf(pin, random))
  yield drawn

  let leftCount = blocksEach - drawn.length
  if (leftCount <= 0) return

  const manifest = pin.group && (await readManifest(readable, root, { signal }).catch(missingBlock))
  if (pin.group && !manifest) return

  const listed = manifest?.live.map(({ cid }) => cid)
  const drawnKeys = new Set(drawn.map(({ cid }) => keyOfBlock(cid)))
  for await (const batch of localBatches({ store: readable, linksOf, random }, { root, listed }, signal)) {
    const samples = batch.filter(({ cid }) => !drawnKeys.has(keyOfBlock(cid))).slice(0, leftCount)
    if (samples.length > 0) yield samples

    leftCount -= samples.length
    if (leftCount === 0) return
  }
}

/** Random blocks that were not `asked` for yet, without their bytes, as many as the part's share still allows. */
async function remoteSamples(deps: Context, audit: Audit, asked: ReadonlySet<string>): Promise<Sample[]> {
  const { clock, log, random } = deps
  const { pin, blocksEach, signal } = audit
  if (asked.size >= blocksEach) return []

  const list = (signal: AbortSignal): Promise<CID[]> => listBlocks(deps, { ...audit, signal })
  const listed = await withDeadline(clock, pinTimes.auditBlockMs, `listing ${pin.cid}`, list, { signal }).catch(
    loggedUnlessAborted(log, 'list the blocks for an audit', signal),
  )

  const candidates = (listed ?? []).filter((cid) => !asked.has(keyOfBlock(cid)))
  const length = Math.min(candidates.length, blocksEach - asked.size)
  return Array.from({ length }, () => ({ cid: removeRandom(candidates, random) }))
}

/** The blocks that a group's manifest lists, or that some inner blocks of a DAG link to. Fetches those if need be. */
async function listBlocks(deps: Context, { pin, peer, blocksEach, signal }: Audit): Promise<CID[]> {
  const root = CID.parse(pin.cid)
  const holder = deps.membership.member(peer)
  await using session = deps.fetcher.session(root, undefined, { hints: holder ? [holder] : [], signal })

  if (pin.group) {
    const { live } = await readManifest(session, root, { signal })
    return live.map(({ cid }) => cid)
  }

  const readsMax = Math.ceil(blocksEach / pinLimits.freshProofBlocksPerRead)
  return await linkedCids(deps, { root, readsMax }, (cid) => session.get(cid, { signal }))
}
