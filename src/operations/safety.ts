// Whether all is safe, in one sentence for people: it speaks of their folders where they have any, and of what is kept where they have
// none. `potluck status` and the page say the same.

import type { CheckResult } from '../api/peer.ts'
import type { PinInfo } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import type { PeerId } from '../core/peer.ts'
import { times } from '../core/times.ts'
import type { OpenFolder } from '../folders/open-folder.ts'
import type { Head } from '../folders/records.ts'
import type { DiskStatus } from '../folders/types.ts'
import { heldAnyway, onAllOf } from '../pins/driver-report.ts'
import type { Pins, PinsSummary, Shortage } from '../pins/types.ts'

export interface SafetyFacts {
  /** Only of a member. */
  replicas: PinsSummary | undefined
  /** Of the whole cluster. */
  waiting: Shortage | undefined
  /** Those that are open here. */
  folders: readonly FolderCopies[]
  /** Machines that can keep copies, this one included. */
  machines: number
}

export interface FolderCopies {
  name: string
  /** Machines that have all that is in it now; one that sleeps has what it had. */
  copies: number
  /** `awaited`: what is new is here alone, until a machine is back that has the folder open. `alone`: nobody is expected to have it. */
  is: 'safe' | 'copying' | 'awaited' | 'alone'
  /** What does not get from this disk into the folder has no copies at all. */
  disk?: Pick<DiskStatus, 'state' | 'failure' | 'problems' | 'pending' | 'localChanges'>
}

export interface Asked extends Abortable {
  self: PeerId
  /** Whoever has so many copies is not asked for more. */
  wanted: number
  /** Members that are here and can keep copies. */
  keepers: readonly PeerId[]
}

/** Of a folder that is open here. */
export async function copiesOfFolder(
  { options: { name }, state, others }: Pick<OpenFolder, 'options' | 'state' | 'others'>,
  pins: Pick<Pins, 'status' | 'awayMs'>,
  { self, wanted, keepers, signal }: Asked,
): Promise<FolderCopies> {
  const { cid } = state
  // Who is away for days may be lost.
  const expected = others.filter(({ peer }) => pins.awayMs(peer) < times.folderAwayMs)
  const hasAll = ({ isWhole, root }: Head) => isWhole && cid?.equals(root) === true
  const having = new Set([...(state.isWhole ? [self] : []), ...expected.filter(hasAll).map(({ peer }) => peer)])
  if (!cid || having.size >= wanted) return { name, copies: Math.max(having.size, wanted), is: 'safe' }
  const pin = await pins.status(cid, { signal }).catch(() => undefined)
  signal?.throwIfAborted()
  // Whoever kept a copy for the others before it opened the folder is a holder for a while longer, and still one machine.
  for (const peer of pin?.holders ?? []) having.add(peer)
  const copies = Math.max(having.size, pin ? withSleeping(pin, having) : 0)
  const late = expected.filter((head) => !hasAll(head))
  // What is new is given to whoever is here within half a minute.
  const isGiven = !pin && keepers.some((peer) => peer !== self && !others.some((head) => head.peer === peer))
  const isMoving =
    !state.isWhole || isGiven || pin?.state === 'copying' || late.some(({ peer }) => pins.awayMs(peer) === 0)
  if (copies >= wanted) return { name, copies, is: 'safe' }
  if (isMoving) return { name, copies, is: 'copying' }
  if (copies > 1) return { name, copies, is: 'safe' }
  if (late.length > 0) return { name, copies, is: 'awaited' }
  // One that was shared a moment ago has not asked for its copies yet.
  return { name, copies, is: pin ? 'alone' : 'copying' }
}

/** Copies of a pin, those on machines that sleep included. */
function withSleeping({ why = '', places }: PinInfo, having: ReadonlySet<PeerId>): number {
  // Where all that are here have it nobody sleeps.
  if (onAllOf(why) !== undefined) return 0
  const away = places.filter(({ state }) => state === 'away').map(({ peerId }) => peerId)
  return Math.min(heldAnyway(why) ?? 0, having.union(new Set(away)).size)
}

