// Typed access to libp2p's private APIs, which any libp2p version may change. Most are checked once when the host
// opens: a missing one would otherwise show much later, for example as connections that close for no reason.
// All uses of private members are collected here, in one section for each package. The checks come last.

import { createPrivateKey, createPublicKey } from 'node:crypto'
import { Socket } from 'node:net'
import type { GossipSub } from '@libp2p/gossipsub'
import type { Identify } from '@libp2p/identify'
import type {
  AbortOptions,
  ComponentLogger,
  Connection,
  DialTransportOptions,
  PeerId as Libp2pPeerId,
  MessageStream,
  MultiaddrConnection,
  PeerInfo,
  PeerStore,
  SecuredConnection,
  Stream,
  StreamMuxer,
  Transport,
  Upgrader,
  UpgraderOptions,
} from '@libp2p/interface'
import type { AddressManager, ConnectionManager } from '@libp2p/interface-internal'
import type { KadDHT, QueryEvent } from '@libp2p/kad-dht'
import { tcp } from '@libp2p/tcp'
import type { AbstractMessageStream } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { Abortable } from '../../../base/abort.ts'
import type { Searching } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import { newIdentity, peerIdOf } from '../identity.ts'
import { libp2pPeerId } from '../peer-id.ts'

// Streams and sockets

/** Where bytes enter (`onData`) and leave (`sendData`) a stream or a connection: both can be replaced. */
export type RawStream = Pick<AbstractMessageStream, 'onData' | 'sendData' | 'readStatus'>

export function rawStream<S extends MessageStream>(stream: S): S & RawStream {
  return stream as S & RawStream
}

/** The socket of a connection over TCP. */
export function socketOf(connection: MultiaddrConnection): Socket {
  return (connection as MultiaddrConnection & { socket: Socket }).socket
}

/** Makes libp2p's TCP transport build a connection on an existing socket instead of dialing. */
export function dialOver(
  transport: Transport,
  socket: Socket,
  to: Multiaddr,
  options: DialTransportOptions,
): Promise<Connection> {
  // Derive a transport that differs only in its private `_connect`, which normally opens the socket.
  const connected: Transport = Object.create(transport, { _connect: { value: async () => socket } })
  return connected.dial(to, options)
}

// Noise, the encryption of connections

/** The two steps in which a Noise connection decrypts incoming data. Both can be replaced. */
export interface NoiseRecords {
  /** Splits incoming bytes into messages. `buffer` has the beginning of an incomplete one. */
  decoder: { buffer?: Uint8ArrayList; decode(bytes: Uint8Array | Uint8ArrayList): Iterable<Uint8ArrayList> }
  decrypt(message: Uint8ArrayList): Uint8Array | Uint8ArrayList
  readonly handshake: { decrypt(message: Uint8ArrayList): Uint8Array | Uint8ArrayList }
}

/** Undefined if Noise's internals have changed. The connection then still works, but more slowly. */
export function recordsOf({ connection }: SecuredConnection): NoiseRecords | undefined {
  const records = connection as typeof connection & Partial<NoiseRecords>
  const used = [records.decrypt, records.handshake?.decrypt, records.decoder?.decode]
  const isAsExpected = used.every((method) => typeof method === 'function') && records.decoder?.buffer !== undefined
  return isAsExpected ? (records as typeof connection & NoiseRecords) : undefined
}

type Cipher = (bytes: Uint8Array | Uint8ArrayList) => Uint8Array | Uint8ArrayList

interface Handshake {
  encrypt: Cipher
  decrypt: Cipher
  readonly payload: { extensions?: { streamMuxers: string[] } }
}

interface HandshakeHooks {
  /** The names that the handshake lists as stream muxers. */
  offers: () => string[]
  /**
   * Runs after a handshake, before the first encrypted message. `takeKeys` returns the connection's two keys. It gets
   * them by running the handshake's ciphers once, so a hook that calls it must replace both of them.
   */
  onDone: (handshake: Handshake, takeKeys: () => { sending: Uint8Array; receiving: Uint8Array }) => void
}

const handshakeMethods = ['performHandshakeInitiator', 'performHandshakeResponder'] as const

type KeyedCipher = (bytes: unknown, nonce: unknown, data: unknown, key: Uint8Array) => unknown

interface NoiseInside {
  performHandshakeInitiator(...args: unknown[]): Promise<Handshake>
  performHandshakeResponder(...args: unknown[]): Promise<Handshake>
  extensions: { streamMuxers?: string[] }
  crypto: { encrypt: KeyedCipher; decrypt: KeyedCipher }
}

