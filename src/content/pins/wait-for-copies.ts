// Waits until enough members hold a pin, by polling its status. It reports progress and stalls, and fails if too few
// members are able to hold the pin. copy-wait.ts keeps the times on which those decisions depend.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../api/pins.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { CopyWait } from './copy-wait.ts'
import { PinsError } from './errors.ts'
import { pinTimes } from './limits.ts'
import type { ReportedHolder } from './messages.ts'
import type { Parts } from './parts.ts'
import { type Pin, pinKey, pinOf } from './pin.ts'
import { type Inspected, inspectPin } from './pin-inspection.ts'
import type { PinRecord } from './ports.ts'
import type { WaitOptions } from './types.ts'
import { isUndecided } from './verdict.ts'

export async function waitForCopies(
  parts: Parts,
  cid: CID,
  count: number,
  { signal, onProgress, onStalled }: WaitOptions,
): Promise<PinInfo> {
  const { clock, records } = parts
  const wait = new CopyWait(clock)

  // The record changes when the copies are confirmed. Polling is still needed for progress, for groups, and in case a
  // notification is lost.
  const onRecord = (record: PinRecord): void => {
    const provenCount = pinOf(record)?.proven?.length ?? 0
    if (provenCount >= count) wait.wake()
  }
  using _watching = { [Symbol.dispose]: records.watchBriefly(pinKey(cid), onRecord) }

  for (;;) {
    const inspected = await inspectPin(parts, cid, { signal })
    if (!inspected) throw new PinsError('NOT_KEPT', `${cid} is not pinned any more`)

    const { info } = inspected
    const stalledMs = wait.stalledMs()

    // Give up if too few members can hold the pin. After a long stall, those that fail to fetch it count as unable.
    const unableStates = stalledMs >= pinTimes.waitFailingMs ? ['full', 'failing'] : ['full']
    const possible = countPossibleHolders(parts, inspected, unableStates)
    if (possible >= count) wait.notePossible()
    else if (wait.isHopeless()) throw tooFewMembers(info, { count, possible })

    if (info.held >= count) return info

    const doneBytes = copiedBytes(inspected, count)
    const hasAdvanced = wait.noteBytes(doneBytes)
    const isStalled = !hasAdvanced && info.held === 0
    const isStallReportDue = isStalled && wait.noteStall(stalledMs)
    if (isStallReportDue) await onStalled?.(info)
    onProgress?.(copyingProgress(inspected, { doneBytes, count }))

    const pollMs = info.bytesPerSecond > 0 ? times.pinWaitMs : times.pinWaitMs / 2
    await wait.pause(pollMs, signal)
  }
}

/** How many members could hold the pin: those that are large enough, not excluded, and not in `unableStates`. */
function countPossibleHolders(parts: Parts, { pin, info, states }: Inspected, unableStates: readonly string[]): number {
  const { coordinator } = parts
  const countFor = (pinOrGroup: Pin, holders: readonly Omit<ReportedHolder, 'doneBytes'>[]): number => {
    const unable = holders.filter((holder) => unableStates.includes(holder.state) && !isUndecided(holder))
    return coordinator.possibleFor(pinOrGroup, new Set(unable.map(({ peer }) => peer)))
  }

  if (!states) {
    const holders = info.places.map(({ peerId, state, why }) => ({ peer: peerId, state, why }))
    return countFor(pin, holders)
  }

  // A pin with groups is limited by the group that the fewest members can hold. A group whose record is unknown
  // permits any valid number of copies.
  let fewest: number = limits.membersMax
  for (const { pin: group, report } of states) {
    const possible = group ? countFor(group, report?.holders ?? []) : limits.copiesMax
    fewest = Math.min(fewest, possible)
  }
  return fewest
}

/** The bytes that have arrived toward `count` copies. All members count for a pin whose groups are spread. */
function copiedBytes({ pin, info }: Inspected, count: number): number {
  const largestFirst = info.places.map(({ bytes }) => bytes).sort((a, b) => b - a)
  const counted = pin.set ? largestFirst : largestFirst.slice(0, count)
  return counted.reduce((sum, bytes) => sum + bytes, 0)
}

function copyingProgress({ pin, info }: Inspected, { doneBytes, count }: { doneBytes: number; count: number }) {
  const total = pin.sizeBytes * count
  const reason = info.why ? `; ${info.why}` : ''
  const note = `${info.held} of ${count} copies${reason}`

  return { phase: 'copying', done: Math.min(doneBytes, total), total, unit: 'bytes', note } as const
}

function tooFewMembers({ cid, why }: PinInfo, { count, possible }: { count: number; possible: number }): PinsError {
  const members = possible === 1 ? '1 member' : `${possible} members`
  const copies = count === 1 ? '1 copy' : `${count} copies`
  const reason = why === undefined ? '' : ` (${why})`

  return new PinsError(
    'COPIES_UNAVAILABLE',
    `${cid} needs ${copies}, but only ${members} can hold it${reason}; it is pinned, and gets as many copies as possible`,
    { retryable: true },
  )
}
