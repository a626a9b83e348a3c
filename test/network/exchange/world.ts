// Peers for tests of the exchange: the real exchange and store over a simulated network, disk and clock, so that hours
// of waiting take a moment and runs are deterministic.
import assert from 'node:assert/strict'
import { sleep } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import type { Store } from '../../../src/content/store/open.ts'
import type { Block } from '../../../src/core/block.ts'
import type { Provider } from '../../../src/core/peer.ts'
import type { BlockStore, FetchOptions, FetchReport, FindProviders } from '../../../src/core/ports.ts'
import { blocksProtocol } from '../../../src/network/exchange/blocks-protocol.ts'
import { type Exchange, openExchange } from '../../../src/network/exchange/exchange.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { type Line, NetworkTwin, type PeerTwin } from '../../twins/network.ts'
import type { Dag } from './dags.ts'

export interface WorldPeer {
  network: PeerTwin
  disk: MemoryDisk
  store: Store
  exchange: Exchange
}

interface PeerOptions extends Partial<Line> {
  blocks?: Block[]
  /** Whom it finds; by default all providers of the world. */
  findProviders?: FindProviders
  /** The other members of its cluster. */
  members?: WorldPeer[]
  disk?: MemoryDisk
  /** How long each write to its disk takes. */
  diskMs?: number
  /** Speaks Bitswap and not our own protocol, as other programs do. */
  onlyBitswap?: boolean
  /** Sends other bytes than it was asked for: always, or for these blocks. */
  lies?: boolean | Block[]
  /** Bytes per second of its background fetches. */
  backgroundRate?: number
  uploadRate?: number
  downloadRate?: number
}

export class World implements AsyncDisposable {
  readonly clock = new VirtualClock()
  readonly network = new NetworkTwin(this.clock)
  /** Whom every search finds. */
  readonly providers: WorldPeer[] = []
  /** Other programs that every search finds too. */
  readonly others: PeerTwin[] = []
  readonly #peers: WorldPeer[] = []

  async peer(name: string, options: PeerOptions = {}): Promise<WorldPeer> {
    const {
      blocks = [],
      findProviders = () => this.#found(),
      members = [],
      lies = false,
      onlyBitswap = false,
      disk = new MemoryDisk(),
      diskMs = 0,
      asksConnected,
      mayServe,
      isBlind,
      https,
      findAddresses,
      backgroundRate,
      uploadRate,
      downloadRate,
      ...line
    } = options
    const network = this.network.join(name, line)
    const { clock } = this
    const store = await openMemoryStore({ disk, linksOf, clock, ...(diskMs && { commit: () => sleep(clock, diskMs) }) })
    await putAll(store, blocks)
    const served = lies ? lying(store, lies === true ? blocks : lies) : store
    const deps = { network, store: served, linksOf, findProviders, clock, log: silentLog }
    const exchange = await openExchange(
      {
        ...deps,
        asksConnected,
        mayServe,
        isBlind,
        https,
        findAddresses,
        members: () => members.map(({ network }) => network.info),
      },
      { backgroundRate, uploadRate, downloadRate },
    )
    if (onlyBitswap) network.accepts = (protocol) => protocol !== blocksProtocol
    const peer = { network, disk, store, exchange }
    this.#peers.push(peer)
    return peer
  }

  /** A peer that has these blocks and is found by all. */
  async provider(name: string, blocks: Block[], options: Omit<PeerOptions, 'blocks'> = {}): Promise<WorldPeer> {
    const peer = await this.peer(name, { ...options, blocks })
    this.providers.push(peer)
    return peer
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { exchange } of this.#peers) await this.clock.until(exchange[Symbol.asyncDispose]())
  }

  async *#found(): AsyncGenerator<Provider> {
    for (const network of [...this.providers.map((peer) => peer.network), ...this.others])
      yield { ...network.info, via: 'dht' }
  }
}

export async function putAll(store: Store, blocks: Block[]): Promise<void> {
  using lease = store.lease('test')
  const writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
}

/** The same blocks, with one bit of some wrong when they are sent. */
function lying(store: Store, wrong: Block[]): BlockStore {
  return {
    has: (cid) => store.has(cid),
    sizeOf: (cid) => store.sizeOf(cid),
    get: (cid, options) => store.get(cid, options),
    lease: (reason) => store.lease(reason),
    writer: (lease) => store.writer(lease),
    async unverified(cid, options) {
      const bytes = new Uint8Array(await store.unverified(cid, options))
      if (wrong.some((block) => block.cid.equals(cid))) bytes[0]! ^= 1
      return bytes
    },
  }
}

export async function fetchAll(
  world: World,
  peer: WorldPeer,
  { root }: Dag,
  options: FetchOptions = {},
): Promise<FetchReport> {
  using lease = peer.store.lease('fetch')
  const session = peer.exchange.session(root, lease, options)
  try {
    await world.clock.until(session.fetchDag(root, { signal: options.signal }))
    return session.report()
  } finally {
    await world.clock.until(session[Symbol.asyncDispose]())
  }
}

/** All of it is on the disk of the peer, right to the last bit. */
export async function assertHas({ disk }: WorldPeer, dag: Dag): Promise<void> {
  const store = await openMemoryStore({ disk, linksOf })
  for (const { cid, bytes } of dag.blocks)
    assert.deepEqual(Buffer.from((await store.get(cid)).bytes), Buffer.from(bytes))
}

export async function failureOf(promise: Promise<unknown>): Promise<Error & { code?: string }> {
  const error = await promise.then(
    () => assert.fail('it should have failed'),
    (reason: Error) => reason,
  )
  return error
}

export const bytesFrom = (report: FetchReport, { network }: WorldPeer) => report.sources[network.self] ?? 0
