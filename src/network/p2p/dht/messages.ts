// Messages of the Kademlia DHT that potluck sends itself, as protobuf (libp2p specs, kad-dht: RPC messages). libp2p
// does the rest of the protocol.
import { frameOf } from '../../../base/frames.ts'
import { bytesField, firstField, varintField } from '../../../base/protobuf.ts'

// The protobuf field numbers of three messages, and the values of the `type` field.
const message = { type: 1, key: 2, record: 3, providers: 9 } as const
const peer = { id: 1, addresses: 2 } as const
const record = { key: 1, value: 2, received: 5 } as const
const types = { putValue: 0, getValue: 1, addProvider: 2, findNode: 4, ping: 5 } as const

/** Encodes this peer's reusable entry for ADD_PROVIDER. `peerId` is a multihash; `addresses` are binary multiaddrs. */
export function providerEntry(peerId: Uint8Array, addresses: Uint8Array[]): Uint8Array {
  const own = [...bytesField(peer.id, peerId), ...addresses.flatMap((address) => bytesField(peer.addresses, address))]
  return Buffer.concat(bytesField(message.providers, ...own))
}

/** A length-prefixed ADD_PROVIDER. The server sends no response. */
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
