// Adapts the store's garbage collection roots to the `Roots` port of the pins. Added roots are announced and removed
// ones withdrawn, so that callers need not do both. Nothing here uses the network; the announcer does so later.
import { CID } from 'multiformats/cid'
import { type Worker, whileActive } from '../../base/worker.ts'
import type { Roots } from '../../content/pins/ports.ts'
import type { Pin } from '../../content/store/gc-root-rows.ts'
import type { GcRoots } from '../../content/store/gc-roots.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import { superseded } from '../../core/roots.ts'
import type { Announcer } from '../../network/routing/announcer.ts'
import { nodeTimes } from './limits.ts'

/** The pins of a store as `Roots`. Each pin keeps its whole DAG. */
export function rootsOf(pins: Pick<GcRoots, 'get' | 'labelOf' | 'expiries' | 'requests' | 'list' | 'change'>): Roots {
  return {
    has: (cid) => pins.get(cid) !== undefined,
    versionsOf(cid) {
      const pin = pins.get(cid)
      if (!pin) return []
      return pin.hasBothVersions ? [cid.toV0(), cid.toV1()] : [pin.cid]
    },
    labelOf: (cid) => pins.labelOf(cid),
    expiryOf: (cid) => pins.expiries.of(cid),
    requestsOf: (cid) => ({ ids: pins.requests.of(cid), areAlone: pins.get(cid)?.isForRequests === true }),
    *list() {
      for (const { cid } of pins.list()) yield cid
    },
    add: (cid, { edits, label, isForNames, request, expiry, ...change } = { edits: [], reason: superseded }) =>
      pins.change({ ...change, edits: [{ name: cid, root: cid, label, isForNames, request, expiry }, ...edits] }),
    async remove(cid, { edits, isForNames, request, isReplaced, ifExpiresMs, ...change }) {
      const removal = { name: cid, root: undefined, isForNames, request, isReplaced, ifExpiresMs }
      const wasKept = pins.get(cid) !== undefined
      await pins.change({ ...change, edits: [removal, ...edits] })
      return wasKept
    },
  }
}

/** Wraps `roots` so that adding a root announces it, and removing it withdraws the announcement. */
export function announced(roots: Roots, announcer: Pick<Announcer, 'announce' | 'withdraw'>): Roots {
  return {
    ...roots,
    async add(cid, change) {
      await roots.add(cid, change)
      await announcer.announce(cid)
    },
    async remove(cid, change) {
      const wasKept = await roots.remove(cid, change)
      if (!wasKept) return false

      // Announcements are by multihash, so keep this one if a root with the same multihash and another codec remains.
      const isNeeded = Object.values(codecs).some((code) => roots.has(CID.createV1(code, cid.multihash)))
      if (!isNeeded) await announcer.withdraw(cid)

      return true
    },
  }
}

/** Announces a root while this peer holds some of its groups, and withdraws it afterwards unless it is pinned here. */
export function providing(roots: Pick<Roots, 'has'>, announcer: Pick<Announcer, 'announce' | 'withdraw'>) {
  return async (root: CID, isProvided: boolean): Promise<void> => {
    if (isProvided) await announcer.announce(root)
    else if (!roots.has(root)) await announcer.withdraw(root)
  }
}

/**
 * Announces roots that were pinned while no peer was running, or just before a crash. It checks all pins once. There
 * may be a million, so it takes its time, unless it `isUrgent` or there are more pins than announcements.
 */
export function announceKept(
  pins: Pick<GcRoots, 'list' | 'count'>,
  announcer: Pick<Announcer, 'announce' | 'size'>,
  { isUrgent }: { isUrgent: boolean },
): Worker {
  const unchecked = pins.list()
  let batch: Pin[] = []

  return {
    name: 'looking for what was never announced',
    status: () => 'announces pins that have not been announced yet',
    async step(signal) {
      signal.throwIfAborted()

      // A batch that has failed is tried again.
      if (batch.length === 0) batch = nextBatch(unchecked)
      await Promise.all(batch.map(({ cid }) => announcer.announce(cid, { signal })))

      const wasLast = batch.length < limits.announcedAtOnce
      batch = []
      if (wasLast) return { next: 'never' }

      const mustHurry = isUrgent || announcer.size() < pins.count
      return mustHurry ? { next: 'later', delayMs: 0 } : whileActive(nodeTimes.announceKeptPauseMs)
    },
  }
}

/** Leaves the iterator open, which `take` would not. */
function nextBatch(pins: Iterator<Pin>): Pin[] {
  const batch: Pin[] = []

  while (batch.length < limits.announcedAtOnce) {
    const next = pins.next()
    if (next.done) break
    batch.push(next.value)
  }

  return batch
}
