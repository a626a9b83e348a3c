// The commands of Kubo's RPC about the peer itself: its identity, connections, routing and store.
import { formatIpnsName, parseIpnsName } from '../../../core/ipns-name.ts'
import type { PeerId } from '../../../core/peer.ts'
import { keyMultihashOf } from '../../../core/peer-id.ts'
import type { RoutedPeer } from '../../../core/routing-index.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { version } from '../../../peer/home/version.ts'
import { resolveIpfsPath } from '../../../peer/kubo/paths.ts'
import { provide } from '../../../peer/kubo/writes.ts'
import { type Call, type Command, several } from './command.ts'

/** The version of Kubo that this API imitates and reports. Clients choose encodings by it. */
const kuboVersion = '0.40.1'
const foundPeerEventType = 2
const providerEventType = 4
const directionCodes = { inbound: 1, outbound: 2 }

const repoStat: Command = {
  options: 'size-only|s human|H',
  one({ deps }) {
    const { blocks, inlineBytes, fileBytes } = deps.store.usage()
    const sizes = { RepoSize: inlineBytes + fileBytes, StorageMax: deps.peer.settings.capacity }
    return { ...sizes, NumObjects: blocks, RepoPath: '', Version: `potluck@${version}` }
  },
}

const bitswapStat: Command = { options: 'verbose|v human', one: bitswapStatus }

export const nodeCommands: Record<string, Command> = {
  version: {
    options: 'number|n commit repo all',
    one: () => ({ Version: kuboVersion, Commit: `potluck-${version}`, Repo: '', System: '', Golang: '' }),
  },
  id: { args: [0, 1], options: 'format|f peerid-base peer-id', one: id },
  // Kubo's Go client always sends `streams`. None are listed.
  'swarm/peers': { options: 'verbose|v latency direction streams', one: listPeers },
  'swarm/connect': {
    writes: true,
    needs: 'local',
    args: [1, several],
    async one({ deps, args, signal }) {
      const lines: string[] = []
      for (const address of args) {
        const { peerId } = await deps.peer.connect(address, { signal })
        lines.push(`connect ${peerId} success`)
      }
      return { Strings: lines }
    },
  },
  'routing/findpeer': { args: [1, 1], options: 'verbose|v', many: findPeer },
  'routing/findprovs': { args: [1, 1], options: 'num-providers|n verbose|v', many: findProviders },
  'routing/provide': {
    writes: true,
    args: [1, several],
    options: 'recursive|r verbose|v',
    async *many(call) {
      call.options.onlyFlag('recursive', false)
      for (const path of call.args) await provide(call, path)
      // The answer is an empty stream.
      yield* []
    },
  },
  'repo/gc': {
    writes: true,
    options: 'quiet|q silent stream-errors',
    async *many({ deps, caller, signal }) {
      // A collection that the user asks for also deletes what applications have stored without a pin.
      if (caller.isRemote) await deps.operations.run({ signal }, (signal) => deps.store.gc({ signal }))
      else await deps.peer.gc({ keepsRemoved: caller.keyId !== undefined, signal })
      // The answer is an empty stream.
      yield* []
    },
  },
  'repo/stat': repoStat,
  'stats/repo': repoStat,
  'bitswap/stat': bitswapStat,
  'stats/bitswap': bitswapStat,
}

function listPeers({ deps, options }: Call): object {
  const shows = (name: string): boolean | undefined => options.flag(name) || options.flag('verbose')

  const peers: object[] = []
  for (const { peer, remote, direction, latencyMs } of deps.needOnline().host.network.connected()) {
    const fields: Record<string, unknown> = { Addr: remote, Peer: peer }
    if (shows('latency')) fields.Latency = latencyMs === undefined ? 'n/a' : `${latencyMs}ms`
    if (shows('direction')) fields.Direction = direction === 'in' ? directionCodes.inbound : directionCodes.outbound
    peers.push(fields)
  }

  return { Peers: peers }
}

async function* findPeer(call: Call): AsyncGenerator<object> {
  const { peer, addresses } = await needPeer(call, parseIpnsName(call.args[0]!))
  yield { Extra: '', ID: '', Responses: [{ ID: peer, Addrs: addresses }], Type: foundPeerEventType }
}

async function needPeer({ deps, signal }: Call, peer: PeerId): Promise<RoutedPeer> {
  const found = await deps.peer.routing.peer(peer, { signal })
  if (!found) throw new NodeError('REF_NOT_FOUND', `peer ${peer} was not found`)
  return found
}

async function* findProviders(call: Call): AsyncGenerator<object> {
  let remainingCount = call.options.integer('num-providers', 1) ?? 20
  const { root } = await resolveIpfsPath(call, call.args[0]!)
  const providers = call.deps.peer.routing.providers(root, { signal: call.signal, hubs: true })

  for await (const { peer, addresses } of providers) {
    yield { Extra: '', ID: '', Responses: [{ ID: peer, Addrs: addresses }], Type: providerEventType }
    remainingCount--
    if (remainingCount === 0) return
  }
}

function bitswapStatus({ deps }: Call): object {
  const { components, host } = deps.needOnline()
  const { bytesSent, bytesReceived } = components.exchange.status()
  const peers = host.network.connected().map(({ peer }) => peer)

  const uncounted = { BlocksReceived: 0, BlocksSent: 0, DupBlksReceived: 0, DupDataReceived: 0, MessagesReceived: 0 }
  return { ...uncounted, Wantlist: [], Peers: peers, DataReceived: bytesReceived, DataSent: bytesSent }
}

async function id(call: Call): Promise<object> {
  const { deps, args, options } = call
  const base = options.only('peerid-base', 'b58mh', 'v0', 'base36', 'k')
  const { self } = deps.needOnline().host.network
  const peer = args[0] === undefined ? self : parseIpnsName(args[0])

  if (peer !== self) options.onlyFlag('offline', false)
  const peerInfo = await needPeer(call, peer)

  return {
    ID: base === 'base36' || base === 'k' ? formatIpnsName(peer) : peer,
    PublicKey: publicKeyOf(peer),
    Addresses: peerInfo.addresses.map((address) => `${address}/p2p/${peer}`),
    AgentVersion: peer === self ? `potluck/${version}` : '',
    Protocols: peerInfo.protocols,
  }
}

/** In base64. Empty unless the peer ID is an identity multihash, which has the key after its code and length. */
function publicKeyOf(peer: string): string {
  const multihash = keyMultihashOf(peer)
  const isIdentity = multihash?.[0] === 0
  return isIdentity ? Buffer.from(multihash.subarray(2)).toString('base64') : ''
}
