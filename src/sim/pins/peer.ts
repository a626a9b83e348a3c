// A simulated peer with everything that keeps content: members, records, exchange, pins and the store over a disk in
// memory, wired by the node as in production, over simulated ports. There are no servers of a DHT. Here is the only place
// that knows how a client's wishes become calls of the components.
import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Fetcher, FetchSession, Table, TableOperation } from '../../core/ports.ts'
import { linksOf } from '../../files/unixfs/links.ts'
import type { Components, Ports } from '../../node/assemble.ts'
import { leaveCluster } from '../../node/membership.ts'
import { isTrash, type Pin, pinOf, pinPrefix } from '../../pins/pin.ts'
import type { Store } from '../../store/open.ts'
import { assemblePeer } from '../assembled.ts'
import type { MachinePorts } from '../cluster.ts'
import { overriding } from '../overriding.ts'
import { meetInviters } from '../records/peer.ts'
import type { Dag, KnownPin, PinInspected, PinProgram, PinWish, ShownPin } from './program.ts'

export interface PinPeerOptions {
  copies: number
  graceMs: number
  /** Breaks a promise of the pins. */
  spoil?: Ports['spoil']
}

/** Clients that read and that wait give up after this long. */
const readMs = 60_000
const waitMs = 80_000
/** Long enough that members come and go while something is in the trash, and short enough that it is over at the end. */
const trashMs = 60_000

export async function startPinPeer(ports: MachinePorts, options: PinPeerOptions): Promise<PinProgram> {
  const { spoil, copies, graceMs } = options
  const store = await ports.openStore(linksOf)
  const quiet = new QuietClock(ports.clock)
  const looked = { bytes: 0 }
  const records = new CountedTable(store.table('records'))
  const observed: Ports['spoil'] = (real) => {
    const given = { ...real, clock: quiet, fetcher: watched(real.fetcher, looked) }
    return spoil?.(given) ?? given
  }
  const components = await assemblePeer(ports, store, { copies, graceMs, trashMs, records, spoil: observed })
  return new PinPeer(ports, { components, store, quiet, records, looked, stopMeeting: meetInviters(ports) })
}

/** Puts the blocks into the store and pins them. */
export async function pinDag(
  { store, pins, clock }: { store: Store; pins: Components['pins']; clock: Clock },
  { root, blocks, sizeBytes }: Dag,
  { copies, endsAfterMs, elsewhere }: PinWish,
): Promise<void> {
  using lease = store.lease('add')
  await using writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
  const expiresMs = endsAfterMs === undefined ? undefined : Math.round(clock.nowMs() + endsAfterMs)
  await pins.pin(root, { copies, sizeBytes, expiresMs, offload: elsewhere })
}

/** What the records said after so many writes. */
type ReadRecords = Pick<PinInspected, 'known' | 'onTheirWay'> & { writes: number }

interface PinPeerParts {
  components: Components
  store: Store
  quiet: QuietClock
  records: CountedTable
  /** Bytes that came for sessions that store nothing. */
  looked: { readonly bytes: number }
  stopMeeting: () => void
}

class PinPeer implements PinProgram {
  readonly #ports: MachinePorts
  readonly #components: Components
  readonly #store: Store
  readonly #quiet: QuietClock
  readonly #records: CountedTable
  readonly #looked: PinPeerParts['looked']
  readonly #stopMeeting: () => void
  /** Bytes that sessions of clients brought, and the sessions that still may. */
  #readBytes = 0
  readonly #reading = new Set<FetchSession>()
  #read: ReadRecords | undefined

  constructor(ports: MachinePorts, { components, store, quiet, records, looked, stopMeeting }: PinPeerParts) {
    this.#ports = ports
    this.#components = components
    this.#store = store
    this.#quiet = quiet
    this.#records = records
    this.#looked = looked
    this.#stopMeeting = stopMeeting
  }

