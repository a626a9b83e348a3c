// Keeping a folder's content safe: each machine that has it open fetches what it lacks of all versions, and while fewer machines than
// there shall be copies have all of it, the first of them has members keep the rest of the copies. They hold one state after
// another, of which only what is new moves.

import { CID } from 'multiformats/cid'
import type { PinInfo } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import type { PeerId } from '../core/peer.ts'
import type { Membership } from '../core/ports.ts'
import { times } from '../core/times.ts'
import type { MeasuredDag } from '../files/read/dag.ts'
import type { Pins } from '../pins/types.ts'
import type { FolderRecords, Head } from './records.ts'
import type { Retention } from './retention.ts'
import type { SharedState } from './state.ts'
import type { FolderDisk, FolderMode } from './types.ts'

/** A folder that is open here. */
interface KeptFolder {
  readonly state: SharedState
  readonly disk?: Pick<FolderDisk, 'isFetching'>
  readonly options: { name: string; id: string; mode: FolderMode; keepMs: number }
  /** What the other machines that have it open said last. */
  readonly others: readonly Head[]
}

interface VersionedFolder extends KeptFolder {
  readonly retention: Pick<Retention, 'enforcedMs'>
  refresh(signal: AbortSignal): Promise<void>
}

export interface KeepingDeps {
  membership: Membership
  records: FolderRecords
  pins: Pick<Pins, 'pin' | 'unpin' | 'status' | 'awayMs'>
  /** Bytes of all blocks; with an `earlier` state, perhaps some more. */
  measure: (cid: CID, options?: Abortable & { earlier?: MeasuredDag }) => Promise<number>
  /** Copies that there shall be now. */
  copies: () => number
  clock: Clock
}

/** Fetches what this machine lacks, and forgets versions that are too old. */
export class Completing implements Worker {
  readonly name: string
  readonly #folder: VersionedFolder
  readonly #clock: Clock
  #failure: string | undefined
  #waitingSinceMs: number | undefined
  #wake = () => {}

  constructor(folder: VersionedFolder, { clock }: Pick<KeepingDeps, 'clock'>) {
    this.name = `versions of folder ${folder.options.name}`
    this.#folder = folder
    this.#clock = clock
    folder.state.onChange(() => this.#wake())
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return this.#failure ?? (this.#folder.state.isWhole ? 'all versions are here' : 'fetching versions')
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { state } = this.#folder
    if (this.#waitsForDisk()) return { next: 'later', delayMs: times.folderDiskLookMs }
    // Deletion spreads to all machines, and the period may have been extended while this one was away.
    if (this.#expiredBeforeMs() !== undefined) {
      await this.#folder.refresh(signal)
      const beforeMs = this.#expiredBeforeMs()
      if (beforeMs !== undefined) await state.forget(beforeMs, { signal })
    }
    try {
      await state.complete({ signal })
      this.#failure = undefined
    } catch (error) {
      signal.throwIfAborted()
      this.#failure = `not all versions are here: ${sentenceOf(error)}`
    }
    return { next: 'later', delayMs: state.isWhole ? times.folderHeadsEveryMs : times.folderAgainMs }
  }

  /** Undefined if no versions are due for deletion. */
  #expiredBeforeMs(): number | undefined {
    const { state, others, retention } = this.#folder
    const nowMs = this.#clock.nowMs()
    const beforeMs = forgettable(nowMs, retention.enforcedMs(nowMs), others)
    return beforeMs !== undefined && state.state.top && beforeMs > state.state.forgottenMs ? beforeMs : undefined
  }

  /** The files that people wait for go first, and are most of what is missing: what is fetched here the disk would have to read back. */
  #waitsForDisk(): boolean {
    const { state, disk } = this.#folder
    const nowMs = this.#clock.monotonicMs()
    this.#waitingSinceMs ??= nowMs
    if (!state.isWhole && disk?.isFetching && nowMs - this.#waitingSinceMs < times.folderDiskFirstMs) return true
    this.#waitingSinceMs = undefined
    return false
  }
}

/**
 * Versions that ended before this may be forgotten: whole days, so that it is done once a day. Undefined while another machine's
 * clock says that it is much earlier: one that is years ahead must not take anything away. Pure.
 */
export function forgettable(nowMs: number, keepMs: number, others: readonly { atMs: number }[]): number | undefined {
  const isAlone = others.length === 0
  if (!isAlone && !others.some(({ atMs }) => atMs >= nowMs - times.folderForgetEveryMs)) return undefined
  const beforeMs = Math.floor((nowMs - keepMs) / times.folderForgetEveryMs) * times.folderForgetEveryMs
  return beforeMs > 0 ? beforeMs : undefined
}

/** The last state that was measured, and what all of one took when it was last looked at. */
interface Measured extends MeasuredDag {
  wholeBytes: number
  atMs: number
}

/** States that members keep at a time, while they fetch the last ones. */
const pinnedMost = 16

/** Has members that do not have the folder open keep copies. */
export class Copying implements Worker {
  readonly name: string
  readonly #deps: KeepingDeps
  readonly #folder: KeptFolder
  /** Monotonic time since when all machines that have the folder open have been here. */
  #togetherSinceMs: number | undefined
  #doing = 'about to look how many copies there are'
  #measured: Measured | undefined

