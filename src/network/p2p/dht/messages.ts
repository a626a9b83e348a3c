// Messages of the Kademlia DHT that potluck sends itself, as protobuf (libp2p specs, kad-dht: RPC messages). libp2p
// does the rest of the protocol.
import { frameOf } from '../../../base/frames.ts'
import { bytesField, fields, firstField, varintField } from '../../../base/protobuf.ts'
import type { KadPeer } from '../libp2p/internals.ts'

// The protobuf field numbers of three messages, and the values of the `type` field.
const message = { type: 1, key: 2, record: 3, closer: 8, providers: 9 } as const
const peer = { id: 1, addresses: 2 } as const
const record = { key: 1, value: 2, received: 5 } as const
const types = { putValue: 0, getValue: 1, addProvider: 2, findNode: 4, ping: 5 } as const

/** Encodes this peer's reusable entry for ADD_PROVIDER. `peerId` is a multihash; `addresses` are binary multiaddrs. */
export function providerEntry(peerId: Uint8Array, addresses: Uint8Array[]): Uint8Array {
  const own = [...bytesField(peer.id, peerId), ...addresses.flatMap((address) => bytesField(peer.addresses, address))]
  return Buffer.concat(bytesField(message.providers, ...own))
}

/** A length-prefixed ADD_PROVIDER. The specification has the server echo it, but most send nothing. */
export function addProviderMessage(key: Uint8Array, entry: Uint8Array): Uint8Array {
  return frameOf([...head(types.addProvider, key), entry])
}

/** A length-prefixed FIND_NODE. The server responds after it has processed all earlier messages on the stream. */
export function findNodeMessage(key: Uint8Array): Uint8Array {
  return frameOf(head(types.findNode, key))
}

/** A length-prefixed PING, which the server echoes in its turn. The specification lets a server refuse it. */
export function pingMessage(): Uint8Array {
  return frameOf(varintField(message.type, types.ping))
}

/** A length-prefixed PUT_VALUE. A server that stores the record echoes the message. */
export function putValueMessage(key: Uint8Array, value: Uint8Array): Uint8Array {
  return frameOf([...head(types.putValue, key), ...bytesField(message.record, value)])
}

/** A length-prefixed GET_VALUE. */
export function getValueMessage(key: Uint8Array): Uint8Array {
  return frameOf(head(types.getValue, key))
}

/** The value in an answer, if there is one. Throws PROTOBUF_INVALID. */
export function valueIn(answer: Uint8Array): Uint8Array | undefined {
  const storedRecord = firstField(answer, message.record)
  return storedRecord && valueOfRecord(storedRecord)
}

/** Whether an answer is the echo of an ADD_PROVIDER. Throws PROTOBUF_INVALID. */
export function isProviderEcho(answer: Uint8Array): boolean {
  return fields(answer).some(({ number, value }) => number === message.type && value === types.addProvider)
}

/** The peers that an answer names, not yet validated. Throws PROTOBUF_INVALID. */
export function peersIn(answer: Uint8Array): { closer: KadPeer[]; providers: KadPeer[] } {
  const closer: KadPeer[] = []
  const providers: KadPeer[] = []

  for (const { number, bytes } of fields(answer)) {
    if (number === message.closer) closer.push(peerIn(bytes))
    else if (number === message.providers) providers.push(peerIn(bytes))
  }
  return { closer, providers }
}

function peerIn(entry: Uint8Array): KadPeer {
  const named: KadPeer = { id: new Uint8Array(), multiaddrs: [] }

  // Copy the bytes, because a view would keep the whole answer in memory.
  for (const { number, bytes } of fields(entry)) {
    if (number === peer.id) named.id = Uint8Array.from(bytes)
    else if (number === peer.addresses) named.multiaddrs.push(Uint8Array.from(bytes))
  }
  return named
}

/** Encodes a DHT record as servers store it: key, value and time of receipt. */
export function valueRecord(key: Uint8Array, value: Uint8Array, receivedMs: number): Uint8Array {
  // The format has nanoseconds, so pad the milliseconds with zeros.
  const received = new Date(receivedMs).toISOString().replace('Z', '000000Z')
  const parts = [
    ...bytesField(record.key, key),
    ...bytesField(record.value, value),
    ...bytesField(record.received, Buffer.from(received)),
  ]
  return Buffer.concat(parts)
}

/** Throws PROTOBUF_INVALID. */
export function valueOfRecord(bytes: Uint8Array): Uint8Array | undefined {
  return firstField(bytes, record.value)
}

function head(type: number, key: Uint8Array): Uint8Array[] {
  return [...varintField(message.type, type), ...bytesField(message.key, key)]
}
