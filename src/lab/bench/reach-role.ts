// A child process of `bench reach`: a relay, a peer that is reachable only through a relay, or a peer that dials those
// two. The process runs and times its parent's commands, one at a time.

import { randomBytes } from 'node:crypto'
import type { CID } from 'multiformats/cid'
import { type Clock, sleep, systemClock } from '../../base/clock.ts'
import { silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { openStore, type Store } from '../../content/store/open.ts'
import { withoutPeerId } from '../../core/address.ts'
import { Block, codecs } from '../../core/block.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { BlocksSupplier } from '../../network/exchange/blocks-client.ts'
import { blocksProtocol } from '../../network/exchange/blocks-protocol.ts'
import { serveBlocks } from '../../network/exchange/blocks-server.ts'
import { newMemoryBudgets } from '../../network/exchange/memory-budgets.ts'
import type { Host } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import { secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { rawProtocol, receiveRaw, sendRaw } from './raw-stream.ts'
import { answerParent } from './role.ts'

export type ReachCommand =
  | { do: 'open'; directory: string; listen: string[]; bootstrap: string[]; identity?: string; announce?: string[] }
  /** Waits until the peer has a relay reservation. */
  | { do: 'place' }
  /** Fetches one block from a peer, connecting first if necessary. */
  | { do: 'block'; peer: PeerId; addresses: string[] }
  | { do: 'connect'; address: string }
  | { do: 'transfer'; peer: PeerId; addresses: string[]; bytes: number }
  /** Reports the number of bytes relayed. */
  | { do: 'relayed' }
  | { do: 'close' }

export interface ReachAnswer {
  seconds?: number
  relayedBytes?: number
  peer?: PeerId
  addresses?: string[]
  identity?: string
}

const clock: Clock = systemClock
const pollMs = 5
const block = Block.of(codecs.raw, new Uint8Array(64 * 1024).fill(7))
let host: Host | undefined
/** Stays open when the host is reopened, so that the host remembers the peers it has met. */
let store: Store | undefined

answerParent<ReachCommand, ReachAnswer>(async (command) => {
  if (command.do === 'open') return await open(command)

  const openedHost = host!
  if (command.do === 'relayed') return { relayedBytes: openedHost.status().relaying.relayedBytes }
  if (command.do === 'close') {
    await openedHost[Symbol.asyncDispose]()
    return {}
  }

  const startedMs = clock.monotonicMs()
  if (command.do === 'place') {
    while (openedHost.reach().relays.length === 0) await sleep(clock, pollMs)
  }
  if (command.do === 'connect') await openedHost.network.connect(command.address)
  if (command.do === 'block') await firstBlock(openedHost, command)
  if (command.do === 'transfer') await transfer(openedHost, command, command.bytes)
  const seconds = (clock.monotonicMs() - startedMs) / 1000

  return { seconds, peer: openedHost.network.self, addresses: openedHost.network.addresses().map(withoutPeerId) }
})

async function open(command: ReachCommand & { do: 'open' }): Promise<ReachAnswer> {
  const { directory, listen, bootstrap, identity, announce = [] } = command
  const common = { clock, random: systemRandom, log: silentLog }
  store ??= await openStore({ ...common, linksOf }, { directory })

  const identityBytes = identity ? new Uint8Array(Buffer.from(identity, 'base64')) : newIdentity()
  host = await openHost(
    { ...common, datastore: store.table('libp2p') },
    {
      identity: identityBytes,
      listen,
      bootstrap,
      network: { kind: 'private', secrets: secretsOf({ kind: 'member', bytes: new Uint8Array(32).fill(1) }) },
      mdns: false,
      upnp: false,
      announce,
      relay: { alwaysRelay: listen.length > 0, relayRate: 0 },
    },
  )

  using lease = store.lease('bench')
  const writer = store.writer(lease)
  await writer.put(block)
  await writer.flush()

  const serving = {
    store,
    clock: systemClock,
    held: newMemoryBudgets(),
    upload: { bytesPerSecond: Number.POSITIVE_INFINITY },
    onSent: () => {},
  }
  await host.network.handle(blocksProtocol, { streamsMax: 8 }, (channel) => serveBlocks(channel, serving))
  await host.network.handle(rawProtocol, { streamsMax: 4 }, (channel) => sendRaw(channel, randomBytes))

  const addresses = host.network.addresses().map(withoutPeerId)
  return { peer: host.network.self, addresses, identity: Buffer.from(identityBytes).toString('base64') }
}

async function firstBlock(openedHost: Host, { peer, addresses }: PeerInfo): Promise<void> {
  const channel = await openedHost.network.open({ peer, addresses }, [blocksProtocol])

  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const onAnswer = (cid: CID, bytes: Uint8Array | undefined) => {
    Block.verify(cid, bytes!)
    resolve()
  }

  const supplier = new BlocksSupplier(channel, { onAnswer, onGone: reject })
  supplier.ask([block.cid])
  await promise
  supplier.close()
}

async function transfer(openedHost: Host, { peer, addresses }: PeerInfo, bytes: number): Promise<void> {
  await receiveRaw(await openedHost.network.open({ peer, addresses }, [rawProtocol]), bytes, 'the transfer')
}