/** Installs the hooks in a Noise encrypter. Does nothing if Noise's internals have changed. */
export function afterHandshakes(encrypter: object, { offers, onDone }: HandshakeHooks): void {
  const inside = encrypter as NoiseInside
  const { crypto, extensions } = inside
  if (!extensions || !crypto?.encrypt || !crypto.decrypt) return
  if (!handshakeMethods.every((method) => method in inside)) return

  for (const method of handshakeMethods) {
    const perform = inside[method].bind(inside)

    inside[method] = async (...args) => {
      extensions.streamMuxers = offers()
      const handshake = await perform(...args)

      const takeKeys = () => ({
        sending: transportKeyOf(crypto, handshake, 'encrypt'),
        receiving: transportKeyOf(crypto, handshake, 'decrypt'),
      })
      onDone(handshake, takeKeys)
      return handshake
    }
  }
}

/** Noise passes a transport key only to its cipher, so this captures it with a temporary fake cipher. */
function transportKeyOf(
  crypto: NoiseInside['crypto'],
  handshake: Handshake,
  direction: 'encrypt' | 'decrypt',
): Uint8Array {
  const cipher = crypto[direction]
  let captured: Uint8Array | undefined

  crypto[direction] = (_bytes, _nonce, _data, key) => {
    captured = key
  }
  try {
    handshake[direction](new Uint8Array(0))
  } finally {
    crypto[direction] = cipher
  }

  if (captured?.byteLength !== 32) throw new Error('Noise has no transport key')
  return captured
}

/** The remote identity's signature of its Noise key. It differs for each process. */
export function noiseSignatureOf(connection: SecuredConnection['connection']): Uint8Array | undefined {
  const { handshake } = connection as typeof connection & { handshake?: { payload?: { identitySig?: Uint8Array } } }
  return handshake?.payload?.identitySig
}

/** The PKCS #8 header of a 32-byte X25519 private key (RFC 8410). */
const x25519Pkcs8Header = Buffer.from('302e020100300506032b656e04220420', 'hex')

/** The payload that an identity signs in the handshake when Noise uses this private key. */
export function signedByNoise(noiseKey: Uint8Array): Uint8Array {
  // Use node:crypto. Noise's JavaScript implementation precomputes tables, which costs a tenth of the startup time.
  const key = createPrivateKey({ key: Buffer.concat([x25519Pkcs8Header, noiseKey]), format: 'der', type: 'pkcs8' })
  const { x } = createPublicKey(key).export({ format: 'jwk' })

  return new Uint8Array(Buffer.concat([Buffer.from('noise-libp2p-static-key:'), Buffer.from(x!, 'base64url')]))
}

// Yamux, the stream multiplexer

/** A ping of the stream multiplexer: twelve bytes each way, and no stream. */
export async function pingMuxer(connection: Connection, signal: AbortSignal): Promise<void> {
  await muxerOf(connection).ping({ signal })
}

/** A frame header as the yamux specification defines it. */
export interface FrameHeader {
  type: number
  flag: number
  streamID: number
  length: number
}

export interface Frame {
  header: FrameHeader
  data?: Uint8ArrayList
}

interface FrameDecoder {
  emitFrames(bytes: Uint8Array | Uint8ArrayList): Iterable<Frame>
}

/** Replaces the frame decoder of a new muxer. */
export function decodeFramesWith(muxer: StreamMuxer, decoder: FrameDecoder): void {
  const decoding = muxer as StreamMuxer & { decoder?: FrameDecoder }
  expectMethods('yamux', decoding.decoder, ['emitFrames'])
  decoding.decoder = decoder
}

/** A yamux stream, with the replaceable method that sends its frames. */
export interface FramedStream {
  sendFrame: (header: FrameHeader, data?: Uint8ArrayList) => boolean
}

/** Calls `onStream` with each new inbound or outbound stream, before anything is sent on it. */
export function onNewStream(muxer: StreamMuxer, onStream: (stream: FramedStream) => void): void {
  expectMethods('yamux', muxer, ['_newStream'])

  const withFactory = muxer as StreamMuxer & { _newStream: (...args: unknown[]) => FramedStream }
  const make = withFactory._newStream.bind(muxer)

  withFactory._newStream = (...args) => {
    const stream = make(...args)
    expectMethods('yamux', stream, ['sendFrame'])
    onStream(stream)
    return stream
  }
}