  constructor(folder: KeptFolder, deps: KeepingDeps) {
    this.name = `copies of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
  }

  status(): string {
    return this.#doing
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { records, pins, copies } = this.#deps
    const { state, options } = this.#folder
    const later: StepResult = { next: 'later', delayMs: times.folderCopiesEveryMs }
    const { cid } = state
    const areReliable = this.#areReliable()
    // A folder that was shared a moment ago gets its copies soon.
    if (!cid || !state.isWhole) return { next: 'later', delayMs: times.folderAgainMs }
    const machines = this.#machines(cid)
    if (!this.#isFirst(machines)) return later
    const pinned = await records.pinned(options.id, { signal })
    const recent = pinned.slice(-pinnedMost)
    const kept = await Promise.all(recent.map((root) => pins.status(CID.parse(root), { signal })))
    // It would have to move again each night. It follows the folder meanwhile: nobody goes on keeping what has been purged.
    const before = areReliable ? 0 : Math.min(kept.at(-1)?.copies ?? 0, copies() - 1, this.#free())
    const missing = Math.max(0, copies() - machines.length, before)
    this.#doing = `${machines.length} machines have it open${missing > 0 ? `, and members keep ${missing} more copies` : ''}`
    const now = cid.toString()
    const isMissing = missing > (kept[recent.indexOf(now)]?.copies ?? 0)
    const isHeld = (pin: PinInfo | undefined) => pin?.state === 'held' || (pin?.state === 'waiting' && pin.held > 0)
    // One that members have takes the place of all before it: a folder may change all the time, and the present state never be held.
    const held = recent[kept.findLastIndex(isHeld)]
    const old = missing === 0 ? [...pinned] : pinned.slice(0, held === undefined ? 0 : pinned.indexOf(held))
    if (isMissing && pinned.length - old.length >= pinnedMost) old.push(pinned.at(-1)!)
    const left = pinned.filter((root) => !old.includes(root))
    for (const root of old) await pins.unpin(CID.parse(root), { isFinal: true, signal })
    if (old.length > 0) await records.setPinned(options.id, left, { signal })
    if (!isMissing) return later
    // First written down: whoever goes on after a crash ends what is not needed.
    await records.setPinned(options.id, [...new Set([...left, now])], { signal })
    // Who has it open and not all of it yet is fetching it anyway.
    const others = [...new Set([...machines, ...this.#folder.others.map(({ peer }) => peer)])]
    const series = { name: options.id, others }
    const sizeBytes = await this.#measure(cid, { signal })
    await pins.pin(cid, { copies: missing, series, label: options.name, sizeBytes, signal })
    return later
  }

  /**
   * Never less than a state takes with all its versions: members refuse what is larger than they were told. Of a later state only what
   * is new is looked at, until that has added up, or versions may have been forgotten.
   */
  async #measure(cid: CID, options: Abortable): Promise<number> {
    const { clock, measure } = this.#deps
    const nowMs = clock.monotonicMs()
    const last = this.#measured
    if (last && nowMs - last.atMs < times.folderForgetEveryMs)
      try {
        const dagBytes = await measure(cid, { ...options, earlier: last })
        if (dagBytes <= last.wholeBytes * 1.125) {
          this.#measured = { ...last, root: cid, dagBytes }
          return dagBytes
        }
      } catch {
        // What the last state was made of may be gone.
        options.signal?.throwIfAborted()
      }
    const dagBytes = await measure(cid, options)
    this.#measured = { root: cid, dagBytes, wholeBytes: dagBytes, atMs: nowMs }
    return dagBytes
  }

  /**
   * Those that have all of this state or will in a moment, this one included. Who has been away for some time has nothing of what
   * is newer; as many of them count all the same as nobody could take the place of, and after some days none does.
   */
  #machines(cid: CID): PeerId[] {
    const { membership, pins, copies } = this.#deps
    const { self } = membership
    const counted = this.#folder.others.filter(({ peer, isWhole }) => isWhole && pins.awayMs(peer) < times.folderAwayMs)
    const isLate = ({ peer, root }: Head) => pins.awayMs(peer) >= times.folderLateMs && !root.equals(cid)
    const { late = [], prompt = [] } = Object.groupBy(counted, (head) => (isLate(head) ? 'late' : 'prompt'))
    const irreplaceable = Math.max(0, copies() - (1 + prompt.length) - this.#free())
    return [self, ...[...prompt, ...late.slice(0, irreplaceable)].map(({ peer }) => peer)]
  }

  /** How many members could keep a copy and do not have the folder open. */
  #free(): number {
    const { membership } = this.#deps
    const isOpen = new Set([membership.self, ...this.#folder.others.map(({ peer }) => peer)])
    return membership.view().members.filter(({ peer, capacity }) => capacity > 0 && !isOpen.has(peer)).length
  }

  /** True once nobody who has it open was away for some days. Before, members keep as many copies as they did while one slept. */
  #areReliable(): boolean {
    const { pins, clock } = this.#deps
    const nowMs = clock.monotonicMs()
    const isAway = ({ peer }: Head) => pins.awayMs(peer) > 0 && pins.awayMs(peer) < times.folderAwayMs
    if (this.#folder.others.some(isAway)) this.#togetherSinceMs = undefined
    else this.#togetherSinceMs ??= nowMs
    return this.#togetherSinceMs !== undefined && nowMs - this.#togetherSinceMs >= times.folderAwayMs
  }

  #isFirst(machines: readonly PeerId[]): boolean {
    const { membership, pins } = this.#deps
    const here = machines.filter((peer) => peer === membership.self || pins.awayMs(peer) === 0)
    return here.toSorted()[0] === membership.self
  }
}
