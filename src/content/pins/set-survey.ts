// Reports what this machine has of an encrypted set (the groups of a private folder). It fetches no block.
// A group's manifest lists its *live* blocks, which holders must have, and *missing* ones, which no machine had.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { missingBlock } from '../../base/failures.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import { keyIdIn } from '../../core/sealed.ts'
import type { LiveSetDeps } from './groups/live-set.ts'
import { readManifest } from './groups/manifest.ts'
import { isTrash, isWanted } from './pin.ts'

export interface SurveyOptions extends Abortable {
  /** Can verify each group's blocks before they are looked up in the catalog. */
  confirm?: ((blocks: CID[]) => Promise<void>) | undefined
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
  { groups, readable }: Pick<LiveSetDeps, 'groups' | 'readable'>,
  set: string,
  { confirm, ...options }: SurveyOptions,
): Promise<SetSurvey> {
  const listed = acceptPartial(await groups.list(set, options))
  const all = [...listed.values()]

  const found: SetSurvey['groups'] = []
  const keyIds = new Set<string>()
  let hasGaps = false
  for (const pin of all.filter(isWanted)) {
    const contents = await readManifest(readable, CID.parse(pin.cid), options).catch(missingBlock)
    options.signal?.throwIfAborted()

    const { live = [], missing = [] } = contents ?? {}
    await confirm?.(live.map(({ cid }) => cid))

    for (const { label } of live) {
      const keyId = label && keyIdIn(label)
      if (keyId) keyIds.add(keyId)
    }

    hasGaps ||= missing.some(({ cid }) => !readable.has(cid))
    const isHeld = contents !== undefined && live.every(({ cid }) => readable.has(cid))
    found.push({ manifest: pin.cid, isHeld })
  }

  return { groups: found, keyIds: [...keyIds], hasTrash: all.some(isTrash), hasGaps }
}
