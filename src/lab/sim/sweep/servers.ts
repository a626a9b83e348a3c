// Thousands of simulated DHT servers for an announcer, with churn and internet latencies. They store provider records
// only for a sample of the keys, since the records of a million roots would not fit in memory.

import { base58btc } from 'multiformats/bases/base58'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Dht } from '../../../core/ports.ts'
import { networkLimits, networkTimes } from '../../../network/p2p/limits.ts'
import { positionOf, positionOfPeer } from '../../../network/routing/keyspace.ts'
import { SimError } from '../errors.ts'
import { Kademlia, kuboQuestions } from '../lookup/kademlia.ts'
import { Population } from '../lookup/population.ts'
import { LookupWorld } from '../lookup/world.ts'

interface Server {
  peer: PeerId
  /** The first 32 bits of the server's DHT position, which suffice to find the nearest servers. */
  id: number
  /** By sampled key, the time of the last announcement to this server. */
  announcedAtMs: Map<string, number>
}

/** Finds the servers that are nearest to a key. It must be rebuilt when the servers change. */
interface Routing {
  population: Population
  kademlia: Kademlia
}

/** One key in this many is sampled. */
const sampledOneIn = 1_000
/** Time to open a stream over a new connection. */
const dialMs = 400
const answerMs = 80
const recordLifeMs = 48 * 3_600_000

export class SweptServers implements Pick<Dht, 'size' | 'closest' | 'addProviders'> {
  readonly #clock: Clock
  readonly #random: Random
  /** The current servers, sorted by `id`. */
  #servers: Server[] = []
  readonly #byPeer = new Map<PeerId, Server>()
  #routing: Routing
  lookups = 0
  /** The number of streams opened to servers. */
  streams = 0
  /** The number of keys sent over those streams. */
  keys = 0

  constructor({ clock, random }: { clock: Clock; random: Random }, count: number) {
    this.#clock = clock
    this.#random = random
    for (let added = 0; added < count; added++) this.#add()
    this.#routing = this.#buildRouting()
  }

  /** Replaces `count` random servers with new ones that have no records. */
  replace(count: number): void {
    for (let replaced = 0; replaced < count; replaced++) {
      const [gone] = this.#servers.splice(Math.floor(this.#random.unit() * this.#servers.length), 1)
      this.#byPeer.delete(gone!.peer)
    }

    for (let replaced = 0; replaced < count; replaced++) this.#add()
    this.#routing = this.#buildRouting()
  }

  size(): number {
    return this.#servers.length
  }

  async closest(key: Uint8Array, options: Abortable = {}): Promise<PeerInfo[]> {
    this.lookups++
    const id = idOf(positionOf(key))
    await sleep(this.#clock, this.#routing.kademlia.lookUp(0, id).tookMs, options.signal)
    return this.#nearest(id).map(({ peer }) => ({ peer, addresses: [] }))
  }

  async addProviders({ peer }: PeerInfo, multihashes: Uint8Array[], options: Abortable = {}): Promise<void> {
    this.streams++
    const server = this.#byPeer.get(peer)
    await sleep(this.#clock, server ? dialMs : networkTimes.dialAddressMs, options.signal)
    if (!server) throw new SimError('DIAL_FAILED', `${peer} is gone`)

    const batches = Math.ceil(multihashes.length / networkLimits.dhtBatchKeys)
    await sleep(this.#clock, answerMs * batches, options.signal)
    this.keys += multihashes.length
    for (const key of multihashes) {
      if (isSampled(key)) server.announcedAtMs.set(textOf(key), this.#clock.nowMs())
    }
  }

  /**
   * For each of the servers that are now nearest to a key, the time at which it received the key's provider record. The
   * entry is undefined if the server has no record, or an expired one.
   */
  announcedAtMs(key: Uint8Array): (number | undefined)[] {
    const oldestValidMs = this.#clock.nowMs() - recordLifeMs
    return this.#nearest(idOf(positionOf(key))).map((server) => {
      const atMs = server.announcedAtMs.get(textOf(key))
      return atMs !== undefined && atMs >= oldestValidMs ? atMs : undefined
    })
  }

  #nearest(id: number): Server[] {
    return this.#routing.population.nearest(id, limits.dhtReplicas).map((index) => this.#servers[index]!)
  }

  #add(): void {
    // The format of a real PeerId: the identity multihash of an Ed25519 public key.
    const publicKey = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20, ...this.#random.bytes(32))
    const peer = base58btc.baseEncode(publicKey) as PeerId
    const server = { peer, id: idOf(positionOfPeer(peer)), announcedAtMs: new Map() }
    this.#servers.push(server)
    this.#byPeer.set(peer, server)
  }

  #buildRouting(): Routing {
    this.#servers.sort((a, b) => a.id - b.id)
    const ids = Uint32Array.from(this.#servers, ({ id }) => id)
    const population = new Population(ids, 1)
    const kademlia = new Kademlia(new LookupWorld(population, 0), { questions: kuboQuestions, isThorough: true })
    return { population, kademlia }
  }
}

/** Decides by the key's last three bytes, read as a number. */
export function isSampled(key: Uint8Array): boolean {
  const end = key.byteLength
  return (key[end - 1]! + 256 * key[end - 2]! + 65_536 * key[end - 3]!) % sampledOneIn === 0
}

function idOf(position: Uint8Array): number {
  return new DataView(position.buffer, position.byteOffset).getUint32(0)
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}
