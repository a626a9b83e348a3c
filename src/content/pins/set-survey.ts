// Reports what this machine has of an encrypted set (the groups of a private folder). It fetches no block.
// A group's manifest lists its *live* blocks, which holders must have, and *missing* ones, which no machine had.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { missingBlock } from '../../base/failures.ts'
import { chunksOf } from '../../base/parallel.ts'
import type { Random } from '../../base/random.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import { keyIdIn } from '../../core/sealed.ts'
import type { LiveSetDeps } from './groups/live-set.ts'
import { readManifest } from './groups/manifest.ts'
import { pinLimits } from './limits.ts'
import { isTrash, isWanted } from './pin.ts'
import { removeRandom } from './sampling.ts'
import type { Drill } from './types.ts'

export interface SurveyOptions extends Abortable {
  drill?: Drill | undefined
}

export interface SetSurvey {
  /** `isHeld`: the group is complete on this machine. */
  groups: { manifest: string; isHeld: boolean }[]
  /** The IDs of the keys that the local manifests need. */
  keyIds: string[]
  hasTrash: boolean
  /** A manifest lists a block as missing, and this machine does not have it either. */
  hasGaps: boolean
}

export async function surveySet(
  { groups, readable, random }: Pick<LiveSetDeps, 'groups' | 'readable' | 'random'>,
  set: string,
  { drill, ...options }: SurveyOptions,
): Promise<SetSurvey> {
  const listed = acceptPartial(await groups.list(set, options))
  const all = [...listed.values()]
  const wanted = all.filter(isWanted)
  const sampleLength = Math.ceil(pinLimits.freshProofBlocks / wanted.length)

  const found: SetSurvey['groups'] = []
  const keyIds = new Set<string>()
  let hasGaps = false
  for (const pin of wanted) {
    const contents = await readManifest(readable, CID.parse(pin.cid), options).catch(missingBlock)
    options.signal?.throwIfAborted()

    const { live = [], missing = [] } = contents ?? {}
    const blocks = live.map(({ cid }) => cid)
    await drill?.confirm(blocks)
    const isIntact = !drill || (await areIntact(readable, sampleOf(blocks, sampleLength, random), drill, options))

    for (const { label } of live) {
      const keyId = label && keyIdIn(label)
      if (keyId) keyIds.add(keyId)
    }

    hasGaps ||= missing.some(({ cid }) => !readable.has(cid))
    const isHeld = contents !== undefined && isIntact && blocks.every((cid) => readable.has(cid))
    found.push({ manifest: pin.cid, isHeld })
  }

  return { groups: found, keyIds: [...keyIds], hasTrash: all.some(isTrash), hasGaps }
}

function sampleOf(blocks: readonly CID[], lengthMax: number, random: Random): CID[] {
  const candidates = [...blocks]
  return Array.from({ length: Math.min(lengthMax, blocks.length) }, () => removeRandom(candidates, random))
}

/** Reading a block verifies its hash. The store sets a damaged one aside, which starts the repair of the copy. */
async function areIntact(
  readable: LiveSetDeps['readable'],
  sample: readonly CID[],
  drill: Drill,
  options: Abortable,
): Promise<boolean> {
  let areAllRead = true

  for (const batch of chunksOf(sample, pinLimits.audited)) {
    const reads = await Promise.allSettled(batch.map((cid) => readable.get(cid, options)))
    options.signal?.throwIfAborted()
    if (reads.some(({ status }) => status === 'rejected')) areAllRead = false

    await drill.keepAlive()
  }

  return areAllRead
}
