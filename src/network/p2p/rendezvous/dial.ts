// Connects to a rendezvous address. The rendezvous is a DHT (hyperdht) that finds a machine by its key, after which
// both sides punch a hole through their NATs. A failure is given as one of a few causes, so that `doctor` and `join`
// can say what to do.
import type { Multiaddr } from '@multiformats/multiaddr'
import { abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { abandoned } from '../../../base/failures.ts'
import { parseRendezvous } from '../../../core/rendezvous.ts'
import { NetError } from '../errors.ts'
import { RendezvousConnection } from './connection.ts'
import { type DhtNode, openDhtNode } from './hyperdht.ts'
import { rendezvousLimits } from './limits.ts'

const sentences = {
  blocked: 'no node of the rendezvous answers: this network may block UDP, or the bootstrap nodes are down',
  symmetric:
    'both machines seem to be behind symmetric NATs, which the rendezvous cannot cross: forward a port to one member, or add a hub',
  absent: 'that machine is not at the rendezvous: it is not running, has the rendezvous off, or its network blocks UDP',
  unpunched: 'that machine is at the rendezvous, but punching a hole through the routers failed',
}

export class RendezvousFailure extends NetError {
  readonly why: keyof typeof sentences

  constructor(why: keyof typeof sentences) {
    super('DIAL_FAILED', sentences[why], { retryable: true })
    this.why = why
  }
}

/** Whether the node has finished bootstrapping and cannot reach any other DHT node. */
export function isCutOff(dht: DhtNode): boolean {
  return dht.bootstrapped && (dht.nodes.length === 0 || !dht.online)
}

/** Throws a RendezvousFailure, or the signal's reason. */
export async function dialThrough(
  dht: DhtNode,
  address: Multiaddr,
  signal: AbortSignal,
): Promise<RendezvousConnection> {
  await abortable(dht.fullyBootstrapped(), signal)
  const key = Buffer.from(parseRendezvous(address.toString())!.key, 'base64url')

  let isPunching = false
  const holepunch = (): boolean => {
    isPunching = true
    return true
  }
  // Machines of one network connect over TCP, so the DHT need not carry local addresses.
  const stream = dht.connect(key, { localConnection: false, holepunch })

  const opened = Promise.withResolvers<void>()
  stream.on('open', opened.resolve)
  stream.on('error', opened.reject)
  stream.on('close', () => opened.reject(new Error('closed')))

  try {
    await abortable(opened.promise, signal)
    return new RendezvousConnection(stream, address, 'outbound')
  } catch (error) {
    stream.destroy()
    signal.throwIfAborted()
    throw new RendezvousFailure(causeOf(error, dht, { isPunching }))
  }
}

function causeOf(error: unknown, dht: DhtNode, { isPunching }: { isPunching: boolean }): RendezvousFailure['why'] {
  if (isCutOff(dht)) return 'blocked'

  // hyperdht reports two symmetric NATs as a plain abort. Assume that cause if our own NAT is symmetric and the
  // attempt failed before punching began.
  const code = codeOf(error)
  if (dht.randomized && !isPunching && code?.startsWith('HOLEPUNCH_')) return 'symmetric'

  const isAbsent = code === 'PEER_NOT_FOUND' || code === 'PEER_CONNECTION_FAILED'
  return isAbsent ? 'absent' : 'unpunched'
}

/**
 * Dials from a machine without a running `Host`. It joins the DHT that the address names until the connection closes.
 * Throws what `dialThrough` throws, and RENDEZVOUS_UNAVAILABLE.
 */
export async function visit(clock: Clock, address: Multiaddr, signal: AbortSignal): Promise<RendezvousConnection> {
  const dht = openDhtNode(parseRendezvous(address.toString())!.nodes)
  const leave = (): void => {
    dht.destroy({ force: true }).catch(abandoned)
  }

  for (let tries = 1; ; tries++) {
    try {
      if (tries > 1) await sleep(clock, rendezvousLimits.visitRetryMs, signal)

      const connection = await dialThrough(dht, address, signal)
      connection.addEventListener('close', leave)
      return connection
    } catch (error) {
      const isTransient = error instanceof RendezvousFailure && error.why !== 'blocked'
      if (isTransient && tries < rendezvousLimits.visitTries) continue

      leave()
      throw error
    }
  }
}
