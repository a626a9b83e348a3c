// Keeps the signed records of IPNS names in one DHT: this peer's own name and those that it keeps for others in the DHT
// of its network (ipns.ts), and the names of IPNS keys in that of the open network (src/peer/public/ipns). DHT servers
// drop a value after 48 hours, and some let an older record replace a newer one, so each record is sent much more
// often. That includes this peer, which may be the only server. It needs no secret key, and sends only what it is given.
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { eachOf } from '../../base/parallel.ts'
import { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { ipnsKeyOf } from '../../core/ipns-name.ts'
import { compareIpnsRecords, type IpnsRecord } from '../../core/ipns-record.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import { routingLimits, routingTimes } from './limits.ts'

export type NameDht = Pick<Dht, 'size' | 'putValue' | 'getValues' | 'refuseValues' | 'watch'>

/** Supplies a name's record for each put. */
export interface Renewal {
  /** The time between two puts. */
  everyMs: number
  /** Set for another person's name; see `Dht.putValue`. */
  sparesNewer?: boolean
  /** Undefined if there is nothing to send this time. */
  renew(options: Abortable): Promise<IpnsRecord | undefined>
  /** Called when a DHT server has accepted the record. */
  onAccepted?(record: IpnsRecord): Promise<void>
}

/** A name has either a fixed record or a renewal. */
interface Source {
  record?: IpnsRecord
  renewal?: Renewal
}

interface Shown {
  source: Source
  /** When the source was last sent, and is sent next, on the wall clock. Undefined if it is due at once. */
  schedule: { sentAtMs: number; dueMs: number; hadServers: boolean } | undefined
  /** The DHT servers that accepted it last time. */
  servers: number
  /** Puts happen one at a time, so that no older record follows a newer one. */
  turns: Turns
}

/** If fewer servers have accepted a record, all of them may lose it in a restart. */
const widespreadServers = (3 / 4) * limits.dhtReplicas

export class NameAnnouncer extends WakeableWorker {
  readonly name: string
  readonly #clock: Clock
  readonly #shown = new Map<PeerId, Shown>()
  #dht: NameDht | undefined
  #haveServersChanged = false

  constructor(workerName: string, clock: Clock) {
    super()
    this.name = workerName
    this.#clock = clock
  }

  get dht(): NameDht | undefined {
    return this.#dht
  }

  use(dht: NameDht | undefined): void {
    this.#dht = dht
    for (const shown of this.#shown.values()) shown.schedule = undefined
    this.wake()
  }

  /** Has the worker send the records again that are not widespread. */
  noteServersChanged(): void {
    if (this.#shown.size === 0) return

    this.#haveServersChanged = true
    this.wake()
  }

  isWidespread(name: PeerId): boolean {
    return (this.#shown.get(name)?.servers ?? 0) >= widespreadServers
  }

  /** The record that `show` was given. Undefined if there is none, or it has expired. */
  recordOf(name: PeerId): IpnsRecord | undefined {
    const record = this.#shown.get(name)?.source.record
    return record && record.validUntilNs / 1_000_000n > this.#clock.nowMs() ? record : undefined
  }

  /** Ignores a record that is not newer than the one shown. */
  show(name: PeerId, record: IpnsRecord): void {
    const shownRecord = this.#shown.get(name)?.source.record
    if (!shownRecord || compareIpnsRecords(record, shownRecord) < 0) this.#setSource(name, { record })
  }

  /** Makes the name due at once. */
  showRenewed(name: PeerId, renewal: Renewal): void {
    this.#setSource(name, { renewal })
  }

  hide(name: PeerId): void {
    this.#shown.delete(name)
  }

  hideAll(): void {
    this.#shown.clear()
  }

  /** Sends a name's record if that is due. Returns the number of servers that have accepted it. */
  async put(name: PeerId, { signal }: Abortable): Promise<number> {
    const shown = this.#shown.get(name)
    if (!shown) return 0

    return await shown.turns.run(async () => {
      if (!this.#dht || !this.#canSend(name)) return 0
      if (this.#waitMs(shown) === 0) await this.#send(this.#dht, name, shown, { signal })
      return shown.servers
    })
  }

  status(): string {
    const accepted = [...this.#shown.values()].filter(({ servers }) => servers > 0)
    return `${counted(this.#shown.size, 'name')}, ${accepted.length} accepted by the DHT`
  }

  restMs(): number {
    return routingTimes.ipnsRestMs
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    if (!this.#dht || this.#shown.size === 0) return { next: 'later', delayMs: Number.POSITIVE_INFINITY }

    if (this.#haveServersChanged) {
      this.#haveServersChanged = false
      for (const [name, shown] of this.#shown) if (!this.isWidespread(name)) shown.schedule = undefined
    }

    await eachOf([...this.#shown.keys()], routingLimits.ipnsPutsMax, async (name) => {
      await this.put(name, { signal })
    })

    // Never pause for long: the wall clock may jump, and timers stand still while a machine sleeps.
    const waitsMs = [...this.#shown].filter(([name]) => this.#canSend(name)).map(([, shown]) => this.#waitMs(shown))
    const pollMs = this.#dht?.size() === 0 ? routingTimes.serversPollMs : routingTimes.announcePollMs
    return { next: 'later', delayMs: waitsMs.reduce((least, waitMs) => Math.min(least, waitMs), pollMs) }
  }

  #setSource(name: PeerId, source: Source): void {
    const shown = this.#shown.get(name)
    if (shown) Object.assign(shown, { source, schedule: undefined })
    else this.#shown.set(name, { source, schedule: undefined, servers: 0, turns: new Turns() })
    this.wake()
  }

  #canSend(name: PeerId): boolean {
    return this.#shown.get(name)?.source.renewal !== undefined || this.recordOf(name) !== undefined
  }

  async #send(dht: NameDht, name: PeerId, shown: Shown, options: Abortable): Promise<void> {
    const { source } = shown
    const { renewal } = source
    const record = renewal ? await renewal.renew(options) : source.record

    const putOptions = { ...options, sparesNewer: renewal?.sparesNewer }
    shown.servers = record ? await dht.putValue(ipnsKeyOf(name), record.bytes, putOptions) : 0
    if (record && shown.servers > 0) await renewal?.onAccepted?.(record)

    // The name stays due if it has changed meanwhile.
    if (shown.source !== source) return

    const hadServers = shown.servers > 0 || dht.size() > 0
    const wasRefused = record !== undefined && hadServers && shown.servers === 0
    const pauseMs = wasRefused ? routingTimes.announceRetryFirstMs : (renewal?.everyMs ?? routingTimes.ipnsEveryMs)
    const sentAtMs = this.#clock.nowMs()
    shown.schedule = { sentAtMs, dueMs: sentAtMs + pauseMs, hadServers }
  }

  /** The time until the next put; 0 if the first server has appeared, or the wall clock was set back before the last. */
  #waitMs({ schedule }: Shown): number {
    const nowMs = this.#clock.nowMs()
    if (!schedule || nowMs < schedule.sentAtMs) return 0
    if (!schedule.hadServers && this.#dht?.size()) return 0

    return Math.max(0, schedule.dueMs - nowMs)
  }
}
