// Connects to a ticket's owner at its *door*, the listener for peers outside its cluster. It uses a new identity each
// time, and whichever address answers first.
import { type Abortable, linkedController } from '../../../../base/abort.ts'
import { type Clock, sleep } from '../../../../base/clock.ts'
import { sentenceOf } from '../../../../base/errors.ts'
import type { Log } from '../../../../base/log.ts'
import type { Channel } from '../../../../core/ports.ts'
import { parseAddress, peerOfAddress } from '../../../../network/p2p/addresses.ts'
import { forwardGuestService } from '../../../../network/p2p/door/forward.ts'
import { knock, knockThrough } from '../../../../network/p2p/door/knock.ts'
import type { GuestTicket } from '../../../../network/p2p/door/ticket.ts'
import { newIdentity } from '../../../../network/p2p/identity.ts'
import { NodeError } from '../../../home/errors.ts'
import { guestTimes } from '../limits.ts'
import { linkService } from '../messages.ts'
import { isInLocalNetwork, searchLocally } from './local-search.ts'

export interface DialDeps {
  clock: Clock
  log: Log
  /** Also look for the owner in the local network. */
  mdns?: boolean
}

/** How messages speak of a ticket's owner. To a guest who uploads, the sender is the guest. */
export interface OwnerWords {
  name: string
  stopped: string
  /** Why a ticket may have ended. */
  ended: string
}

export const asSender: OwnerWords = {
  name: 'the sender',
  stopped: 'has stopped sending',
  ended: 'has revoked it, has stopped sending, or has changed a file',
}
export const asReceiver: OwnerWords = {
  name: "the link's owner",
  stopped: 'has stopped potluck',
  ended: 'has revoked it',
}

/** Throws LINK_UNAVAILABLE. */
export async function knockAt(
  deps: DialDeps,
  { peer, addresses }: Pick<GuestTicket, 'peer' | 'addresses'>,
  options: Abortable,
  owner: OwnerWords = asSender,
): Promise<{ channel: Channel; address: string }> {
  const { controller, detach } = linkedController(options.signal)
  const { signal } = controller

  const attempt = async (address: string, index: number): Promise<{ channel: Channel; address: string }> => {
    await sleep(deps.clock, index * guestTimes.staggerMs, signal)

    const visit = { identity: newIdentity(), address, service: linkService, signal }
    // An address that names a peer is that of another machine, which forwards the connection to the owner.
    const channel = peerOfAddress(parseAddress(address))
      ? await knockThrough(deps, { ...visit, peer, route: forwardGuestService })
      : await knock(deps, { ...visit, address: `${address}/p2p/${peer}` })

    if (signal.aborted) channel.abort(signal.reason)
    signal.throwIfAborted()
    controller.abort(new Error('another address has answered'))
    return { channel, address }
  }

  const attemptLocally = async (): ReturnType<typeof attempt> => {
    await sleep(deps.clock, guestTimes.redialMs, signal)

    const newAddresses = (await searchLocally(deps, peer, signal)).filter((address) => !addresses.includes(address))
    return await Promise.any(newAddresses.map(attempt)).catch(() => {
      throw new NodeError('LINK_UNAVAILABLE', 'it was not found in this local network')
    })
  }

  try {
    const attempts = addresses.map(attempt)
    if (deps.mdns && addresses.some(isInLocalNetwork)) attempts.push(attemptLocally())
    return await Promise.any(attempts)
  } catch (error) {
    options.signal?.throwIfAborted()

    // The owner's temporary ID means nothing to a guest.
    const sentences = (error as AggregateError).errors.map((cause) =>
      sentenceOf(cause).replaceAll(`/p2p/${peer}`, '').replaceAll(peer, owner.name),
    )
    const reasons = [...new Set(sentences)].slice(0, 3).join('; ')
    const why = `${owner.name} cannot be reached: it ${owner.stopped}, is offline, or is in a network that is closed to you (${reasons})`
    throw new NodeError('LINK_UNAVAILABLE', why, { retryable: true })
  } finally {
    detach()
  }
}
