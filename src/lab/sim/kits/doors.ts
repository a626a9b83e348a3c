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

/** The messages that one end of a channel has not read yet. Undefined marks the end of the stream. */
interface Inbox {
  messages: (Uint8Array[] | undefined)[]
  wakeReader: () => void
}

const newInbox = (): Inbox => ({ messages: [], wakeReader: () => {} })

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

      const [holderEnd, visitorEnd] = this.#connectedChannels(service, identity, holder.peer)
      handler(holderEnd, () => {}, identity).then(() => holderEnd.close(), holderEnd.abort)
      return visitorEnd
    }
    return { identity, envelopes: simulatedEnvelopes(identity), knock }
  }

  /** The two ends of a stream. The remote peer of the first end is `first`, and that of the second is `second`. */
  #connectedChannels(protocol: string, first: PeerId, second: PeerId): [Channel, Channel] {
    const broken = new AbortController()

    const endOf = (peer: PeerId, ownInbox: Inbox, otherInbox: Inbox): Channel => {
      const push = (pieces: Uint8Array[] | undefined): void => {
        broken.signal.throwIfAborted()
        otherInbox.messages.push(pieces)
        otherInbox.wakeReader()
      }

      return {
        peer,
        protocol,
        gone: broken.signal,
        write: async (pieces) => {
          this.sent.push(Buffer.concat(pieces))
          push([Buffer.concat(pieces)])
        },
        async read({ signal } = {}) {
          if (ownInbox.messages.length === 0) {
            const arrival = new Promise<void>((resolve) => {
              ownInbox.wakeReader = resolve
            })
            await abortable(abortable(arrival, broken.signal), signal)
          }
          return ownInbox.messages.shift()
        },
        close: async () => {
          if (!broken.signal.aborted) push(undefined)
        },
        abort: (reason) => broken.abort(reason),
      }
    }

    const firstInbox = newInbox()
    const secondInbox = newInbox()
    return [endOf(first, firstInbox, secondInbox), endOf(second, secondInbox, firstInbox)]
  }
}
