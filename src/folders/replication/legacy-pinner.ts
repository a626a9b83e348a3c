// In a cluster with a member that predates groups (see legacy.ts), pins whole states of a folder on other members while
// too few machines have the folder open.
import { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import type { MeasuredDag } from '../../content/files/read/dag.ts'
import { Inconclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import type { Head } from '../registry/records.ts'
import type { KeptFolder, LegacyReplicationDeps } from './legacy.ts'

/** The last measured state. `fullBytes` and `atMs` are the result and the time of the last full measurement. */
interface Measured extends MeasuredDag {
  fullBytes: number
  atMs: number
}

interface NewPin {
  remaining: string[]
  machines: PeerId[]
  copies: number
  signal: AbortSignal
}

/** The most states that are pinned at once while members are still fetching the latest ones. */
const pinnedStatesMax = 16

/** True if the pin has all its copies, or has at least one and is not being copied any further. */
function isHeld(pin: PinInfo | undefined): boolean {
  return pin?.state === 'held' || (pin?.state === 'waiting' && pin.held > 0)
}

/**
 * The pinned states to unpin: all before the newest one that members hold. It does not wait until they hold the current
 * state: in a folder that changes constantly, that may never happen.
 */
function obsoleteStates(
  pinned: readonly string[],
  { newestHeld, needsPin }: { newestHeld: string | undefined; needsPin: boolean },
): string[] {
  const obsolete = newestHeld === undefined ? [] : pinned.slice(0, pinned.indexOf(newestHeld))

  // At the limit, the current state takes the place of the newest pinned one.
  if (needsPin && pinned.length - obsolete.length >= pinnedStatesMax) obsolete.push(pinned.at(-1)!)
  return obsolete
}

/** Pins the folder's state on members that do not have it open, to make up the required copies. */
export class LegacyStatePinner implements Worker {
  readonly name: string
  readonly #deps: LegacyReplicationDeps
  readonly #folder: KeptFolder
  /** The monotonic time since which all machines that have the folder open have been online. */
  #togetherSinceMs: number | undefined
  #statusText = 'about to count the copies'
  #measured: Measured | undefined

  constructor(folder: KeptFolder, deps: LegacyReplicationDeps) {
    this.name = `copies of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
  }

  status(): string {
    return this.#statusText
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { records, pins } = this.#deps
    const { state, options } = this.#folder
    const later: StepResult = { next: 'later', delayMs: folderLimits.copiesEveryMs }
    const { cid } = state
    const areReliable = this.#trackReliability()

    // There is no complete state to pin yet. Check again soon, so that a newly shared folder gets its copies quickly.
    if (!cid || !state.roots.isWhole) return { next: 'later', delayMs: folderLimits.retryMs }

    // Only one of the machines with a copy manages the pins.
    const machines = this.#machinesWithCopy(cid)
    if (!this.#hasLowestId(machines)) return later

    // Read which states are pinned, oldest first, and how their pins are doing.
    const pinned = await records.pinned(options.id, { signal })
    if (pinned instanceof Inconclusive) return later
    const recent = pinned.slice(-pinnedStatesMax)
    const recentPins = await Promise.all(recent.map((root) => pins.status(CID.parse(root), { signal })))

    const wantedCopies = this.#wantedCopies(machines, { lastPin: recentPins.at(-1), areReliable })
    const asking = wantedCopies > 0 ? `; other members are asked to keep ${wantedCopies} more` : ''
    this.#statusText = `copies on machines that have the folder open: ${machines.length}${asking}`

    const pinsByRoot = recent.map((root, at) => ({ root, pin: recentPins[at] }))
    const currentPin = pinsByRoot.find(({ root }) => root === cid.toString())?.pin
    const needsPin = wantedCopies > (currentPin?.copies ?? 0)
    const newestHeld = pinsByRoot.findLast(({ pin }) => isHeld(pin))?.root

    // Unpin the states that are no longer needed, and then pin the current one.
    const obsolete = wantedCopies === 0 ? pinned : obsoleteStates(pinned, { newestHeld, needsPin })
    const remaining = pinned.filter((root) => !obsolete.includes(root))
    for (const root of obsolete) await pins.unpin(CID.parse(root), { isFinal: true, isAutomatic: true, signal })
    if (obsolete.length > 0) await records.setPinned(options.id, remaining, { signal })

    if (needsPin) await this.#pin(cid, { remaining, machines, copies: wantedCopies, signal })
    return later
  }

  /** How many copies other members must keep, besides the `machines` that have the folder open. */
  #wantedCopies(
    machines: readonly PeerId[],
    { lastPin, areReliable }: { lastPin: PinInfo | undefined; areReliable: boolean },
  ): number {
    const copies = this.#deps.copies()
    const lackingCopies = Math.max(0, copies - machines.length)
    if (areReliable) return lackingCopies

    // While machines with the folder tend to sleep, keep as many copies on other members as before, or they would be
    // transferred again each night. Those copies move on to the current state, so that purged content is released.
    const formerCopies = Math.min(lastPin?.copies ?? 0, copies - 1, this.#freeMemberCount())
    return Math.max(lackingCopies, formerCopies)
  }

  /** Pins a state in addition to the `remaining` ones. */
  async #pin(cid: CID, { remaining, machines, copies, signal }: NewPin): Promise<void> {
    const { records, pins } = this.#deps
    const { id, name } = this.#folder.options

    // Record the pin before making it, so that the machine that continues after a crash can remove it.
    await records.setPinned(id, [...new Set([...remaining, cid.toString()])], { signal })

    // Exclude the machines that have the folder open: they fetch all of it anyway.
    const others = [...new Set([...machines, ...this.#folder.others.map(({ peer }) => peer)])]
    const sizeBytes = await this.#measure(cid, { signal })
    await pins.pin(cid, { copies, series: { name: id, others }, label: name, sizeBytes, signal })
  }

  /**
   * An upper bound on the size of a state with all its versions, since members refuse a pin that is larger than
   * announced. Only the additions since the last state are measured, until they exceed an eighth of the size or
   * versions may have expired.
   */
  async #measure(cid: CID, options: Abortable): Promise<number> {
    const { clock, measure } = this.#deps
    const nowMs = clock.monotonicMs()
    const last = this.#measured

    if (last && nowMs - last.atMs < times.folderForgetEveryMs) {
      try {
        const dagBytes = await measure(cid, { ...options, earlier: last })
        if (dagBytes <= last.fullBytes * (1 + 1 / 8)) {
          this.#measured = { ...last, root: cid, dagBytes }
          return dagBytes
        }
      } catch {
        // The blocks of the last measured state may have been collected.
        options.signal?.throwIfAborted()
      }
    }

    const dagBytes = await measure(cid, options)
    this.#measured = { root: cid, dagBytes, fullBytes: dagBytes, atMs: nowMs }
    return dagBytes
  }

  /**
   * The machines that have all of this state or soon will, including this one. A machine that has been offline for a
   * while lacks the newer changes. It counts only if no other member could replace it, and not at all after some days.
   */
  #machinesWithCopy(cid: CID): PeerId[] {
    const { membership, pins, copies } = this.#deps
    const { self } = membership
    const counted = this.#folder.others.filter(({ peer, isWhole }) => isWhole && pins.awayMs(peer) < times.folderAwayMs)
    const isLate = ({ peer, root }: Head) => pins.awayMs(peer) >= folderLimits.lateMs && !root.equals(cid)
    const { late = [], prompt = [] } = Object.groupBy(counted, (head) => (isLate(head) ? 'late' : 'prompt'))

    const countWithoutLate = 1 + prompt.length
    const lackingCopies = copies() - countWithoutLate
    const irreplaceableCount = Math.max(0, lackingCopies - this.#freeMemberCount())
    const others = [...prompt, ...late.slice(0, irreplaceableCount)]
    return [self, ...others.map(({ peer }) => peer)]
  }

  /** How many members could keep a copy and do not have the folder open. */
  #freeMemberCount(): number {
    const { membership } = this.#deps
    const isOpen = new Set([membership.self, ...this.#folder.others.map(({ peer }) => peer)])
    return membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !isOpen.has(peer)).length
  }

  /**
   * Notes whether all machines with the folder open are online, and returns true once they have been for some days.
   * Until then, members keep as many copies as they did while one was asleep.
   */
  #trackReliability(): boolean {
    const { pins, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const isAway = ({ peer }: Head) => pins.awayMs(peer) > 0 && pins.awayMs(peer) < times.folderAwayMs
    if (this.#folder.others.some(isAway)) this.#togetherSinceMs = undefined
    else this.#togetherSinceMs ??= nowMs
    return this.#togetherSinceMs !== undefined && nowMs - this.#togetherSinceMs >= times.folderAwayMs
  }

  #hasLowestId(machines: readonly PeerId[]): boolean {
    const { membership, pins } = this.#deps
    const here = machines.filter((peer) => peer === membership.self || pins.awayMs(peer) === 0)
    return here.toSorted()[0] === membership.self
  }
}
