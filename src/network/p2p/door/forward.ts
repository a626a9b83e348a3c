// Forwards a visitor, a machine without a cluster key, to a member that it cannot dial, through a peer that it can
// dial. The visitor ends up at the member's "door", its listener for such machines.
//
// There are two routes, with separate limits: one for machines that join the cluster, and one for "guests", which use a
// shared link. A peer forwards only to connected peers that opt in by supporting a route's protocol (the "targets"),
// and offers the route's service only while such a peer is connected.
import type { Libp2p } from '@libp2p/interface'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { ByteReader, frameOf, inParts } from '../../../base/frames.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel, Network } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import type { Libp2pNetwork } from '../network.ts'
import { plainPeerId } from '../peer-id.ts'
import type { RelayRateLimit } from '../relay/rate-limit.ts'
import type { Door, DoorHandler } from './door.ts'
import { doorLimits } from './limits.ts'

/** The forwarding member's door service. The visitor sends a framed PeerId, gets one byte back, then is forwarded. */
export const forwardService = '/potluck/forward/1'
/** The protocol from the forwarding member to the target peer, which passes the stream to `Door.receive`. */
export const forwardedProtocol = '/potluck/forwarded/1'

export const forwardGuestService = '/potluck/forward-guest/1'
/** Like `forwardedProtocol`, but the target first gets the guest's network ("site"), and answers with one byte. */
const forwardedGuestProtocol = '/potluck/forwarded-guest/1'

const goAhead = (): Uint8Array[] => [Uint8Array.of(1)]

interface ForwardDeps {
  node: Libp2p
  network: Pick<Libp2pNetwork, 'speaks' | 'open'>
  door: Pick<Door, 'handle'>
  clock: Clock
}

interface GuestTerms {
  rateLimit: Pick<RelayRateLimit, 'forGuests'>
  relaysFor: (peer: PeerId) => boolean
}

/** Starts forwarding machines that join. Returns a function that stops it. */
export function forwardVisitors({ node, network, door, clock }: ForwardDeps): () => void {
  const isTarget = (peer: PeerId): boolean => network.speaks(peer, forwardedProtocol)
  const service = new OnDemandService(isTarget, () => door.handle(forwardService, handler))
  let visitsUnderWay = 0

  const forward = async (visitor: Channel, accept: () => void, signal: AbortSignal): Promise<void> => {
    const peer = (await readText(visitor, signal)) as PeerId
    if (!service.hasTarget(peer) || visitsUnderWay >= doorLimits.forwardedMax) return
    accept()

    visitsUnderWay++
    try {
      const target = await network.open(peer, [forwardedProtocol], { signal })
      await pipeBothWays(visitor, target, { clock, signal })
    } finally {
      visitsUnderWay--
    }
  }

  const handler: DoorHandler = (visitor, accept) =>
    withDeadline(clock, doorLimits.forwardMs, 'forwarding', (signal) => forward(visitor, accept, signal))

  service.start(node)
  return () => service.stop()
}

/**
 * Like `forwardVisitors`, for guests. A visit has no deadline here, because its target drops idle and refused guests.
 */
export function forwardGuests({ node, network, door, clock }: ForwardDeps, terms: GuestTerms): () => void {
  const isTarget = (peer: PeerId): boolean => terms.relaysFor(peer) && network.speaks(peer, forwardedGuestProtocol)
  const service = new OnDemandService(isTarget, () => door.handle(forwardGuestService, forward, { isForGuests: true }))

  const forward: DoorHandler = async (guest, accept, site) => {
    const signal = guest.gone
    const peer = (await readText(guest, signal)) as PeerId
    if (!service.hasTarget(peer)) return

    const target = await network.open(peer, [forwardedGuestProtocol], { signal })
    try {
      // Tell the target where the guest comes from, and wait for its go-ahead.
      await target.write([frameOf([Buffer.from(site)])], { signal })
      await target.read({ signal })
      accept()
    } catch (error) {
      target.abort(error as Error)
      throw error
    }

    // A slow guest must neither time out, nor fill the connection that all guests of the target share.
    for (const channel of [guest, target]) channel.followReader?.()
    await pipeBothWays(guest, target, {
      clock,
      rateLimit: terms.rateLimit,
      signal: AbortSignal.any([signal, target.gone]),
    })
  }

  service.start(node)
  return () => service.stop()
}