interface WindowedStream {
  recvWindow: number
  maxStreamWindowSize: number
  sendWindowUpdate(): void
}

/** Sets how much the other side may send from now on. What it has been granted already cannot be taken back. */
export function setWindow(stream: Stream, bytes: number): void {
  const windowed = stream as Stream & WindowedStream
  windowed.recvWindow = bytes
  windowed.maxStreamWindowSize = bytes
  if (stream.status === 'open') windowed.sendWindowUpdate()
}

interface PingingMuxer extends StreamMuxer {
  ping(options: { signal: AbortSignal }): Promise<number>
}

function muxerOf(connection: Connection): PingingMuxer {
  return (connection as Connection & { muxer: PingingMuxer }).muxer
}

/** Exposes the muxer's replaceable `getRTT`: the round-trip time in milliseconds, negative until it is measured. */
export function roundTripsOf(muxer: StreamMuxer): { getRTT: () => number } {
  return muxer as StreamMuxer & { getRTT: () => number }
}

// Kad-dht

export interface KadContact {
  peerId: Libp2pPeerId
  /** SHA-256 of the PeerId. */
  kadId: Uint8Array
}

/** The routing table of kad-dht. */
export interface KadTable {
  readonly size: number
  remove(peer: Libp2pPeerId): Promise<void>
  queueRoutingTableUpdate(peer: Libp2pPeerId): void
  addEventListener(type: 'peer:add', listen: () => void): void
  /** 'peer:ping' reports a peer as alive, so that kad-dht keeps the connections to the nearest peers. */
  safeDispatchEvent(type: 'peer:ping', init: { detail: Libp2pPeerId }): boolean
  readonly kb: {
    /** Whether a contact that a bucket has room for is alive: kad-dht dials and pings it. */
    verify: (contact: KadContact, options?: Abortable) => Promise<boolean>
    toIterable(): Iterable<KadContact>
  }
}

/** The part of kad-dht that emits a 'peer' event for each peer that a response names. */
export interface KadResponses {
  safeDispatchEvent(type: string, init: { detail: PeerInfo }): boolean
}

/** A peer as DHT messages name it: a multihash and binary multiaddrs. */
export interface KadPeer {
  id: Uint8Array
  multiaddrs: Uint8Array[]
}

interface KadMessage {
  type: string
  key?: Uint8Array
  closer?: KadPeer[]
  providers?: KadPeer[]
}

/** The part of kad-dht that sends requests. Its methods can be replaced. */
interface KadRequests {
  _writeMessage(stream: Stream, request: KadMessage, options: { signal?: AbortSignal }): Promise<void>
  _writeReadMessage(stream: Stream, request: KadMessage, options: { signal?: AbortSignal }): Promise<KadMessage>
}

/** The part of kad-dht that answers other peers' requests. Its method can be replaced. */
interface KadRpc {
  handleMessage(peer: Libp2pPeerId, message: KadMessage, options?: AbortOptions): Promise<KadMessage | undefined>
}

/** Asks one server during a lookup. */
export type KadQuery = (context: {
  key: Uint8Array
  peer: PeerInfo
  peerKadId: Uint8Array
  path: Record<'index' | 'queued' | 'running' | 'total', number>
  signal: AbortSignal
}) => AsyncIterable<QueryEvent>

/** The part of kad-dht that runs every lookup. Its method can be replaced, and gets the options of the caller. */
interface KadQueries {
  run(key: Uint8Array, query: KadQuery, options?: Searching): AsyncGenerator<QueryEvent>
}

export type Kad = KadDHT & {
  readonly queryManager: KadQueries
  readonly routingTable: KadTable
  readonly network: KadResponses & KadRequests
  readonly rpc: KadRpc
}

// Identify

/** What the two identify services have in common. `handleProtocol` can be replaced until the node starts. */
export interface Reporter {
  readonly components: { addressManager: AddressManager; connectionManager: ConnectionManager; peerStore: PeerStore }
  handleProtocol: (stream: Stream, connection: Connection) => Promise<void>
  /** Only in the service that pushes. */
  sendPushMessage(): Promise<void>
}

interface IdentifyReport {
  signedPeerRecord?: Uint8Array | undefined
  observedAddr?: Uint8Array | undefined
}

export interface IdentifyServices {
  identify: Identify & Reporter & { _identify(connection: Connection, options: unknown): Promise<IdentifyReport> }
  identifyPush: Reporter & { _push: () => void }
}

