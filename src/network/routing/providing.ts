// Announces one CID because a user waits for it, and says whether a CID is announced. That needs evidence: a DHT server
// has accepted the provider record, and the record has not expired.
import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import type { AnnouncerDeps } from './announcer-deps.ts'
import { RoutingError } from './errors.ts'
import { explore } from './explore.ts'
import { keysOf } from './inner-nodes.ts'
import { hexOf, positionOf } from './keyspace.ts'
import { provideTimes } from './provide-limits.ts'
import { putTime, timeIn } from './root-rows.ts'
import type { Roots } from './roots.ts'
import { sendProviderRecords } from './send-records.ts'
import type { Root } from './sweep.ts'

/** Each new `once/` row makes this many others be checked for expiry, which keeps the expired ones a small share. */
const rowsCheckedForExpiry = 16
const retryMs = 1_000

export class Providing {
  readonly #deps: AnnouncerDeps
  /** The tables of the keys that are renewed. */
  readonly #tables: readonly Roots[]
  readonly #phase: number

  constructor(deps: AnnouncerDeps, { tables, phase }: { tables: readonly Roots[]; phase: number }) {
    this.#deps = deps
    this.#tables = tables
    this.#phase = phase
  }

  isAnnounced(cid: CID): boolean {
    return keysOf(cid).every((key) => {
      const position = positionOf(key)
      const times = [...this.#tables.map((table) => table.acceptedMs(position)), this.#acceptedOnceMs(position)]
      return times.some((acceptedMs) => this.#isUnexpired(acceptedMs))
    })
  }

  /** Throws NOT_ANNOUNCED. */
  async provide(cid: CID, { signal }: Abortable = {}): Promise<void> {
    const { clock, dht } = this.#deps
    let obstacle = 'no DHT server or hub has answered'

    const sendUntilAccepted = async (key: Uint8Array, deadline: AbortSignal): Promise<void> => {
      for (;;) {
        try {
          if (dht.size() === 0) obstacle = "no DHT server or hub is reachable; check the setting 'bootstrap'"
          else if (await this.#send(key, deadline)) return
          else obstacle = 'no DHT server or hub has accepted the record'
        } catch (error) {
          deadline.throwIfAborted()
          obstacle = sentenceOf(error)
        }
        await sleep(clock, retryMs, deadline)
      }
    }

    const sendAll = (deadline: AbortSignal) => Promise.all(keysOf(cid).map((key) => sendUntilAccepted(key, deadline)))
    try {
      const limitMs = dht.size() === 0 ? provideTimes.provideAloneMs : provideTimes.provideMs
      await withDeadline(clock, limitMs, 'announcing', sendAll, { signal })
    } catch (cause) {
      signal?.throwIfAborted()
      throw new RoutingError('NOT_ANNOUNCED', `${cid} could not be announced: ${obstacle}`, { retryable: true, cause })
    }
  }

  /** Returns whether a server has accepted the key. */
  async #send(key: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const position = positionOf(key)
    const root: Root = { key, position, dueMs: 0, attempt: 1 }
    const region = await explore(this.#deps, key, () => true, { signal })

    const options = { atATime: limits.dhtReplicas, phase: this.#phase, serverMs: provideTimes.provideServerMs, signal }
    const sent = await sendProviderRecords(this.#deps, { roots: [root], region }, options)
    const acceptedMs = sent.roots[0]?.acceptedMs
    if (acceptedMs === undefined) return false

    const tables = this.#tables.filter((table) => table.find(position))
    for (const table of tables) await table.update(sent.roots)
    if (tables.length === 0) await this.#noteOnce(position, acceptedMs)
    return true
  }

  /** Stores the evidence for a key that is not renewed, in the row `once/POSITION`. */
  async #noteOnce(position: Uint8Array, acceptedMs: number): Promise<void> {
    const { table } = this.#deps
    const row = onceRow(position)

    const followingRows = [...table.range({ from: row, to: 'once0', limit: rowsCheckedForExpiry })]
    const expired = followingRows.filter(([, value]) => !this.#isUnexpired(timeIn(value)))
    await table.write([...expired.map(([key]) => ({ delete: key })), putTime(row, acceptedMs)])
  }

  #acceptedOnceMs(position: Uint8Array): number | undefined {
    return timeIn(this.#deps.table.get(onceRow(position)))
  }

  #isUnexpired(acceptedMs: number | undefined): boolean {
    if (acceptedMs === undefined) return false

    // The absolute value also covers a clock that was set back.
    return Math.abs(this.#deps.clock.nowMs() - acceptedMs) < provideTimes.recordLifetimeMs
  }
}

function onceRow(position: Uint8Array): string {
  return `once/${hexOf(position)}`
}
