// Simulated doors, the listeners for peers without the cluster secret. Such a peer, a "visitor", bypasses the simulated
// network: it reaches every machine that is running and awake, without delay.
import { abortable } from '../../../base/abort.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Channel } from '../../../core/ports.ts'
import type { DoorHandler } from '../../../network/p2p/door/door.ts'
import { NetError } from '../../../network/p2p/errors.ts'
import { identityFromSeed, peerIdOf } from '../../../network/p2p/identity.ts'
import type { Visitor } from '../../../peer/node/recovery.ts'
import type { Cluster } from '../cluster.ts'
import { simulatedEnvelopes } from '../proofs.ts'

export class Doors {
  /** Every message between visitors and holders. */
  readonly sent: Uint8Array[] = []
  readonly #cluster: Pick<Cluster<AsyncDisposable>, 'running'>
  /** The registered handlers, by peer ID and service. */
  readonly #handlers = new Map<string, DoorHandler>()

  constructor(cluster: Pick<Cluster<AsyncDisposable>, 'running'>) {
    this.#cluster = cluster
  }

  doorOf(peer: PeerId): { handle(service: string, handler: DoorHandler): () => void } {
    return {
      handle: (service, handler) => {
        const key = `${peer} ${service}`
        this.#handlers.set(key, handler)
        return () => {
          this.#handlers.delete(key)
        }
      },
    }
  }

  visitorOf(seed: Uint8Array): Visitor {
    const identity = peerIdOf(identityFromSeed(seed))
    const knock: Visitor['knock'] = async (address, service) => {
      const holder = this.#cluster
        .running()
        .find(({ machine, run }) => machine.address === address && !run!.clock.asleep)
      if (!holder) throw new NetError('DIAL_FAILED', `nothing answers at ${address}`)

      const handler = this.#handlers.get(`${holder.peer} ${service}`)
      if (!handler) throw new NetError('PROTOCOL_UNSUPPORTED', `${address} has no such service`)

      const { holderEnd, visitorEnd } = this.#connect(service, identity, holder.peer)
      handler(holderEnd, () => {}, identity).then(() => holderEnd.close(), holderEnd.abort)
      return visitorEnd
    }
    return { identity, envelopes: simulatedEnvelopes(identity), knock }
  }

  #connect(protocol: string, visitor: PeerId, holder: PeerId): { holderEnd: Channel; visitorEnd: Channel } {
    const stream = { protocol, broken: new AbortController(), sent: this.sent }
    const holderInbox = newInbox()
    const visitorInbox = newInbox()
    return {
      holderEnd: endOf(stream, visitor, { own: holderInbox, other: visitorInbox }),
      visitorEnd: endOf(stream, holder, { own: visitorInbox, other: holderInbox }),
    }
  }
}

/** What the two ends of a stream share. */
interface Stream {
  protocol: string
  broken: AbortController
  /** Receives a copy of every message. */
  sent: Uint8Array[]
}

/** The messages that one end of a stream has not read yet. Undefined marks the end of the stream. */
interface Inbox {
  messages: (Uint8Array[] | undefined)[]
  wakeReader: () => void
}

function newInbox(): Inbox {
  return { messages: [], wakeReader: () => {} }
}

/** One end of a stream. It reads from its own inbox, and writes to the other end's. */
function endOf(stream: Stream, remotePeer: PeerId, { own, other }: { own: Inbox; other: Inbox }): Channel {
  const { protocol, broken, sent } = stream
  const push = (pieces: Uint8Array[] | undefined): void => {
    broken.signal.throwIfAborted()
    other.messages.push(pieces)
    other.wakeReader()
  }

  return {
    peer: remotePeer,
    protocol,
    gone: broken.signal,
    write: async (pieces) => {
      sent.push(Buffer.concat(pieces))
      push([Buffer.concat(pieces)])
    },
    async read({ signal } = {}) {
      if (own.messages.length === 0) {
        const arrival = new Promise<void>((resolve) => {
          own.wakeReader = resolve
        })
        await abortable(abortable(arrival, broken.signal), signal)
      }
      return own.messages.shift()
    },
    close: async () => {
      if (!broken.signal.aborted) push(undefined)
    },
    abort: (reason) => broken.abort(reason),
  }
}
