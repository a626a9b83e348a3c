// Presents a potluck peer as the Helia node that OrbitDB expects. Entries become pins, so the cluster replicates and
// repairs them even while nobody has the database open.
import { buffer } from 'node:stream/consumers'

/** @typedef {import('../../src/index.ts').Peer} Peer */
/** @typedef {import('../../src/index.ts').ProtocolStream} ProtocolStream */
/** @typedef {{ signal?: AbortSignal }} Options */

/** @param {Peer} peer */
export function asHelia(peer) {
  const pins = {
    // OrbitDB asks this only to skip `add`. Pinning again is harmless.
    isPinned: async () => false,
    /** @param {object} cid @param {Options} options */
    async *add(cid, options) {
      yield await peer.pinAdd(`${cid}`, options)
    },
  }

  return { blockstore: peer.blockstore, pins, libp2p: new Libp2p(peer) }
}

class Libp2p extends EventTarget {
  #peer
  /** @type {Map<string, AsyncDisposable>} */
  #handlers = new Map()

  /** @param {Peer} peer */
  constructor(peer) {
    super()
    this.#peer = peer
    this.peerId = peer.identity().peerId
    this.services = { pubsub: new Pubsub(peer) }
  }

  /** @param {string} id @param {(stream: MessageStream, connection: { remotePeer: string }) => unknown} handler */
  async handle(id, handler) {
    const handling = this.#peer.protocols.handle(id, (stream) =>
      handler(new MessageStream(stream), { remotePeer: stream.peerId }),
    )
    this.#handlers.set(id, handling)
  }

  /** @param {string} id */
  async unhandle(id) {
    await this.#handlers.get(id)?.[Symbol.asyncDispose]()
    this.#handlers.delete(id)
  }

  /** @param {string} peerId @param {string} id @param {Options} options */
  async dialProtocol(peerId, id, options) {
    try {
      return new MessageStream(await this.#peer.protocols.dial(peerId, id, options))
    } catch (error) {
      // OrbitDB ignores a peer that has closed the database, and recognizes that by this name.
      const isUnsupported = error instanceof Error && 'code' in error && error.code === 'PROTOCOL_UNSUPPORTED'
      throw isUnsupported ? Object.assign(new Error(error.message), { name: 'UnsupportedProtocolError' }) : error
    }
  }
}

class Pubsub extends EventTarget {
  #peer
  /** @type {Map<string, AsyncGenerator[]>} */
  #subscriptions = new Map()

  /** @param {Peer} peer */
  constructor(peer) {
    super()
    this.#peer = peer
  }

  /** @param {string} topic @param {Uint8Array} data */
  publish(topic, data) {
    return this.#peer.topics.publish(topic, data)
  }

  /** @param {string} topic */
  subscribe(topic) {
    const messages = this.#peer.topics.subscribe(topic)
    const changes = this.#peer.topics.watchSubscribers(topic)
    this.#subscriptions.set(topic, [messages, changes])

    void this.#forward('message', messages, ({ data }) => ({ topic, data }))
    // A disconnection is such a change too, so OrbitDB needs no 'peer:disconnect'.
    void this.#forward('subscription-change', changes, ({ peerId, subscribed }) => ({
      peerId,
      subscriptions: [{ topic, subscribe: subscribed }],
    }))
  }

  /** @param {string} topic */
  async unsubscribe(topic) {
    for (const items of this.#subscriptions.get(topic) ?? []) await items.return(undefined)
    this.#subscriptions.delete(topic)
  }

  /** @template T @param {string} type @param {AsyncIterable<T>} items @param {(item: T) => object} detailOf */
  async #forward(type, items, detailOf) {
    for await (const item of items) this.dispatchEvent(new CustomEvent(type, { detail: detailOf(item) }))
  }
}

/** OrbitDB takes each chunk of a stream for one entry. Streams do not keep chunks apart, so each gets a length. */
class MessageStream {
  #stream
  /** @type {Uint8Array[]} */
  #unsent = []

  /** @param {ProtocolStream} stream */
  constructor(stream) {
    this.#stream = stream
  }

  /** @param {Uint8Array} bytes */
  send(bytes) {
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.byteLength)
    this.#unsent.push(length, bytes)
  }

  async close() {
    const writer = this.#stream.writable.getWriter()
    for (const bytes of this.#unsent) await writer.write(bytes)
    await writer.close()
  }

  async *[Symbol.asyncIterator]() {
    let rest = await buffer(this.#stream.readable)

    while (rest.byteLength > 0) {
      const end = 4 + rest.readUInt32BE()
      yield new Uint8Array(rest.subarray(4, end))
      rest = rest.subarray(end)
    }
  }
}
