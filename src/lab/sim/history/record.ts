// The checker's own record of every version that a machine has reported, in real time. It says which of them the folder owes:
// all, except those that a rollback took from their last machine, that thinning may drop, or whose retention period has passed.
import type { CID } from 'multiformats/cid'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { hasSeen, keyOfDot, machineOf } from '../../../folders/map/entries.ts'
import { parseTag } from '../../../folders/map/tags.ts'
import type { Dot, Vector } from '../../../folders/map/types.ts'

const hourMs = 3_600_000

export interface Shared {
  readonly path: string
  readonly cid: CID
  readonly text: string
  readonly dot: Dot
  /** The version that was on its writer's disk before. */
  readonly replaced: Shared | undefined
  /** The writer's clock after the write. */
  readonly atMs: number
  /** The real times of the first and the last change that may have ended it. */
  endedMs?: { first: number; last: number }
  /** The earliest reading of such a machine's clock. */
  untilMs: number
  /** The latest date of its start or end. */
  datedMs: number
  wasRolledBack: boolean
}

export interface Moment {
  realMs: number
  clockMs: number
}

export class VersionRecord {
  readonly all: Shared[] = []
  /** By path, how many changes have begun, and how many versions restores may have made. */
  readonly changes = new Map<string, number>()
  readonly #restored = new Map<string, number>()
  readonly #keepMs: number

  constructor(keepMs: number) {
    this.#keepMs = keepMs
  }

  /** A machine changes a path, and so may end the versions that are current in its state. */
  changing(path: string, isCurrent: (one: Shared) => boolean, { realMs, clockMs }: Moment): void {
    this.changes.set(path, (this.changes.get(path) ?? 0) + 1)
    for (const one of this.all) {
      if (one.path !== path || !isCurrent(one)) continue
      one.endedMs = { first: one.endedMs?.first ?? realMs, last: realMs }
      one.untilMs = Math.min(one.untilMs, clockMs)
      one.datedMs = Math.max(one.datedMs, clockMs)
    }
  }

  /** `before`: what the state had seen before the write. The tag may also name the same content of another machine. */
  written(
    what: Pick<Shared, 'path' | 'cid' | 'text' | 'atMs' | 'replaced'>,
    machine: string,
    tag: string,
    before: Vector,
  ): void {
    const dots = Array.from(parseTag(tag).dots, (key): Dot => {
      const at = key.lastIndexOf('.')
      return { writer: key.slice(0, at), count: Number(key.slice(at + 1)) }
    })
    const added = dots.filter((dot) => machineOf(dot) === machine && !hasSeen(before, dot))
    const open = { untilMs: Number.POSITIVE_INFINITY, datedMs: what.atMs, wasRolledBack: false }
    if (added[0]) this.all.push({ ...what, dot: added[0], ...open })
  }

  /** The versions that a disk's tag names. */
  tagged(tag: string | undefined): Shared[] {
    const dots = tag === undefined ? undefined : parseTag(tag).dots
    return this.all.filter(({ dot }) => dots?.has(keyOfDot(dot)))
  }

  restored(path: string, entries: number): void {
    this.#restored.set(path, (this.#restored.get(path) ?? 0) + entries)
  }

  /** `remains`: some machine still has the write and its content. */
  rolledBack(remains: (one: Shared) => boolean): void {
    for (const one of this.all) one.wasRolledBack ||= !remains(one)
  }

  hasExpired({ endedMs }: Shared, realMs: number): boolean {
    return endedMs !== undefined && realMs - endedMs.first >= this.#keepMs
  }

  /** A file keeps its last versions, and those that were current at a full hour. On the losing side of a conflict, dates decide. */
  mayBeThinned(one: Shared): boolean {
    const { path, endedMs, atMs, untilMs } = one
    if (!endedMs || Math.ceil(atMs / hourMs) * hourMs < untilMs) return false
    let last = this.all.findLast((other) => other.path === path)
    while (last && last !== one) last = last.replaced
    const isLater = (other: Shared): boolean =>
      other.endedMs !== undefined && (other.endedMs.last >= endedMs.first || (!last && other.datedMs >= untilMs))
    const later = this.all.filter((other) => other !== one && other.path === path && isLater(other))
    return later.length + (this.#restored.get(path) ?? 0) >= limits.folderVersionsLast
  }

  /** A clock that was slightly behind gave a later write of the path an earlier time, so both were current at this one's time. */
  isAmbiguous(one: Shared): boolean {
    const isJustBefore = ({ atMs }: Shared): boolean => atMs <= one.atMs && atMs >= one.atMs - times.folderClockSlackMs
    return this.all.slice(this.all.indexOf(one) + 1).some((later) => later.path === one.path && isJustBefore(later))
  }

  isOwed(one: Shared, realMs: number): boolean {
    return !one.wasRolledBack && !this.hasExpired(one, realMs) && !this.mayBeThinned(one)
  }
}