  pin(dag: Dag, wish: PinWish): Promise<void> {
    return pinDag({ store: this.#store, pins: this.#components.pins, clock: this.#ports.clock }, dag, wish)
  }

  async wait(root: CID, count: number): Promise<ShownPin> {
    const { clock } = this.#ports
    const wait = (signal: AbortSignal) => this.#components.pins.wait(root, count, { signal })
    return this.#shown(await withDeadline(clock, waitMs, 'waiting', wait))
  }

  unpin(root: CID): Promise<boolean> {
    return this.#components.pins.unpin(root)
  }

  async letGo(root: CID): Promise<void> {
    await this.#components.pins.letGo(root)
  }

  async read(root: CID): Promise<number> {
    const { clock } = this.#ports
    using lease = this.#store.lease('get')
    const session = this.#components.exchange.session(root, lease)
    this.#reading.add(session)
    try {
      const bring = (signal: AbortSignal) => session.fetchDag(root, { signal })
      await withDeadline(clock, readMs, 'reading', bring)
      return session.report().bytes
    } finally {
      await session[Symbol.asyncDispose]()
      this.#reading.delete(session)
      this.#readBytes += session.report().bytes
    }
  }

  async status(root: CID): Promise<ShownPin | undefined> {
    const status = await this.#components.pins.status(root)
    return status && this.#shown(status)
  }

  async scrub(): Promise<void> {
    const { problems } = await this.#store.verify()
    if (problems.length > 0) this.#components.pins.mend()
  }

  async collect(): Promise<void> {
    await this.#store.gc()
  }

  async leave(): Promise<void> {
    await leaveCluster(this.#components, this.#ports.clock, {})
  }

  async forget(peer: PeerId): Promise<void> {
    await this.#components.members.forget(peer)
  }

  skip(byMs: number): void {
    const { loops, pins } = this.#components
    const names = pins.workers.map(({ name }) => name)
    this.#quiet.skippedMs += byMs
    for (const loop of loops) if (names.includes(loop.status().name)) loop.wake()
  }

  inspect(): PinInspected {
    const { members, pins } = this.#components
    // Everybody is looked at every second, and seldom has anything changed.
    if (this.#read?.writes !== this.#records.writes) this.#read = this.#readRecords()
    const { known, onTheirWay } = this.#read
    const { heldBytes, reservedBytes, capacity } = pins.summary()
    const view = members.view()
    return { epoch: view.epoch, members: view.members.length, known, onTheirWay, heldBytes, reservedBytes, capacity }
  }

  movedBytes(): number {
    let readBytes = this.#readBytes + this.#looked.bytes
    for (const session of this.#reading) readBytes += session.report().bytes
    return this.#components.exchange.status().bytesReceived - readBytes
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopMeeting()
    await this.#components[Symbol.asyncDispose]()
    await this.#store[Symbol.asyncDispose]()
  }

  #readRecords(): ReadRecords {
    const known = new Map<string, KnownPin>()
    const onTheirWay = new Map<string, string[]>()
    for (const record of this.#components.records.local()) {
      const pin = record.key.startsWith(pinPrefix) ? pinOf(record) : undefined
      const ids = pin?.wishes.map(({ id }) => id)
      if (pin && ids && record.standIn) onTheirWay.set(pin.cid, ids)
      else if (pin) known.set(pin.cid, this.#known(pin))
    }
    return { writes: this.#records.writes, known, onTheirWay }
  }

  #known({ sizeBytes, wishes, holders }: Pin): KnownPin {
    const { nameOf } = this.#ports
    const ends = wishes.map(({ expiresMs = Number.POSITIVE_INFINITY }) => expiresMs)
    const endsMs = Math.max(0, ...ends)
    return {
      sizeBytes,
      copies: Math.max(0, ...wishes.map(({ copies }) => copies)),
      by: wishes.map(({ by }) => nameOf(by)),
      wishes: wishes.map(({ id }) => id),
      isTrash: isTrash({ wishes }),
      elsewhere: wishes.filter(({ offload }) => offload).map(({ by }) => nameOf(by)),
      endsMs: endsMs === Number.POSITIVE_INFINITY ? undefined : endsMs,
      holders: holders.map(nameOf),
    }
  }

  #shown({ copies, held, state, why, places }: Awaited<ReturnType<Components['pins']['wait']>>): ShownPin {
    const { nameOf } = this.#ports
    return {
      copies,
      held,
      state,
      why,
      places: places.map((place) => ({ peer: nameOf(place.peerId), state: place.state })),
    }
  }
}

/** Counts what is brought only to look at it. */
function watched(fetcher: Fetcher, looked: { bytes: number }): Fetcher {
  return {
    session(root, lease, options) {
      const session = fetcher.session(root, lease, options)
      if (lease) return session
      return overriding(session, {
        [Symbol.asyncDispose]: async () => {
          await session[Symbol.asyncDispose]()
          looked.bytes += session.report().bytes
        },
      })
    },
  }
}

/** A table that counts its changes, from when they are asked for to when they are made. */
class CountedTable implements Table {
  readonly #table: Table
  writes = 0

  constructor(table: Table) {
    this.#table = table
  }

  get(key: string): Uint8Array | undefined {
    return this.#table.get(key)
  }

  range(bounds: Parameters<Table['range']>[0]): ReturnType<Table['range']> {
    return this.#table.range(bounds)
  }

  async write(operations: TableOperation[]): Promise<void> {
    this.writes++
    try {
      await this.#table.write(operations)
    } finally {
      this.writes++
    }
  }
}

/** A clock from which stretches of time can be cut out. Wall time and timers stay as they are. */
class QuietClock implements Clock {
  readonly #clock: Clock
  skippedMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  nowMs(): number {
    return this.#clock.nowMs()
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() + this.skippedMs
  }

  timer(delayMs: number, fire: () => void): () => void {
    return this.#clock.timer(delayMs, fire)
  }
}
