// Keeps the signed records of IPNS keys in the DHT of the open network: through an open peer's own host, or a member's
// public host. It needs no secret key, and sends only what `show` was given.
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
import { routingTimes } from '../../network/routing/limits.ts'
import { ipnsLimits, ipnsTimes } from '../node/ipns/limits.ts'
import { untilWoken } from '../publishing/copy-worker.ts'

export type PublicDht = Pick<Dht, 'size' | 'putValue' | 'getValues' | 'watch'>

interface Shown {
  record: IpnsRecord
  /** When it is sent next, on the wall clock. */
  dueMs: number
  /** The DHT servers that accepted it last time. */
  servers: number
  /** Puts happen one at a time, so that no older record follows a newer one. */
  turns: Turns
}

/** A record that fewer servers have accepted is sent again whenever the servers change. */
const widespreadServers = (3 / 4) * limits.dhtReplicas

export class NameAnnouncer extends WakeableWorker {
  readonly name = 'announcing IPNS names'
  readonly #clock: Clock
  readonly #shown = new Map<PeerId, Shown>()
  #dht: PublicDht | undefined
  #haveServersChanged = false

  constructor(clock: Clock) {
    super()
    this.#clock = clock
  }

  get dht(): PublicDht | undefined {
    return this.#dht
  }

  use(dht: PublicDht | undefined): void {
    this.#dht = dht
    for (const shown of this.#shown.values()) shown.dueMs = 0
    this.wake()

    dht?.watch?.onChange(() => {
      if (this.#shown.size === 0) return
      this.#haveServersChanged = true
      this.wake()
    })
  }

  /** Undefined if the name is not shown, or its record has expired. */
  recordOf(name: PeerId): IpnsRecord | undefined {
    const record = this.#shown.get(name)?.record
    return record && record.validUntilNs / 1_000_000n > this.#clock.nowMs() ? record : undefined
  }

  /** Ignores a record that is not newer than the one shown. */
  show(name: PeerId, record: IpnsRecord): void {
    const shown = this.#shown.get(name)
    if (shown && compareIpnsRecords(record, shown.record) >= 0) return

    if (shown) Object.assign(shown, { record, dueMs: 0 })
    else this.#shown.set(name, { record, dueMs: 0, servers: 0, turns: new Turns() })
    this.wake()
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
      const record = this.recordOf(name)
      if (!this.#dht || !record) return 0
      if (!this.#isDue(shown)) return shown.servers

      const servers = await this.#dht.putValue(ipnsKeyOf(name), record.bytes, { signal })
      const everyMs = servers === 0 ? routingTimes.announceRetryFirstMs : routingTimes.ipnsEveryMs
      shown.servers = servers
      if (shown.record === record) shown.dueMs = this.#clock.nowMs() + everyMs
      return servers
    })
  }

  status(): string {
    return `names: ${this.#shown.size}`
  }

  restMs(): number {
    return ipnsTimes.restMs
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    if (!this.#dht || this.#shown.size === 0) return untilWoken
    if (this.#dht.size() === 0) return { next: 'later', delayMs: routingTimes.serversPollMs }

    if (this.#haveServersChanged) {
      this.#haveServersChanged = false
      for (const shown of this.#shown.values()) if (shown.servers < widespreadServers) shown.dueMs = 0
    }

    await eachOf([...this.#shown.keys()], ipnsLimits.putsMax, async (name) => {
      await this.put(name, { signal })
    })

    const hasUnsent = this.#shown.entries().some(([name, { servers }]) => servers === 0 && this.recordOf(name))
    return { next: 'later', delayMs: hasUnsent ? routingTimes.announceRetryFirstMs : routingTimes.announcePollMs }
  }

  /** Also true if the wall clock was set back to before the last put. */
  #isDue({ dueMs }: Shown): boolean {
    const waitMs = dueMs - this.#clock.nowMs()
    return waitMs <= 0 || waitMs > routingTimes.ipnsEveryMs
  }
}
