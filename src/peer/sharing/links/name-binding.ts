// Binds a link to one *life* of a name: from the value that the link was made for, through every change, to the name's
// removal. A value that is set under the same name later, or by a member that did not know of it, belongs to another
// life. The link's machine may have been off during all of that, so it decides from the record alone. Pure.

import { dayMs } from '../../../base/quantities.ts'
import { parseVersion } from '../../../content/records/encoding.ts'
import { removalsIn } from '../../../content/records/removal-count.ts'
import type { Found } from '../../../content/records/types.ts'
import { compareDots, covers, knows, type Sibling, shownOrder } from '../../../content/records/version.ts'
import { times } from '../../../core/times.ts'
import type { NameLife } from './link-table.ts'

export interface NameState {
  found: Found
  /** When the latest removal in the name's history was written; 0 if it has none. */
  removedMs: number
  nowMs: number
}

/** The life that the name is in now. It must have a value. */
export function lifeOf({ found: { set, context }, removedMs, nowMs }: NameState): NameLife {
  const dots = set.siblings.flatMap(({ write, dots }) => (write.value ? dots : []))
  return { dots, removals: removalsIn(set), removedMs, version: context, checkedMs: nowMs }
}

/** Members on potluck 0.8.0 do not count their removals, which therefore show only in the history. */
export function hasEnded(life: NameLife, { found: { set }, removedMs, nowMs }: NameState, madeMs: number): boolean {
  if (removalsIn(set) > life.removals || removedMs > Math.max(life.removedMs, madeMs)) return true

  // After so long, a removal may have been forgotten, and its count with it.
  const isLongAgo = nowMs - life.checkedMs >= times.absenceMs
  return isLongAgo && !parseVersion(life.version).writes.some((id) => knows(set, id))
}

/** The newest value that belongs to this life. */
export function valueIn({ dots: first }: NameLife, { set }: Found): Sibling['write'] | undefined {
  const belongs = ({ dots, write }: Sibling): boolean =>
    first.some((dot) => covers(write.context.seen, dot) || dots.some((own) => compareDots(own, dot) === 0))

  return shownOrder(set).find((sibling) => sibling.write.value && belongs(sibling))?.write
}

/** The time changes at most once a day, because each change is stored. */
export function checked(life: NameLife, { found, nowMs }: NameState): NameLife {
  const checkedMs = nowMs - life.checkedMs < dayMs ? life.checkedMs : nowMs
  return { ...life, version: found.context, checkedMs }
}
