// Where the links of this machine might open, and what those who tried it say of that. Pure.
import { isIP } from 'node:net'
import type { LinkInfo } from '../../api/links.ts'
import { isLocalIp } from '../../network/p2p/ip.ts'

/** What links begin with there, and who could open them if nothing stands in the way. */
export interface Place {
  /** `http://192.168.1.7:8101` */
  url: string
  for: LinkInfo['opens']
  /** The address is this machine's own: that it opens here says nothing of firewalls. */
  isOwn: boolean
}

export interface Surroundings {
  /** Where the gateway listens: `http://0.0.0.0:8101`. */
  gateway: string
  /** What links begin with where a web server stands before the gateway; else empty. */
  publicUrl: string
  /** Where links are served to the home network, if they are. */
  home?: string | undefined
  /** IP addresses of this machine. */
  own: string[]
  /** IP addresses at which others reach it, also by way of a router. */
  told: string[]
}

/** Somebody has tried to open a link at a place. */
export interface Try {
  place: Place
  /** What people call the machine; undefined for this one. */
  by: string | undefined
  /** It is in another network. */
  isOutside: boolean
  opened: boolean
}

export interface Verdict {
  url: string
  opens: LinkInfo['opens']
  note: string
}

export function placesOf({ home, ...surroundings }: Surroundings): Place[] {
  const usual = gatewayPlaces(surroundings)
  if (home === undefined) return usual
  const own = surroundings.own.filter(isLocalIp).toSorted((a, b) => unlikelinessOf(a) - unlikelinessOf(b))
  const atHome = gatewayPlaces({ gateway: home, publicUrl: '', own, told: [] }).filter((place) => place.for === 'home')
  // Of places that are equally good, the first is chosen.
  return usual[0]!.for === 'machine' ? [...atHome, ...usual] : [...usual, ...atHome]
}

/** Routers give out 192.168 and 10; the other private ranges are mostly those of containers and VPNs. */
function unlikelinessOf(ip: string): number {
  return ip.startsWith('192.168.') ? 0 : ip.startsWith('10.') ? 1 : 2
}

function gatewayPlaces({ gateway, publicUrl, own, told }: Surroundings): Place[] {
  if (publicUrl !== '') return [{ url: publicUrl, for: reachOf(publicUrl), isOwn: own.includes(hostOf(publicUrl)) }]
  const host = hostOf(gateway)
  if (host !== '0.0.0.0' && host !== '::') return [{ url: gateway, for: reachOf(gateway), isOwn: true }]
  const { port } = new URL(gateway)
  const ips = [...new Set([...own, ...told])].filter((ip) => isIP(ip) === 4 && !ip.startsWith('127.'))
  const places = ips.map((ip) => {
    const url = `http://${ip}:${port}`
    return { url, for: reachOf(url), isOwn: own.includes(ip) }
  })
  return places.length > 0 ? places : [{ url: `http://127.0.0.1:${port}`, for: 'machine', isOwn: true }]
}

function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[|\]$/g, '')
}

function reachOf(url: string): Place['for'] {
  const host = hostOf(url)
  if (/(^|\.)localhost$/.test(host) || host.startsWith('127.') || host === '::1') return 'machine'
  if (isIP(host) !== 0) return isLocalIp(host) ? 'home' : 'everybody'
  return /\.(local|lan|home|internal|home\.arpa)$|^[^.]+$/.test(host) ? 'home' : 'everybody'
}

const ranks = { machine: 0, home: 1, everybody: 2 }

const ways = 'docs/reference/links.md says how everybody can: by a port, a web server with a certificate, or a hub'

const howToOpen =
  "'potluck config links.home 0.0.0.0:8103' opens links to your home network; docs/reference/links.md says how everybody can open them"

const noHomeAddress = `links.home is set, but does not answer at an address of a home network; ${ways}`

/** The place that most people can open, by what was tried. */
export function verdictOf(places: readonly Place[], tries: readonly Try[], { isHomeOpen = false } = {}): Verdict {
  const found = places.map((place) =>
    verdictAt(
      place,
      tries.filter((one) => one.place === place),
    ),
  )
  const known = found.filter((one) => one !== undefined)
  const [best] = known.toSorted((one, other) => ranks[other.opens] - ranks[one.opens] || other.proofs - one.proofs)
  const { url } = places[0]!
  if (!best)
    return {
      url,
      opens: 'machine',
      note: `nobody could open ${url}, also not this machine: is a web server there, and does it pass on /link/? ${ways}`,
    }
  const note = isHomeOpen && best.note === howToOpen ? noHomeAddress : best.note
  return { url: best.url, opens: best.opens, note }
}

function verdictAt(place: Place, tries: readonly Try[]): (Verdict & { proofs: number }) | undefined {
  const opened = tries.filter((one) => one.opened)
  if (opened.length === 0) return undefined
  const { url } = place
  const others = opened.filter(({ by }) => by !== undefined)
  const proofs = others.length
  if (place.for === 'machine')
    return {
      url,
      opens: 'machine',
      proofs,
      note: howToOpen,
    }
  const outside = others.find(({ isOutside }) => isOutside)
  // Through a router or a web server: what comes back came from outside.
  const isPublic = place.for === 'everybody' && (outside !== undefined || !place.isOwn)
  if (isPublic)
    return {
      url,
      opens: 'everybody',
      proofs,
      note: `${outside?.by ?? others[0]?.by ?? 'this machine'} has opened it at its public address`,
    }
  const [other] = others
  const asked = tries.filter(({ by }) => by !== undefined)
  if (other) return { url, opens: 'home', proofs, note: `${other.by} has opened it; ${ways}` }
  if (asked.length === 0) return { url, opens: 'home', proofs, note: `no other machine was there to try it; ${ways}` }
  return {
    url,
    opens: 'machine',
    proofs,
    note: `${asked[0]!.by} could not open it: a firewall on this machine may be in the way`,
  }
}
