// Finds out who could open each kind of link, so that the page can offer those that work. It probes the gateway and the
// hubs as the making of a link does, but stores nothing and gives nobody access.
import type { LinkInfo, LinkKinds } from '../../../api/links.ts'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { isLoopback } from '../../../core/address.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { worksElsewhere } from '../../../network/p2p/secrets/invite-addresses.ts'
import type { Online } from '../../node/online.ts'
import type { LinksDeps } from './links-deps.ts'
import { isOwnHub, webBase } from './web.ts'

export async function linkKinds(deps: LinksDeps, { signal }: Abortable): Promise<LinkKinds> {
  const online = deps.needOnline()
  const kindOf = async (base: Promise<Pick<LinkInfo, 'opens'>>): Promise<LinkKinds['web']> => {
    try {
      return { opens: (await base).opens }
    } catch (error) {
      signal?.throwIfAborted()
      return { opens: null, why: sentenceOf(error) }
    }
  }

  const [direct, web] = await Promise.all([kindOf(deps.opening.base({ signal })), kindOf(webBase(deps, { signal }))])
  return { direct, web, ticket: ticketKind(online), hasHub: online.knownHubs.wanted().length > 0 }
}

/** Judged by addresses alone. A test visit would make this machine receive guests although it has given no ticket. */
function ticketKind(online: Online): LinkKinds['ticket'] {
  const { network } = online.host
  const isBlocked = online.host.status().rendezvous.state === 'blocked'
  const own = network.addresses().filter((address) => !(isBlocked && isRendezvous(address)))
  const hubs = network.connected().filter(({ peer, relayed }) => !relayed && isOwnHub(online, peer))
  const addresses = [...own, ...hubs.map(({ remote }) => remote)]

  if (addresses.length === 0) return { opens: null, why: 'this machine has no address that a guest could connect to' }
  if (addresses.some((address) => worksElsewhere(address) || isRendezvous(address))) return { opens: 'everybody' }
  return { opens: addresses.every(isLoopback) ? 'machine' : 'home' }
}