/** A view of an identify service that knows only some of this peer's addresses and connections. */
export function identifyWith(
  service: Reporter,
  { tells, reaches }: { tells: (address: Multiaddr) => boolean; reaches: (connection: Connection) => boolean },
): Reporter {
  const real = service.components
  const addressManager = { getAddresses: () => real.addressManager.getAddresses().filter(tells) }
  const connectionManager = { getConnections: () => real.connectionManager.getConnections().filter(reaches) }
  // A stored signed record would have all addresses. Without one, the service signs a new one.
  const get: PeerStore['get'] = async (peer, options) => {
    const { peerRecordEnvelope: _, ...stored } = await real.peerStore.get(peer, options)
    return stored
  }

  const replaced: Record<PropertyKey, unknown> = { addressManager, peerStore: { get } }
  const components = new Proxy(real, { get: (target, name) => replaced[name] ?? Reflect.get(target, name) })
  return Object.create(service, {
    components: { value: components },
    connectionManager: { value: connectionManager },
    // The service's own property is bound to the service.
    handleProtocol: { value: Object.getPrototypeOf(service).handleProtocol },
  })
}

// Gossipsub

export type Gossip = GossipSub & {
  readonly streamsOutbound: ReadonlyMap<string, { rawStream: Stream }>
  sendRpc(
    peer: string,
    rpc: { messages?: { topic: string; data?: Uint8Array }[]; control?: Record<string, unknown[] | undefined> },
  ): boolean
  createOutboundStream(peer: Libp2pPeerId, connection: Connection): Promise<void>
  handlePeerReadStreamError(error: Error, peer: Libp2pPeerId): void
  removePeer(peer: Libp2pPeerId): void
  getMeshPeers(topic: string): string[]
  heartbeat(): Promise<void>
  readonly score: { background(): void; _backgroundInterval?: NodeJS.Timeout }
  readonly status: { heartbeatTimeout?: NodeJS.Timeout }
}

/** Stops gossipsub's own timers, and runs its periodic scoring and heartbeat once. */
export async function runHeartbeat(gossip: Gossip): Promise<void> {
  clearTimeout(gossip.status.heartbeatTimeout)
  clearInterval(gossip.score._backgroundInterval)
  gossip.score.background()
  await gossip.heartbeat()
}

/** Sends only the messages for which `hasRoom` is true. Subscriptions and control messages always pass. */
export function filterGossip(gossip: Gossip, hasRoom: (stream: Stream, topic: string) => boolean): void {
  const send = gossip.sendRpc.bind(gossip)

  gossip.sendRpc = (peer, rpc) => {
    const stream = gossip.streamsOutbound.get(peer)?.rawStream
    if (!stream || !rpc.messages?.length) return send(peer, rpc)

    const messages = rpc.messages.filter(({ topic }) => hasRoom(stream, topic))
    // A reply to an IWANT may carry control messages too.
    const hasControl = Object.values(rpc.control ?? {}).some((list) => list?.length)
    if (messages.length === 0 && !hasControl) return false

    return send(peer, { ...rpc, messages })
  }
}

/** Hands the messages for a peer to its queue, if it has one. `add` returns false if it drops them. */
export function divertGossip(
  gossip: Gossip,
  queueOf: (peer: string) => { add(sizeBytes: number, send: () => void): boolean } | undefined,
): void {
  const send = gossip.sendRpc.bind(gossip)

  gossip.sendRpc = (peer, rpc) => {
    const queue = queueOf(peer)
    if (!queue || !rpc.messages?.length) return send(peer, rpc)

    const sizeBytes = rpc.messages.reduce((sum, { data }) => sum + (data?.byteLength ?? 0), 0)
    return queue.add(sizeBytes, () => send(peer, rpc))
  }
}

/** Calls `onLost` when the stream to a peer has closed, or the one from it has failed. */
export function onGossipStreamLost(gossip: Gossip, onLost: (peer: Libp2pPeerId) => void): void {
  const create = gossip.createOutboundStream.bind(gossip)
  const handleError = gossip.handlePeerReadStreamError.bind(gossip)

  gossip.createOutboundStream = async (peer, connection) => {
    const before = gossip.streamsOutbound.get(peer.toString())
    await create(peer, connection)

    const after = gossip.streamsOutbound.get(peer.toString())
    if (after !== before) after?.rawStream.addEventListener('close', () => onLost(peer), { once: true })
  }
  gossip.handlePeerReadStreamError = (error, peer) => {
    handleError(error, peer)
    onLost(peer)
  }
}

