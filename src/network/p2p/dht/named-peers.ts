// Reads the peers that other programs name in DHT messages. kad-dht rejects a whole message for one peer or address that
// it cannot parse, such as that of a new transport. Here only that item is skipped, and repeated entries are merged.
import { peerIdFromMultihash } from '@libp2p/peer-id'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import * as Digest from 'multiformats/hashes/digest'
import { textOf } from '../../../base/bytes.ts'
import { MiB } from '../../../base/quantities.ts'
import { limits } from '../../../core/limits.ts'
import type { Kad, KadPeer } from '../libp2p/internals.ts'
import { peersIn } from './messages.ts'

/** The limit of go-libp2p, whose servers name all the providers that fit. */
const answerBytesMax = 4 * MiB
/** After this many unreadable items, the rest of a list is ignored. Each costs an exception. */
const unreadableMax = 1_024
const usableProtocols = new Set(['tcp', 'dnsaddr', 'https', 'http'])

/** Applies to the answers that this peer gets, and to the announcements that it receives as a server. */
export function skipUnreadablePeers({ network, rpc }: Pick<Kad, 'network' | 'rpc'>): void {
  // Unlike kad-dht's method, this emits no event for each named peer, on which kad-dht would store and dial it. It also
  // leaves out records, which values.ts requests itself.
  network._writeReadMessage = async (stream, request, options) => {
    const frames = lpStream(stream, { maxDataLength: answerBytesMax })
    await network._writeMessage(stream, request, options)

    const answer = await frames.read(options)
    const { closer, providers } = peersIn(answer.subarray())
    return { type: request.type, closer: readablePeers(closer), providers: readablePeers(providers) }
  }

  const handle = rpc.handleMessage.bind(rpc)
  rpc.handleMessage = (peer, message, options) =>
    handle(peer, { ...message, providers: readablePeers(message.providers ?? []) }, options)
}

/** Each valid peer once, with its valid addresses. Of too many addresses, those that potluck can use are kept. */
export function readablePeers(named: readonly KadPeer[]): KadPeer[] {
  const peers = new Map<string, { id: Uint8Array; addresses: Map<string, Uint8Array> }>()
  let unreadableCount = 0
  const isReadable = (parse: () => unknown): boolean => {
    if (unreadableCount === unreadableMax) return false

    try {
      parse()
      return true
    } catch {
      unreadableCount++
      return false
    }
  }

  for (const { id, multiaddrs } of named) {
    if (!isReadable(() => peerIdFromMultihash(Digest.decode(id)))) continue

    const peer = peers.get(textOf(id)) ?? { id, addresses: new Map<string, Uint8Array>() }
    peers.set(textOf(id), peer)
    for (const bytes of multiaddrs) {
      const fits = bytes.byteLength > 0 && bytes.byteLength <= limits.addressCharactersMax
      if (fits && isReadable(() => multiaddr(bytes))) peer.addresses.set(textOf(bytes), bytes)
    }
  }

  return Array.from(peers.values(), ({ id, addresses }) => ({ id, multiaddrs: mostUseful([...addresses.values()]) }))
}

function mostUseful(addresses: Uint8Array[]): Uint8Array[] {
  if (addresses.length <= limits.addressesPerPeerMax) return addresses

  const { usable = [], others = [] } = Object.groupBy(addresses, (bytes) => {
    const components = multiaddr(bytes).getComponents()
    return components.some(({ name }) => usableProtocols.has(name)) ? 'usable' : 'others'
  })
  return [...usable, ...others].slice(0, limits.addressesPerPeerMax)
}
