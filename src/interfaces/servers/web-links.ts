// Connects both ends of web links to a peer, also after it has joined another cluster. A *hub*, a reachable peer,
// forwards a visitor's request to the link's *owner*. The code that answers or forwards a request is loaded for the
// first visitor.
import { systemClock as clock } from '../../base/clock.ts'
import { abandoned, logged } from '../../base/failures.ts'
import { lazy } from '../../base/lazy.ts'
import { CoreError } from '../../core/block.ts'
import type { Channel, HandlerOptions } from '../../core/ports.ts'
import type { Online } from '../../peer/node/online.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { isOwnHub } from '../../peer/sharing/links/web.ts'
import {
  offerProtocol,
  offerState,
  offers,
  visitProtocol,
  webLimits,
  writeHead,
} from '../../peer/sharing/links/web-protocol.ts'
import type { ForwardVisit } from '../http/routing-server.ts'

/** Answers the visitors that this peer's hubs pass on. Returns a function that stops it. */
export function answerVisits(peer: LocalPeer): () => void {
  const { links, reading, thumbnails } = peer
  const owner = lazy(async () => {
    const { WebLinkOwner } = await import('../gateway/links/web-owner.ts')
    return new WebLinkOwner({ links, reading, thumbnails, clock })
  })

  // Allow twice the hub's limit, because streams that it has dropped stay open on this side a little longer.
  return handleWhileOnline(
    peer,
    visitProtocol,
    { streamsMax: 2 * webLimits.requestsPerOwner },
    async (channel, online) => {
      // Anybody else could invent visitors' addresses, and so evade their limits.
      if (!isOwnHub(online, channel.peer))
        throw new CoreError('NOT_ADMITTED', `${channel.peer} is not a hub of this peer`)

      channel.resetUnlessClosed?.()
      channel.followReader?.()
      const webOwner = await owner()
      await webOwner.answer(channel)
    },
  )
}

/** Tells peers whether and where this hub serves their links. Returns a function that stops it. */
export function offerLinks(hub: LocalPeer, port: number): () => void {
  return handleWhileOnline(hub, offerProtocol, { streamsMax: webLimits.requestsPerOwner }, async (channel) => {
    const state = offerState(hub.settings, channel.peer)
    const url = state === 'on' ? hub.settings['links.url'] : ''

    await writeHead(channel, offers, { state, url, port })
    await channel.close()
  })
}

export function forwardVisits(hub: LocalPeer): ForwardVisit {
  const forwarder = lazy(async () => {
    const { WebLinkHub } = await import('../gateway/links/web-hub.ts')
    return new WebLinkHub({
      host: () => hub.rpc.deps.needOnline().host,
      serves: (owner) => offerState(hub.settings, owner) === 'on',
      clock,
    })
  })

  return async (visit) => (await forwarder()).forward(visit)
}

function handleWhileOnline(
  peer: LocalPeer,
  protocol: string,
  options: HandlerOptions,
  handler: (channel: Channel, online: Online) => Promise<void>,
): () => void {
  return peer.follow((online) => {
    const handling = online.host.network
      .handle(protocol, options, (channel) => handler(channel, online))
      .catch(logged(online.log, 'serve web links'))

    return () => {
      handling.then((stop) => stop?.()).catch(abandoned)
    }
  })
}