/** Calls `onChange` when a peer has changed its subscriptions, or is gone. gossipsub has no event for the latter. */
export function onSubscriptionChange(gossip: Gossip, onChange: () => void): void {
  const remove = gossip.removePeer.bind(gossip)

  gossip.addEventListener('subscription-change', onChange)
  gossip.removePeer = (peer) => {
    remove(peer)
    onChange()
  }
}

// The checks

export interface Internals {
  logger: ComponentLogger
  upgrader: Upgrader
  kads: Kad[]
  gossip: Gossip
  services: IdentifyServices
}

/** Throws LIBP2P_CHANGED if a part is not as this file expects it. To be called before the node starts. */
export async function checkInternals({ logger, upgrader, kads, gossip, services }: Internals): Promise<void> {
  for (const { routingTable, network, rpc, queryManager } of kads) {
    expectMethods('kad-dht', queryManager, ['run'])
    expectMethods('kad-dht', rpc, ['handleMessage'])
    expectMethods('kad-dht', network, ['safeDispatchEvent', '_writeMessage', '_writeReadMessage'])
    expectMethods('kad-dht', routingTable, ['remove', 'queueRoutingTableUpdate', 'safeDispatchEvent'])
    expectMethods('kad-dht', routingTable.kb, ['verify', 'toIterable'])
  }

  expectMethods('identify', services.identify, ['_identify', 'handleProtocol'])
  expectMethods('identify', services.identifyPush, ['_push', 'sendPushMessage', 'handleProtocol'])

  expectMethods('gossipsub', gossip, ['getMeshPeers', 'heartbeat'])
  expectMethods('gossipsub', gossip, ['sendRpc', 'createOutboundStream', 'handlePeerReadStreamError', 'removePeer'])
  expectMethods('gossipsub', gossip.score, ['background'])

  // The keyring mutates this map. If libp2p returned a copy, peers could still connect with replaced secrets.
  const encrypters = upgrader.getConnectionEncrypters()
  if (encrypters !== upgrader.getConnectionEncrypters()) throw changed('libp2p', 'encrypters')

  const createTransport = tcp()
  await checkConnection(createTransport({ logger }), upgrader)
}

const rawMethods = ['onData', 'sendData']

/** Builds an ordinary connection on an unconnected socket, and checks its internals. */
async function checkConnection(transport: Transport, upgrader: Upgrader): Promise<void> {
  const socket = new Socket()
  const [muxerFactory] = upgrader.getStreamMuxers().values()
  const remotePeer = libp2pPeerId(peerIdOf(newIdentity()))

  // The transport passes its raw connection only to the upgrader, so that is where to inspect it.
  const upgradeOutbound = (raw: MultiaddrConnection, options: UpgraderOptions) => {
    if (socketOf(raw) !== socket) throw changed('tcp', 'socket')
    if (rawStream(raw).readStatus !== 'readable') throw changed('utils', 'readStatus')
    expectMethods('tcp', raw, rawMethods)

    return upgrader.upgradeOutbound(raw, { ...options, muxerFactory: muxerFactory!, skipEncryption: true, remotePeer })
  }

  const { signal } = new AbortController()
  const checkingUpgrader: Upgrader = Object.create(upgrader, { upgradeOutbound: { value: upgradeOutbound } })
  const address = multiaddr('/ip4/127.0.0.1/tcp/1')

  try {
    const connection = await dialOver(transport, socket, address, { signal, upgrader: checkingUpgrader })
    const muxer = muxerOf(connection)
    expectMethods('yamux', muxer, ['ping', 'getRTT'])

    const stream = await muxer.createStream({ signal })
    expectMethods('yamux', stream, [...rawMethods, 'sendWindowUpdate'])
  } finally {
    socket.destroy()
  }
}

function expectMethods(where: string, part: object | undefined, names: string[]): void {
  const missing = names.find((name) => typeof (part as Record<string, unknown> | undefined)?.[name] !== 'function')
  if (missing !== undefined) throw changed(where, missing)
}

function changed(where: string, part: string): NetError {
  return new NetError(
    'LIBP2P_CHANGED',
    `potluck does not work with the installed version of libp2p ('${part}' of ${where} has changed): reinstall potluck with the versions in its package-lock.json ('npm ci'), or adapt src/network/p2p/libp2p/internals.ts`,
  )
}
