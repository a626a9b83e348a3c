// WebDAV's write locks. They are held in memory, so they bind only the WebDAV clients of this member, and end when it
// stops. A *place* is a folder's ID followed by a path in it. A *deep* lock also covers everything below its place.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { element, type Markup } from '../http/xml.ts'
import { davLimits } from './limits.ts'
import { isWithin, type Path } from './paths.ts'
import { Refusal } from './refusal.ts'

export interface LockRequest {
  readonly place: Path
  readonly href: string
  /** The access key that may use the lock's token. */
  readonly keyId: string
  readonly isExclusive: boolean
  readonly isDeep: boolean
  readonly owner: Markup | undefined
}

export interface Lock extends LockRequest {
  readonly token: string
  /** The expiry, on the monotonic clock. */
  untilMs: number
}

/**
 * `content` changes a resource itself. `name` creates or removes it, which also changes its parent and all below it.
 */
export type Change = 'content' | 'name'

export class DavLocks {
  readonly #clock: Clock
  readonly #random: Random
  readonly #byPlace = new Map<string, Lock[]>()

  constructor({ clock, random }: { clock: Clock; random: Random }) {
    this.#clock = clock
    this.#random = random
  }

  /** The locks on a resource, and the deep ones on its ancestors. */
  covering(place: Path): Lock[] {
    if (this.#byPlace.size === 0) return []

    const nowMs = this.#clock.monotonicMs()
    const found: Lock[] = []
    for (let depth = 1; depth <= place.length; depth++) {
      const locks = this.#byPlace.get(place.slice(0, depth).join('/')) ?? []

      for (const lock of locks) {
        const reachesPlace = lock.isDeep || lock.place.length === place.length
        if (reachesPlace && lock.untilMs > nowMs) found.push(lock)
      }
    }
    return found
  }

  /** Throws 423 unless every locked resource that the change affects has a lock for which `isHeld` is true. */
  requireHeld(place: Path, change: Change, isHeld: (lock: Lock) => boolean): void {
    const affectedPlaces = [place]
    if (change === 'name') {
      const parent = place.slice(0, -1)
      const lockedBelow = this.#within(place).map((lock) => lock.place)
      affectedPlaces.push(parent, ...lockedBelow)
    }

    for (const affected of affectedPlaces) {
      const locks = this.covering(affected)
      if (locks[0] && !locks.some(isHeld)) throw lockedRefusal('lock-token-submitted', locks[0])
    }
  }

  /** Throws 423 if the lock conflicts with an existing one, and 507 if there are too many locks. */
  acquire(request: LockRequest, seconds: number): Lock {
    const { place, keyId, isDeep, isExclusive } = request
    const overlapping = this.covering(place)
    if (isDeep) overlapping.push(...this.#within(place))
    const conflicting = overlapping.find((lock) => isExclusive || lock.isExclusive)
    if (conflicting) throw lockedRefusal('no-conflicting-lock', conflicting)

    const all = this.#within([])
    const ofPath = this.#byPlace.get(place.join('/')) ?? []
    const ofKey = all.filter((lock) => lock.keyId === keyId)
    const isFull =
      all.length >= davLimits.locksMax ||
      ofPath.length >= davLimits.locksOfPathMax ||
      ofKey.length >= davLimits.locksOfKeyMax
    if (isFull) throw new Refusal(507, 'there are too many locks; release some, or wait until they expire')

    const lock = { ...request, token: `urn:uuid:${this.#uuid()}`, untilMs: 0 }
    this.refresh(lock, seconds)
    this.#byPlace.set(place.join('/'), [...ofPath, lock])
    return lock
  }

  refresh(lock: Lock, seconds: number): void {
    lock.untilMs = this.#clock.monotonicMs() + Math.min(seconds, davLimits.lockSecondsMax) * 1000
  }

  release(lock: Lock): void {
    const key = lock.place.join('/')
    const remainingLocks = this.#byPlace.get(key)?.filter((other) => other !== lock) ?? []
    if (remainingLocks.length > 0) this.#byPlace.set(key, remainingLocks)
    else this.#byPlace.delete(key)
  }

  /** Releases the locks on everything below a resource and, with `andOwn`, those on the resource itself. */
  releaseBelow(place: Path, { andOwn }: { andOwn: boolean }): void {
    for (const lock of this.#within(place)) {
      const isBelow = lock.place.length > place.length
      if (andOwn || isBelow) this.release(lock)
    }
  }

  /** The `activelock` element. */
  describe({ isExclusive, isDeep, owner, untilMs, token, href }: Lock): Markup {
    const secondsLeft = Math.max(1, Math.round((untilMs - this.#clock.monotonicMs()) / 1000))

    return element('D:activelock', [
      lockKind(isExclusive),
      element('D:depth', isDeep ? 'infinity' : '0'),
      owner,
      element('D:timeout', `Second-${secondsLeft}`),
      element('D:locktoken', element('D:href', token)),
      element('D:lockroot', element('D:href', href)),
    ])
  }

  /** The locks at or below a path. Also drops all expired locks. */
  #within(place: Path): Lock[] {
    const nowMs = this.#clock.monotonicMs()
    const found: Lock[] = []

    for (const locks of this.#byPlace.values()) {
      for (const lock of locks) {
        if (lock.untilMs <= nowMs) this.release(lock)
        else if (isWithin(lock.place, place)) found.push(lock)
      }
    }

    return found
  }

  #uuid(): string {
    const hex = Buffer.from(this.#random.bytes(15)).toString('hex')
    // Insert the dashes, and the digits for the version (4) and the variant (8).
    return hex.replace(/^(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-')
  }
}

export function lockKind(isExclusive: boolean): Markup[] {
  const scope = element(isExclusive ? 'D:exclusive' : 'D:shared')
  return [element('D:lockscope', scope), element('D:locktype', element('D:write'))]
}

function lockedRefusal(condition: string, { href }: Lock): Refusal {
  return new Refusal(423, `${href} is locked`, { condition: element(`D:${condition}`, element('D:href', href)) })
}
