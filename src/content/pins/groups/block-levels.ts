// Rates each block of a folder by the groups that list it, for the risk report. The caller gives each group a level: 0
// is safe, and higher levels mean a greater risk of loss.
import type { Abortable } from '../../../base/abort.ts'
import { BlockIndex } from '../../../core/block-index.ts'
import type { BlockLevels } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import type { GroupState } from '../verdict.ts'

export type RatedGroup = GroupState & { level: number }

/** Gives each block the lowest level of any group that lists it. */
export async function blockLevels(
  deps: FolderDeps,
  all: readonly RatedGroup[],
  { signal }: Abortable,
): Promise<BlockLevels> {
  const { groups, sealing, readable, random } = deps
  const levelsByBlock = new BlockIndex(random)
  // The blocks at risk that this machine has in encrypted form, by the CIDs of their plaintext.
  const encryptedHere = new BlockIndex(random)

  let isComplete = true
  // The highest level goes first, so that lower ones overwrite it.
  for (const { pin, level } of all.toSorted((a, b) => b.level - a.level)) {
    const contents = pin && (await groups.contents(pin, { signal }))
    if (!contents || contents === 'lost') {
      isComplete = false
      continue
    }

    for (const entry of contents.live) {
      const plain = sealing?.plainOf(entry)
      levelsByBlock.set(plain ?? entry.cid, level)

      const isAtRisk = level > 0
      if (plain && isAtRisk && readable.has(entry.cid)) encryptedHere.set(plain)
    }
  }

  return {
    levelOf: (cid) => levelsByBlock.get(cid),
    isHere: (cid) => readable.has(cid) || encryptedHere.has(cid),
    isComplete,
  }
}
