// The decisions behind `declareMissing` (manifest-rewrites.ts): whether a group's manifest is lost, which earlier
// revision of it to start from, and which of its blocks are gone.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { GroupPin } from '../pin.ts'
import type { Entry } from '../ports.ts'
import type { LiveSet } from './live-set.ts'
import type { Contents } from './manifest.ts'

/** True if the group has had more than one manifest. Each append (`revision`) and each rewrite makes a new one. */
export function hasEarlierRevisions({ group }: GroupPin): boolean {
  return group.revision + group.rewrites > 1
}

/** Sets the group's `subject`, the last state of the folder whose root block was appended to it, if one is given. */
export function withSubject(pin: GroupPin, subject: CID | undefined): GroupPin {
  if (!subject) return pin
  return { ...pin, group: { ...pin.group, subject: `${subject}` } }
}

export function splitByAbsence(entries: readonly Entry[], absent: readonly CID[]): { gone: Entry[]; kept: Entry[] } {
  const absentKeys = new Set(absent.map(keyOfBlock))
  const isAbsent = ({ cid }: Entry): boolean => absentKeys.has(keyOfBlock(cid))
  return { gone: entries.filter(isAbsent), kept: entries.filter((entry) => !isAbsent(entry)) }
}

/** The revision with the most live blocks, if it has more than `above`. */
export function largestRevision<T extends Contents>(
  revisions: readonly T[],
  { above }: { above: number },
): T | undefined {
  const larger = revisions.filter(({ live }) => live.length > above)
  return larger.sort((a, b) => b.live.length - a.live.length)[0]
}

/**
 * True if the online members lack part of the manifest, and none of the group's writers is offline.
 * Replacing a lost manifest drops blocks from the group. So this is false until a state of the folder is covered, which
 * shows that the blocks that it needs are listed in groups.
 */
export async function isManifestLost(set: LiveSet, pin: GroupPin, options: Abortable): Promise<boolean> {
  const { groups } = set.deps
  if (set.covered === undefined) return false

  const writers = pin.pinRequests.map(({ by }) => by)
  if (pin.label) writers.push(pin.label.by)
  if (writers.some((peer) => groups.isAway(peer))) return false

  return await groups.isManifestLost(pin, options)
}