export function safetyOf(facts: SafetyFacts): CheckResult {
  const failing = facts.folders.find(({ disk }) => disk?.failure !== undefined)
  if (failing)
    return ill(
      'copies',
      `in the folder ${failing.name} ${failing.disk?.failure}`,
      'it goes on by itself once that is mended',
    )
  const check = safetyOfShared(facts)
  const exceptions = facts.folders.flatMap(({ name, disk }) => {
    if (disk?.state === 'paused') return `${name} is paused here`
    if (disk?.problems.length) return `not all in ${name} can be shared`
    if (disk?.localChanges?.length) return `local changes in ${name} have no copies`
    return disk?.pending ? `the latest changes in ${name} have no copies yet` : []
  })
  if (!check.ok || exceptions.length === 0) return check
  return {
    ...check,
    message: `${check.message}, but ${exceptions.slice(0, 3).join(', and ')}: see 'potluck folder status'`,
  }
}

function safetyOfShared(facts: SafetyFacts): CheckResult {
  const { folders, machines, waiting, replicas } = facts
  const check = copiesCheck(facts)
  const [first] = folders
  if (first === undefined) return check
  const all = folders.length === 2 ? 'both' : `all ${folders.length}`
  const which = folders.length === 1 ? `the folder ${first.name} is` : `${all} folders are`
  const alone = (what: string, mend: string): CheckResult => {
    return { check: 'copies', ok: false, message: `${what} on this machine alone, and lost if its disk fails`, mend }
  }
  if (machines < 2) return alone(which, "'potluck invite' lets another machine join, which gets a copy by itself")
  if (!check.ok) return check
  const named = (is: FolderCopies['is']) => {
    const [one, ...more] = folders.filter((folder) => folder.is === is)
    if (!one) return undefined
    return more.length > 0 ? `the folders ${one.name} and ${more.length} more are` : `the folder ${one.name} is`
  }
  const lost = named('alone')
  if (lost) return alone(lost, "start the machines that are away: 'potluck members' shows them")
  const copying = named('copying')
  if (copying) return { ...check, copying: true, message: `${copying} being copied to other machines` }
  const awaited = folders.filter((folder) => folder.is === 'awaited').map(({ name }) => name)
  if (awaited.length > 0) {
    const message = `what is new in ${awaited.slice(0, 3).join(', ')} is on this machine alone until another one is back`
    return { ...check, copying: true, message }
  }
  if (replicas && replicas.underReplicated > 0 && waiting?.pins === 0) return { ...check, copying: true }
  const least = Math.min(...folders.map(({ copies }) => copies))
  return { ...check, message: `${which} safe on ${least} ${least === 1 ? 'machine' : 'machines'}` }
}

function copiesCheck({ replicas, waiting }: SafetyFacts): CheckResult {
  if (!replicas || !waiting) return well('copies', 'this machine keeps nothing for a cluster')
  const { driven, underReplicated } = replicas
  if (waiting.pins > 0) {
    const explained = waiting.reasons.reduce((sum, { pins }) => sum + pins, 0)
    const copies = waiting.reasons.map(({ why, pins }) => ({ pins, held: heldAnyway(why) ?? 0 }))
    if (explained < waiting.pins || copies.some(({ held }) => held === 0))
      return ill('copies', waitingText(waiting), "'potluck pin ls' shows which, and 'potluck members' who is away")
    const alone = copies.reduce((sum, { pins, held }) => sum + (held === 1 ? pins : 0), 0)
    if (alone > 0)
      return ill(
        'copies',
        `${counted(alone)} on one machine alone, and lost if its disk fails`,
        "'potluck invite' lets another machine join, which gets a copy by itself",
      )
    const isAwaited = waiting.reasons.some(({ why }) => onAllOf(why) === undefined)
    return well(
      'copies',
      isAwaited
        ? 'all that is kept is on two machines or more, counting those that are away for now'
        : 'all that is kept is on every machine there is; more copies follow when more join',
    )
  }
  if (underReplicated > 0)
    return well('copies', `of the ${driven} pins that this peer looks after ${underReplicated} are being copied`)
  return well('copies', 'all that is kept has its copies')
}

const counted = (pins: number) => (pins === 1 ? '1 pin is' : `${pins} pins are`)

/** How many pins have too few copies, and why. */
export function waitingText({ pins, reasons }: Shortage): string {
  const which = pins === 1 ? '1 pin has' : `${pins} pins have`
  const why = reasons.map((reason) => (reasons.length > 1 ? `${reason.pins}: ${reason.why}` : reason.why))
  return `${which} fewer copies than wanted, and no more are made for now (${why.join(' · ')})`
}

export function well(check: string, message: string): CheckResult {
  return { check, ok: true, message }
}

export function ill(check: string, message: string, mend: string): CheckResult {
  return { check, ok: false, message, mend }
}
