// Plays one crowd in virtual time: connected peers, each with the real exchange and store, fetch the same blocks from
// one seeder. run.ts draws the crowds and judges them.
import { sleep } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import { type Log, silentLog } from '../../../base/log.ts'
import { seededRandom } from '../../../base/random.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../content/store/memory.ts'
import { MemoryDisk } from '../../../content/store/memory-disk.ts'
import { Block, codecs } from '../../../core/block.ts'
import type { PeerId, PeerInfo, Provider } from '../../../core/peer.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { type Exchange, openExchange } from '../../../network/exchange/exchange.ts'
import { PeerClock, SimulatedTime } from '../clock.ts'
import { Fabric } from '../fabric.ts'
import { SimulatedNetwork } from '../network.ts'

export interface Link {
  bytesPerSecond: number
  delayMs: number
  /** Whether the rate is set as `limit.upload`, which shares it fairly. Otherwise all data waits in one queue. */
  isLimit: boolean
}

export interface FetcherPlan extends Link {
  startMs: number
  /** How many blocks it reads ahead, in order, without storing them. If undefined, it stores all, as for a pin. */
  ahead?: number | undefined
  fault?: { kind: 'lies' | 'leaves' | 'freezes'; atMs: number } | undefined
}

export interface CrowdPlan {
  blocks: number
  blockBytes: number
  seeder: Link
  fetchers: FetcherPlan[]
}

export interface Fetched {
  outcome: 'ok' | 'failed' | 'left'
  error?: string
  endMs: number
  sentBytes: number
}

export interface Played {
  fetched: Fetched[]
  /** What the seeder has sent, in multiples of the content. */
  copies: number
  /** Bytes sent to a connected peer that fetches nothing. */
  bystanderBytes: number
  time: SimulatedTime
}

interface Participant {
  network: SimulatedNetwork
  info: PeerInfo
  store: BlockStore
  exchange: Exchange
}

const limitMs = 1_200_000
/** A liar alters only writes of at least this size, so that its own requests stay intact. */
const alteredBytesMin = 16 * 1024

export async function playCrowd(
  plan: CrowdPlan,
  logOf: (name: string, time: SimulatedTime) => Log = () => silentLog,
): Promise<Played> {
  const time = new SimulatedTime()
  const fabric = new Fabric({ time, random: seededRandom(1) })
  const peers: Participant[] = []
  const join = async (name: string, link: Link): Promise<Participant> => {
    const peer = await startPeer({ fabric, name, link, log: logOf(name, time), seeder: peers[0] })
    await time.until(Promise.all(peers.map(({ info }) => peer.network.connect(info))), limitMs)
    peers.push(peer)
    return peer
  }

  const seeder = await join('seeder', plan.seeder)
  const content = await storeContent(seeder.store, plan)

  let bystanderBytes = 0
  const bystander = await join('bystander', plan.seeder)
  bystander.network.machine.tap = ({ byteLength }) => {
    bystanderBytes += byteLength
  }

  const fetchers: Participant[] = []
  for (const [at, link] of plan.fetchers.entries()) fetchers.push(await join(`p${at}`, link))

  const startMs = time.nowMs
  const fetching = fetchers.map(async (peer, at): Promise<Fetched> => {
    const fetcherPlan = plan.fetchers[at]!
    const ending = await Promise.race([fetchBlocks(peer, fetcherPlan, content), injectFault(peer, fetcherPlan)])
    return { ...ending, endMs: time.nowMs - startMs, sentBytes: peer.network.machine.sentBytes }
  })
  const fetched = await time.until(Promise.all(fetching), limitMs)

  const copies = seeder.network.machine.sentBytes / (plan.blocks * plan.blockBytes)
  return { fetched, copies, bystanderBytes, time }
}

async function startPeer(given: {
  fabric: Fabric
  name: string
  link: Link
  log: Log
  seeder: Participant | undefined
}): Promise<Participant> {
  const { fabric, name, link, log, seeder } = given
  const machine = fabric.machine(`/memory/${name}`, 'home')
  const bytesPerSecond = link.isLimit ? Number.POSITIVE_INFINITY : link.bytesPerSecond
  machine.uplink = { delayMs: link.delayMs, bytesPerSecond, freeAtMs: 0, isStalled: false, garble: (bytes) => bytes }

  const clock = new PeerClock(fabric.time)
  const self = name as PeerId
  const network = new SimulatedNetwork({ fabric, machine, clock, book: new Map() }, { self, cluster: '' })
  const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })

  async function* findProviders(): AsyncGenerator<Provider> {
    if (seeder) yield { ...seeder.info, via: 'dht' }
  }
  const uploadRate = link.isLimit ? link.bytesPerSecond : undefined
  const exchange = await openExchange({ network, store, linksOf, findProviders, clock, log }, { uploadRate })
  return { network, info: { peer: self, addresses: [machine.address] }, store, exchange }
}

async function storeContent(store: BlockStore, { blocks, blockBytes }: CrowdPlan): Promise<Block[]> {
  const content = Array.from({ length: blocks }, (_, at) => Block.of(codecs.raw, Buffer.alloc(blockBytes, `${at} `)))

  using lease = store.lease('the content')
  await using writer = store.writer(lease)
  for (const block of content) await writer.put(block)
  await writer.flush()
  return content
}

type Ending = Pick<Fetched, 'outcome' | 'error'>

async function fetchBlocks(peer: Participant, { startMs, ahead }: FetcherPlan, content: Block[]): Promise<Ending> {
  const { network, store, exchange } = peer
  await sleep(network.clock, startMs)

  using lease = store.lease('a fetch')
  await using session = exchange.session(content[0]!.cid, ahead ? undefined : lease)
  const compare = async ({ cid, bytes }: Block): Promise<void> => {
    const received = ahead ? (await session.get(cid)).bytes : await store.unverified(cid)
    if (Buffer.compare(received, bytes) !== 0) throw new Error(`block ${cid} has other bytes`)
  }

  try {
    if (!ahead) await session.fetchAll(content.map(({ cid }) => cid))

    const pendingReads: Promise<unknown>[] = []
    for (const block of content) {
      const read = compare(block)
      read.catch(handledElsewhere)
      pendingReads.push(read)
      if (pendingReads.length === ahead) await pendingReads.shift()
    }

    await Promise.all(pendingReads)
    return { outcome: 'ok' }
  } catch (error) {
    return { outcome: 'failed', error: sentenceOf(error) }
  }
}

/** Injects the fault of a fetcher. Resolves only if that ends its fetch. */
function injectFault({ network }: Participant, { fault }: FetcherPlan): Promise<Ending> {
  const { promise, resolve } = Promise.withResolvers<Ending>()
  const uplink = network.machine.uplink!

  const inject = (): void => {
    if (fault?.kind === 'lies') {
      uplink.garble = (bytes) => (bytes.byteLength < alteredBytesMin ? bytes : bytes.with(-1, 0xff))
      return
    }

    uplink.isStalled = true
    if (fault?.kind === 'leaves') network.disconnect({ isTold: true })
    network.clock.stop()
    resolve({ outcome: 'left' })
  }

  if (fault) network.clock.timer(fault.atMs, inject)
  return promise
}
