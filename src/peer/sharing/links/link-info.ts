// Describes a stored link to its owner, with the address at which it opens. That is a URL at this machine's gateway or
// at a *hub* (a reachable peer that passes requests on), or only a *ticket* (a text for another person's potluck).
import { type LinkInfo, reaches } from '../../../api/links.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Link } from './link-table.ts'
import type { Base, LinkReachability } from './reachability.ts'

/** The base URL at the gateway. Undefined if there is no gateway, but some of the links work without one. */
export async function gatewayBase(
  reachability: LinkReachability,
  links: readonly Link[],
  options: Abortable,
): Promise<Base | undefined> {
  const someWorkWithoutGateway = links.some(({ web, ticket }) => web ?? ticket)
  return someWorkWithoutGateway && !reachability.hasGateway ? undefined : await reachability.base(options)
}

/** `gateway` is the base URL at this machine, where a web link opens too. */
export function infoOf(
  { secret, ref, name, isFolder, follows, madeMs, expiresMs, password, inbox, web, ticket }: Link,
  base: Base | undefined,
  gateway = base,
): LinkInfo {
  const urlOpens = (base ?? ticket)?.opens ?? 'machine'
  const ways = [urlOpens, ticket?.opens, gateway?.opens]
  const opens = reaches.findLast((reach) => ways.includes(reach)) ?? urlOpens

  return {
    url: !base && ticket ? ticket.text : `${base?.url ?? ''}/link/${secret}`,
    opens,
    ...(opens !== urlOpens && { urlOpens }),
    expires: expiresMs === undefined ? null : new Date(expiresMs).toISOString(),
    ref,
    name,
    type: isFolder ? 'directory' : 'file',
    follows,
    ...(web && { web: true }),
    ...(ticket && { ticket: ticket.text, ticketNote: ticket.note }),
    ...(ticket && !follows && !inbox && { snapshot: true }),
    password: password !== undefined,
    made: new Date(madeMs).toISOString(),
    ...(inbox && { upload: { maxSize: inbox.maxBytes, size: inbox.bytes, files: inbox.files } }),
    ...(base?.note !== undefined && { note: base.note }),
  }
}
