// Asks holders to prove their copies now, for `risk` and `stop --check`. A coordinator's report is not enough for those:
// its last audit may be hours old, and a disk may have failed since. A *part* is a group or an ungrouped pin.
//
// Every part is audited with at least one random block. If there are few parts, each gets more, so small content is
// proven completely. Those further blocks are only taken from this machine's store, since checking one takes its bytes.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { missingBlock } from '../../base/failures.ts'
import { eachOf } from '../../base/parallel.ts'
import { keyOfBlock } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Context } from './context.ts'
import { readManifest } from './groups/manifest.ts'
import { pinLimits } from './limits.ts'
import type { Pin } from './pin.ts'
import { askForProof, pickOf, randomSamples, type Sample, type Verdict } from './proof.ts'
import { localBatches } from './sampling.ts'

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

    for await (const samples of samplesFor(deps, audit)) {
      this.sampled.blocks += samples.length
      const verdict = await askForProof(deps, audit.peer, samples, audit.signal)
      if (verdict !== 'proven') return verdict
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
