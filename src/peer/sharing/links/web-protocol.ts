// The two protocols of web links, which a *hub* (a reachable peer) serves for a link's *owner*. With the first, a hub
// tells a peer where it would serve that peer's links. With the second, it passes one HTTP request to the owner: each
// side sends a head, and then a body that ends with the stream.
import type { Abortable } from '../../../base/abort.ts'
import { ByteReader, frameOf } from '../../../base/frames.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel } from '../../../core/ports.ts'
import { count, list, type Message, map, message, row, type TypeOf, text, word } from '../../../core/shapes.ts'
import type { Config } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'

export const offerProtocol = '/potluck/web-offer/1.0.0'
export const visitProtocol = '/potluck/web-visit/1.0.0'

export const webLimits = {
  /** A head has a URL or a file name, and a few short headers. */
  headBytesMax: 16 * 1024,
  headersMax: 32,
  /**
   * Concurrent requests to one owner. Each stalled one leaves at least 256 KiB unread, and with many more the hub would
   * stop reading from its connection to that owner.
   */
  requestsPerOwner: 32,
  /** How long a further request waits for one of those to end, and how often it checks. */
  slotWaitMs: 5_000,
  slotPollMs: 50,
  /** Concurrent requests to all owners, whose connections share a budget for unread data. */
  requestsMax: 64,
  /** Concurrent requests from one address: those of two browsers. */
  requestsPerVisitor: 12,
  /** Requests from one address: enough to scroll through a gallery. */
  visitorRate: { perSecond: 50, burst: 500 },
  /** A body is passed on in parts of this size, so that slow progress is noticed and the rate stays smooth. */
  partBytes: 64 * 1024,
  /** The hub drops a request that has made no progress for this long, as the gateway does. */
  idleMs: 120_000,
} as const

const refuse = (what: string): Error => new NodeError('REQUEST_INVALID', `a peer sent ${what}`)

const offer = map('offer', {
  state: word('state', ['on', 'off', 'unlisted']),
  /** The hub's `links.url`; empty if it has none. */
  url: text('URL', limits.refCharactersMax / 2),
  /** The port of its routing API; 0 behind a reverse proxy. */
  port: count('port', 65_535),
})
export type Offer = TypeOf<typeof offer>
export const offers = message(offer, { refuse })

const field = text('text', webLimits.headBytesMax)
const headers = list('list of headers', row('header', { name: field, value: field }), webLimits.headersMax)
export type HeaderList = TypeOf<typeof headers>

export const requestHeads = message(map('request', { method: field, url: field, address: field, headers }), { refuse })
export const replyHeads = message(map('reply', { status: count('status', 599), headers }), { refuse })

export function headerList(given: Record<string, unknown>): HeaderList {
  const present = Object.entries(given).filter(([, value]) => value !== undefined)
  return present.map(([name, value]) => ({ name, value: String(value) }))
}

/** Whether a hub with these settings serves the links of a connected peer. */
export function offerState(
  settings: Pick<Config, 'hub.links' | 'network' | 'relay.peers'>,
  owner: PeerId,
): Offer['state'] {
  if (!settings['hub.links']) return 'off'
  if (settings.network === 'private') return 'on'

  return settings['relay.peers'].some((peer) => peer === owner || peer === 'all') ? 'on' : 'unlisted'
}

export function writeHead<T>(channel: Channel, shape: Message<T>, head: T, options: Abortable = {}): Promise<void> {
  return channel.write([frameOf([shape.encode(head)])], options)
}

/** Reads the other side's head. `body` yields what follows it, and throws if the stream breaks. */
export async function readHead<T>(
  channel: Channel,
  shape: Message<T>,
  options: Abortable,
): Promise<{ head: T; body: () => AsyncGenerator<Uint8Array> }> {
  const reader = new ByteReader((readOptions) => channel.read(readOptions))
  const frame = await reader.frame(webLimits.headBytesMax, options)
  if (!frame) throw refuse('an empty stream')

  async function* body(): AsyncGenerator<Uint8Array> {
    while (!(await reader.atEnd(options))) yield await reader.exact(Math.min(reader.buffered, webLimits.partBytes))
  }

  return { head: shape.decode(frame), body }
}
