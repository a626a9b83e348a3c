// Computes the changes of a folder's group (live-set.ts): how many blocks fit into it, and its record after an append
// or a rewrite of its manifest. A `GroupPin` is the record of a group.
import { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../../core/block.ts'
import { cutLabel, type GroupPin } from '../pin.ts'
import type { Entry, Sealing } from '../ports.ts'
import { groupLimits } from './limits.ts'
import { bytesOf, type Contents, type Difference } from './manifest.ts'
import type { SetBuilderDeps } from './set-builder.ts'

/** What one append adds to a group. */
interface Addition {
  section: 'live' | 'missing'
  count: number
  /** The size of the group after the append. */
  sizeBytes: number
}

/** True if the rule for choosing the group's holders has changed. */
export function hasNewPlacement(pin: GroupPin, previous: GroupPin | undefined): boolean {
  return pin.group.placement.stamp !== previous?.group.placement.stamp
}

/** True if a change has removed live or missing blocks. A move from `live` to `missing` is not a removal. */
export function hasShrunk({ added, removed }: Difference): boolean {
  if (removed.missing.length > 0) return true

  const nowMissing = new Set(added.missing.map(({ cid }) => keyOfBlock(cid)))
  return removed.live.some(({ cid }) => !nowMissing.has(keyOfBlock(cid)))
}

/** Only live blocks count toward the size of a group. */
export function sizeIn(section: Addition['section'], { sizeBytes }: Entry): number {
  return section === 'live' ? sizeBytes : 0
}

/** Takes as many of the entries as fit into the group. The first is taken whatever its size. */
export function fitInto(
  pin: GroupPin,
  section: Addition['section'],
  entries: readonly Entry[],
  bytesMax: number,
): Addition {
  const countMax = Math.min(entries.length, groupLimits.blocksMax - pin.group.blocks)

  let count = 0
  let sizeBytes = pin.sizeBytes
  while (count < countMax) {
    const entryBytes = sizeIn(section, entries[count]!)
    if (count > 0 && sizeBytes + entryBytes > bytesMax) break

    sizeBytes += entryBytes
    count++
  }

  return { section, count, sizeBytes }
}

export function recordAfterRewrite(before: GroupPin, manifest: CID, { live, retired, missing }: Contents): GroupPin {
  const counts = {
    blocks: live.length + retired.length + missing.length,
    missing: missing.length,
    retired: retired.length,
  }

  // The record names a folder state as its subject only while that state's root is a live block.
  const subjectKey = before.group.subject && keyOfBlock(CID.parse(before.group.subject))
  const keepsSubject = subjectKey && live.some(({ cid }) => keyOfBlock(cid) === subjectKey)
  const subject = keepsSubject ? before.group.subject : undefined

  const group = { ...before.group, ...counts, subject, rewrites: before.group.rewrites + 1 }
  return { ...before, cid: manifest.toString(), sizeBytes: bytesOf(live), proven: [], group }
}

export function recordAfterAppend(
  deps: Pick<SetBuilderDeps, 'time' | 'self'> & { sealing?: Sealing },
  before: GroupPin,
  manifest: CID,
  { section, count, sizeBytes }: Addition,
  how: { subject?: CID | undefined; label: string },
): GroupPin {
  const { time, self, sealing } = deps

  const group = {
    ...before.group,
    revision: before.group.revision + 1,
    // This counts only the rewrites since the last append.
    rewrites: 0,
    blocks: before.group.blocks + count,
    missing: before.group.missing + (section === 'missing' ? count : 0),
    subject: how.subject?.toString() ?? before.group.subject,
  }
  const label = {
    name: sealing ? undefined : cutLabel(how.label),
    by: self,
    atMs: Math.max(0, Math.round(time.nowMs())),
  }

  return { ...before, cid: manifest.toString(), sizeBytes, proven: [], label, group }
}
