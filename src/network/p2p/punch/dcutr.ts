// One run of hole punching on either side, as DCUtR specifies it (libp2p specs, relay/DCUtR.md): agree over the relay,
// then dial at the same moment. Dialing and streams are passed in, so tests can run it in virtual time.
//
// The side that received the relayed connection starts, since that is the one that cannot be dialed. It acts as the
// server of the new connection, because a TCP simultaneous open has no roles. Each attempt has a stream of its own: the
// specification would reuse one, but go-libp2p and rust-libp2p answer once per stream.
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { abandoned } from '../../../base/failures.ts'
import { ByteReader } from '../../../base/frames.ts'
import type { Channel } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { decodePunch, encodePunch, type PunchMessage } from './messages.ts'

export const punchProtocol = '/libp2p/dcutr'

/** The network operations that both sides of a hole punch need. */
export interface PunchSide {
  /** The external addresses of the port that we dial from. Throws DIAL_FAILED if no peer has reported one. */
  observedAddresses(): Multiaddr[]
  /** Filters the other peer's addresses to those that we may dial. */
  allowed(addresses: Multiaddr[]): Multiaddr[]
  /** Dials all addresses from the observed port until one connects. Throws if none does. */
  dial(addresses: Multiaddr[], role: 'client' | 'server', signal: AbortSignal): Promise<void>
}

export interface PunchStarter extends PunchSide {
  /** Tries an ordinary dial. Returns false if there is no address to try, or the peer does not answer. */
  dialDirectly(signal: AbortSignal): Promise<boolean>
  /** A new stream over the relay. */
  open(options: Abortable): Promise<Channel>
}

/** How the direct connection was made: by an ordinary dial, or by a hole punch after `tries` attempts. */
export type Punched = { way: 'dialed' } | { way: 'punched'; tries: number }

/** Runs the starting side. Throws DIAL_FAILED if every attempt fails. An error on the stream is thrown at once. */
export async function startPunch(
  { clock, side }: { clock: Clock; side: PunchStarter },
  options: Abortable = {},
): Promise<Punched> {
  const directDial = withPunchDeadline(clock, networkTimes.punchPlainMs, (signal) => side.dialDirectly(signal), options)
  const isDialed = await directDial.catch(() => false)
  if (isDialed) return { way: 'dialed' }
  options.signal?.throwIfAborted()

  let failure: unknown
  for (let tries = 1; tries <= networkLimits.punchTries; tries++) {
    const { addresses, halfWayMs } = await coordinateAsStarter(clock, side, options)

    // Wait half a round trip, until our SYNC reaches the other side, so that both sides dial at the same moment.
    await sleep(clock, halfWayMs, options.signal)

    const dial = (signal: AbortSignal) => side.dial(addresses, 'server', signal)
    try {
      await withPunchDeadline(clock, networkTimes.punchDialMs, dial, options)
      return { way: 'punched', tries }
    } catch (error) {
      options.signal?.throwIfAborted()
      failure = error
    }
  }

  throw new NetError('DIAL_FAILED', `hole punching failed: ${sentenceOf(failure)}`, { cause: failure })
}

/** The responding side. `channel` is the request's stream. Throws if the stream breaks or no dial succeeds. */
export async function answerPunch(
  { clock, side }: { clock: Clock; side: PunchSide },
  channel: Channel,
  options: Abortable = {},
): Promise<void> {
  const coordinate = async (signal: AbortSignal) => {
    const read = messageReader(channel, signal)

    const request = await read('connect')
    const allowed = side.allowed(request.addresses)
    if (allowed.length === 0) throw noAddress()

    await channel.write([encodePunch({ type: 'connect', addresses: side.observedAddresses() })], { signal })
    await read('sync')
    return allowed
  }
  const addresses = await withPunchDeadline(clock, networkTimes.punchCoordinationMs, coordinate, options)

  // Dial without waiting for the close: the other side starts half a round trip after it sent SYNC.
  void channel.close().catch(abandoned)
  await withPunchDeadline(clock, networkTimes.punchDialMs, (signal) => side.dial(addresses, 'client', signal), options)
}

/** Exchanges addresses, measures the round-trip time, and sends SYNC, on which the other side dials. */
async function coordinateAsStarter(
  clock: Clock,
  side: PunchStarter,
  options: Abortable,
): Promise<{ addresses: Multiaddr[]; halfWayMs: number }> {
  const talk = async (signal: AbortSignal) => {
    const observedAddresses = side.observedAddresses()
    const channel = await side.open({ signal })

    try {
      const read = messageReader(channel, signal)
      const startMs = clock.monotonicMs()
      await channel.write([encodePunch({ type: 'connect', addresses: observedAddresses })], { signal })
      const answer = await read('connect')
      const halfWayMs = (clock.monotonicMs() - startMs) / 2

      const addresses = side.allowed(answer.addresses)
      if (addresses.length === 0) throw noAddress()

      await channel.write([encodePunch({ type: 'sync' })], { signal })
      void channel.close().catch(abandoned)
      return { addresses, halfWayMs }
    } catch (error) {
      channel.abort(error as Error)
      throw error
    }
  }

  return await withPunchDeadline(clock, networkTimes.punchCoordinationMs, talk, options)
}

/** Returns a function that reads the next message, and throws STREAM_BROKEN unless it has the given type. */
function messageReader(channel: Channel, signal: AbortSignal) {
  const bytes = new ByteReader((options) => channel.read(options))

  return async <Type extends PunchMessage['type']>(type: Type): Promise<PunchMessage & { type: Type }> => {
    const frame = await bytes.frame(networkLimits.punchMessageBytesMax, { signal })
    const message = frame && decodePunch(frame)

    if (message?.type !== type)
      throw new NetError(
        'STREAM_BROKEN',
        `the other peer did not send the expected hole punching message ${type.toUpperCase()}`,
      )

    return message as PunchMessage & { type: Type }
  }
}

function withPunchDeadline<T>(
  clock: Clock,
  limitMs: number,
  work: (signal: AbortSignal) => Promise<T>,
  options: Abortable,
): Promise<T> {
  return withDeadline(clock, limitMs, 'punching a hole', work, options)
}

function noAddress(): NetError {
  return new NetError('DIAL_FAILED', 'the other peer has no address that could be dialed')
}
