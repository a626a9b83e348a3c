// The trash: what somebody has unpinned, and can still bring back. Each wish for it goes on for some days as one that ends by itself,
// under an id that tells how often it has been removed and restored. So members that know of no trash keep it just as long, and
// merging needs nothing new.

import type { Abortable } from '../../base/abort.ts'
import type { Context } from './context.ts'
import type { Replica } from './holder/holdings.ts'
import {
  endOf,
  hasUnreadable,
  isRemoved,
  isTrash,
  isWanted,
  type Pin,
  pinOf,
  tagOf,
  turnsOf,
  type Wish,
  withoutWishes,
} from './pin.ts'

/** The pin after these of its wishes have gone to the trash, where they stay until `untilMs`. */
function toTrash(pin: Pin, isOver: (wish: Wish) => boolean, nowMs: number, untilMs: number): Pin {
  const expiresMs = Math.max(0, Math.round(untilMs))
  return turned(pin, (wish) => !isRemoved(wish) && isOver(wish), nowMs, expiresMs)
}

/** The pin after everybody's wishes have gone to the trash for so long; without a time they end. */
export function removed(pin: Pin, nowMs: number, trashMs: number): Pin {
  return trashMs > 0 ? toTrash(pin, () => true, nowMs, nowMs + trashMs) : withoutWishes(pin, () => true, nowMs)
}

/** The pin without the wish that has this tag. It goes to the trash only if no other wish stands, and replaces tagged ones there. */
export function removedTag(pin: Pin, tag: string, nowMs: number, trashMs: number): Pin {
  const isMeant = (wish: Wish): boolean => tagOf(wish) === tag && !isRemoved(wish)
  if (!pin.wishes.some(isMeant)) return pin
  if (trashMs === 0 || pin.wishes.some((wish) => !isMeant(wish) && !isRemoved(wish)))
    return withoutWishes(pin, isMeant, nowMs)
  const rest = withoutWishes(pin, (wish) => isRemoved(wish) && tagOf(wish) !== undefined, nowMs)
  return toTrash(rest, isMeant, nowMs, nowMs + trashMs)
}

/** `nowMs` by the cluster's clock. `provenMs`: wishes in the trash whose end is no later have really spent their time there. */
export interface Deadline {
  nowMs: number
  provenMs: number
}

export function hasEnded(wish: Wish, { nowMs, provenMs }: Deadline): boolean {
  return wish.expiresMs !== undefined && wish.expiresMs <= (isRemoved(wish) ? provenMs : nowMs)
}

/** The same for wishes whose time is over: they go to the trash, and from there for good. */
export function afterEnds(pin: Pin, nowMs: number, trashMs: number, provenMs = nowMs): Pin {
  const isOver = (wish: Wish) => hasEnded(wish, { nowMs, provenMs })
  return withoutWishes(trashMs > 0 ? toTrash(pin, isOver, nowMs, nowMs + trashMs) : pin, isOver, nowMs)
}

/** The pin as it was before it was removed, but for a time when it was to end by itself. */
export function restored(pin: Pin, nowMs: number): Pin {
  return turned(pin, isRemoved, nowMs, undefined)
}

/** What of the trash here goes for so many bytes of something else: what was removed first. */
export async function oldestTrash(deps: Context, needBytes: number, { signal }: Abortable): Promise<Replica[]> {
  const trash = [...deps.holdings.all()].filter(({ pin, wasHeld }) => wasHeld && isTrash(pin))
  trash.sort((a, b) => (endOf(a.pin) ?? 0) - (endOf(b.pin) ?? 0))
  const going: Replica[] = []
  let leftBytes = needBytes
  for (const held of trash) {
    if (leftBytes <= 0) break
    if (!(await isStillTrash(deps, held, { signal }))) continue
    going.push(held)
    leftBytes -= held.sizeBytes
  }
  return going
}

/** Somebody may have restored it, and nobody have told yet. False while that cannot be found out. */
async function isStillTrash({ records, holdings }: Context, held: Replica, { signal }: Abortable): Promise<boolean> {
  const record = await records.get(held.key, { ownersOnly: true, signal }).catch(() => undefined)
  signal?.throwIfAborted()
  if (!record || record.stale || hasUnreadable(record)) return false
  const pin = pinOf(record)
  if (!pin || !isWanted(pin)) return true
  await holdings.heard(held, pin)
  return false
}

function turned(pin: Pin, isMeant: (wish: Wish) => boolean, nowMs: number, expiresMs: number | undefined): Pin {
  const next = pin.wishes.filter(isMeant).map((wish): Wish => {
    const { stem, turns } = turnsOf(wish.id)
    return { ...wish, id: `${stem}.${turns + 1}`, expiresMs }
  })
  const rest = withoutWishes(pin, isMeant, nowMs)
  return { ...rest, wishes: [...rest.wishes, ...next].sort((a, b) => (a.id < b.id ? -1 : 1)) }
}
