// Advice for when no hub can serve a link to browsers. Most of these texts continue a sentence that begins with the
// hub's name.

import { advise } from '../base/suggestions.ts'
import * as commands from './commands.ts'

const enable = advise`run '${commands.config('hub.links', 'true')}' there`

export const noHub = advise`a web link needs a hub on another machine, and none is connected; '${commands.doctor()}' checks yours, and '${commands.inviteHub()}' prints the invite for a new one. Then ${enable}`

export const off = advise`does not serve links: ${enable}, which lets it see the content of web links`

export const unsupported = advise`runs a release without web links, or has no HTTP port: upgrade it, and ${enable}`

export const noUrl = advise`has no URL for links: run '${commands.config('links.url', 'https://HOST')}' there`

export function unlisted(self: string): string {
  return `serves only the peers in its setting relay.peers: add ${self} there, and restart it`
}

export function unreached(url: string): string {
  return `does not answer at ${url}: check its firewall, its certificate and its setting links.url, and that its reverse proxy forwards /at/ to the routing API`
}