/** Lets the peers that this one `trusts` forward guests to this peer's door. Returns a function that stops it. */
export function receiveGuests(
  { network, door }: { network: Pick<Network, 'handle'>; door: Pick<Door, 'receive'> },
  { clock, trusts }: { clock: Clock; trusts: (peer: PeerId) => boolean },
): Promise<() => Promise<void>> {
  return network.handle(forwardedGuestProtocol, { streamsMax: doorLimits.guestsMax }, async (channel) => {
    if (!trusts(channel.peer))
      throw new NetError('PROTOCOL_UNSUPPORTED', 'only its own hubs forward guests to this peer')

    const site = await withDeadline(clock, doorLimits.acceptMs, 'forwarding', (signal) => readText(channel, signal))
    await channel.write(goAhead())

    channel.followReader?.()
    await door.receive(channel, site)
  })
}

/** Keeps a door service open only while some connected peer is a target. */
class OnDemandService {
  readonly #isTarget: (peer: PeerId) => boolean
  readonly #open: () => () => void
  readonly #targets = new Set<PeerId>()
  readonly #listening = new AbortController()
  /** Set while the service is open. */
  #close: (() => void) | undefined

  /** `open` opens the service, and returns the function that closes it. */
  constructor(isTarget: (peer: PeerId) => boolean, open: () => () => void) {
    this.#isTarget = isTarget
    this.#open = open
  }

  start(node: Libp2p): void {
    const { signal } = this.#listening
    node.addEventListener('peer:identify', ({ detail }) => this.#review(plainPeerId(detail.peerId)), { signal })
    node.addEventListener('peer:disconnect', ({ detail }) => this.#review(plainPeerId(detail)), { signal })
    for (const peer of node.getPeers()) this.#review(plainPeerId(peer))
  }

  stop(): void {
    this.#listening.abort()
    this.#close?.()
  }

  hasTarget(peer: PeerId): boolean {
    return this.#targets.has(peer)
  }

  #review(peer: PeerId): void {
    if (this.#isTarget(peer)) this.#targets.add(peer)
    else this.#targets.delete(peer)

    if (this.#targets.size > 0) {
      this.#close ??= this.#open()
    } else {
      this.#close?.()
      this.#close = undefined
    }
  }
}

async function readText(channel: Channel, signal: AbortSignal): Promise<string> {
  const frame = await new ByteReader((options) => channel.read(options)).frame(doorLimits.peerBytesMax, { signal })
  return Buffer.from(frame ?? []).toString()
}

/** Gives the visitor the go-ahead, then copies bytes in both directions until both have ended. */
async function pipeBothWays(
  visitor: Channel,
  target: Channel,
  { clock, rateLimit, signal }: { clock: Clock; rateLimit?: GuestTerms['rateLimit']; signal: AbortSignal },
): Promise<void> {
  const copy = async (from: Channel, to: Channel): Promise<void> => {
    for (let pieces = await from.read({ signal }); pieces; pieces = await from.read({ signal })) {
      for (const part of inParts(pieces, () => doorLimits.forwardedBytesMax)) {
        const partBytes = part.reduce((sum, { byteLength }) => sum + byteLength, 0)
        await rateLimit?.forGuests.take(partBytes, { signal })
        await to.write(part, { signal })
      }
    }

    await to.close({ signal })
  }

  try {
    await visitor.write(goAhead(), { signal })
    const directions = [copy(visitor, target), copy(target, visitor)]
    // Once one direction has ended, the other gets a limited time to finish.
    await Promise.race(directions)
    await withDeadline(clock, doorLimits.forwardMs, 'ending a visit', () => Promise.all(directions))
  } catch (error) {
    target.abort(error as Error)
    throw error
  }
}

/**
 * Called by a visitor to ask a member to forward the channel to the door of `peer`. Throws PROTOCOL_UNSUPPORTED if the
 * member declines.
 */
export async function askToForward(channel: Channel, peer: PeerId, signal: AbortSignal): Promise<void> {
  await channel.write([frameOf([Buffer.from(peer)])], { signal })

  const answer = await channel.read({ signal })
  if (!answer) throw new NetError('PROTOCOL_UNSUPPORTED', 'the member does not forward to that peer')
}
