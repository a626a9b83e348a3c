// The log of released copies and of changed holders, which `activity --verbose` shows. An entry is written in the
// transaction of the change that it describes. Entries contain IDs but no names, so they reveal no more to a storage
// machine than the records do.
//
// A *holder* is a member that keeps a copy. *Provers* are the members that had proven their own copies when this one
// was released. *Custody* and *locks* keep content for a time after its removal (roots.ts).
import type { CID } from 'multiformats/cid'
import type { Clock } from '../base/clock.ts'
import { logged } from '../base/failures.ts'
import type { Log } from '../base/log.ts'
import { limits } from './limits.ts'
import type { PeerId } from './peer.ts'
import type { PreparedRows, TableOperation, TransactionalTable } from './ports.ts'
import type { Reason } from './roots.ts'
import { count, list, maybe, message, row, text } from './shapes.ts'

/** `written`: content that was kept here only until its holders had it. */
export type CopyKind = 'copy' | 'state' | 'custody' | 'lock' | 'written'
/** Releases of replaced revisions and of caches are not logged, since those are not copies. */
export type ReleaseReason = Exclude<Reason['kind'], 'superseded' | 'cache'> | 'excluded'
/**
 * `new`: the content has no proven copy yet. `open`: the holder keeps the content anyway. `server`: it is the always-on
 * machine through which others exchange a folder's changes. `needed`: any other case.
 */
export type AdditionReason = 'new' | 'open' | 'server' | 'needed'
export type RemovalReason = 'left' | 'gone' | 'full' | 'excluded' | 'unfit' | 'displaced' | 'ended' | 'grouped'

type HolderChange =
  | { event: 'added'; holder: PeerId; reason: AdditionReason }
  | { event: 'removed'; holder: PeerId; reason: RemovalReason }

/** This machine gave up a copy. `event` says what kind of copy it was. */
type Release = { event: CopyKind; holder?: undefined; reason: ReleaseReason }

export type CopyEvent = (HolderChange | Release) & {
  /** The ID of a folder or of a large pin's set, or the CID of a pin. */
  subject: string
  provers: readonly PeerId[]
}

export type CopyLogEntry = CopyEvent & { sequence: number; atMs: number }

/** Separate ring buffers, so that the routine entries of every save do not overwrite a rare release. */
const rings = ['releases', 'holders', 'routine'] as const
type Ring = (typeof rings)[number]

export const entriesPerRing = 4_096

const peer = text<PeerId>('peer', limits.tableKeyBytesMax)
const entryFormat = message(
  row('entry', {
    sequence: count('sequence'),
    atMs: count('time'),
    event: text('event', 40),
    reason: text('reason', 40),
    subject: text('subject', Number.POSITIVE_INFINITY),
    provers: list('provers', peer, Number.POSITIVE_INFINITY),
    holder: maybe(peer),
  }),
  { refuse: (what) => new Error(`the log of copies has ${what}`) },
)

/** A *root* is a named reference that keeps blocks in the store. Each pattern captures the SUBJECT in a root's name. */
const rootNames: readonly [CopyKind, RegExp][] = [
  // `group/SUBJECT/…` or `pin/SUBJECT`
  ['copy', /^(?:group|pin)\/([^/]+)/],
  // `folder/SUBJECT`
  ['state', /^folder\/([^/]+)/],
  // `custody/group/SUBJECT/… CID` or `custody/pin/SUBJECT CID`, and likewise for locks
  ['custody', /^custody\/\w+\/([^/ ]+)/],
  ['lock', /^lock\/\w+\/([^/ ]+)/],
  // `manifest/group/SUBJECT/…` or `folder-written/SUBJECT/…`
  ['written', /^(?:manifest\/group|folder-written)\/([^/]+)/],
  // `staged/TIME/SIZE/CID/SUBJECT`
  ['written', /^staged\/\d+\/\d+\/\w+\/([^/]+)/],
]

/** The log event for the release of a root; undefined if the release gives up no copy. Pure. */
export function releaseOf(name: string | CID, reason: Reason): CopyEvent | undefined {
  if (reason.kind === 'superseded' || reason.kind === 'cache') return undefined

  // The roots of encrypted content have the same names below `vault/`. A pin has a CID instead of a name.
  const path = typeof name === 'string' ? name.replace(/^vault\//, '') : `pin/${name}`
  const provers = 'provers' in reason ? (reason.provers ?? []) : []
  const isExcluded = reason.kind === 'proven' && reason.isExcluded

  for (const [event, pattern] of rootNames) {
    const [, subject] = pattern.exec(path) ?? []
    if (subject) return { event, subject, reason: isExcluded ? 'excluded' : reason.kind, provers }
  }

  return undefined
}

function ringOf({ event, reason, holder }: CopyEvent): Ring {
  const isHandOver = event === 'written' && (reason === 'proven' || reason === 'grouped')
  if (reason === 'new' || isHandOver) return 'routine'

  return holder ? 'holders' : 'releases'
}

export class CopyLog {
  readonly #table: TransactionalTable
  readonly #clock: Clock
  readonly #log: Log
  readonly #lastSequence = new Map<Ring, number>()

  constructor(table: TransactionalTable, clock: Clock, log: Log) {
    this.#log = log
    this.#table = table
    this.#clock = clock
  }

  /** Returns the rows that log these events, for the transaction that makes the change. */
  prepare(events: readonly CopyEvent[]): PreparedRows {
    return this.#table.prepare(events.map((event) => this.#rowOf(event)))
  }

  /**
   * Runs and logs a change that another component commits. The entries are written with the store's next transaction,
   * and deleted if the change fails.
   */
  async around<T>(events: readonly CopyEvent[], change: () => Promise<T>): Promise<T> {
    const rows = events.map((event) => this.#rowOf(event))
    this.#defer(rows)

    try {
      return await change()
    } catch (error) {
      this.#defer(rows.map(({ put }) => ({ delete: put })))
      throw error
    }
  }

  /** Newest first. */
  entries(): CopyLogEntry[] {
    const all = rings.flatMap((ring) => this.#read(ring))
    return all.sort((a, b) => b.atMs - a.atMs || b.sequence - a.sequence)
  }

  /** Queues rows for the next commit. Never throws, since a failure to log must not stop a repair. */
  #defer(rows: TableOperation[]): void {
    if (rows.length > 0) this.#table.write(rows, { isDeferred: true }).catch(logged(this.#log, 'write the copy log'))
  }

  #rowOf(event: CopyEvent): { put: string; value: Uint8Array } {
    const ring = ringOf(event)
    // The first use of a ring continues after its highest stored sequence number, or starts at 0.
    const lastSequence =
      this.#lastSequence.get(ring) ?? Math.max(-1, ...this.#read(ring).map(({ sequence }) => sequence))
    const sequence = lastSequence + 1
    const atMs = Math.max(0, Math.round(this.#clock.nowMs()))
    this.#lastSequence.set(ring, sequence)

    return {
      put: `${ring}/${String(sequence % entriesPerRing).padStart(4, '0')}`,
      value: entryFormat.encode({ ...event, holder: event.holder, sequence, atMs }),
    }
  }

  /** Reads the entries of a ring buffer. A damaged entry is skipped, since it must not prevent a release. */
  #read(ring: Ring): CopyLogEntry[] {
    const found: CopyLogEntry[] = []
    // '0' is the character after '/'.
    for (const [, value] of this.#table.range({ from: `${ring}/`, to: `${ring}0` })) {
      try {
        found.push(entryFormat.decode(value) as CopyLogEntry)
      } catch {
        // Skip it.
      }
    }
    return found
  }
}
