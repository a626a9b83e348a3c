// Lists the candidate base URLs for this machine's links, and chooses one from the results of probing them. Pure.
// A URL's *reach* says who can open it: only this `machine`, the local network (`home`), or `everybody`.
import { isIP } from 'node:net'
import * as commands from '../../../advice/commands.ts'
import type { LinkInfo } from '../../../api/links.ts'
import { isLocalIp } from '../../../network/p2p/ip.ts'

/** A candidate base URL, and who could reach it if no firewall interferes. */
export interface Place {
  /** `http://192.168.1.7:8101` */
  url: string
  /** The URL's reach, judging by its host alone. */
  for: LinkInfo['opens']
  /** The address is this machine's own, so a successful local probe says nothing about firewalls. */
  isOwn: boolean
}

export interface Surroundings {
  /** Where the gateway listens: `http://0.0.0.0:8101`. */
  gateway: string
  /** The base URL of links if the gateway is behind a reverse proxy; otherwise empty. */
  publicUrl: string
  /** The URL of the `links.home` listener for the local network, if it is open. */
  home?: string | undefined
  /** IP addresses of this machine. */
  own: string[]
  /** IP addresses at which others reach this machine, including through a router. */
  told: string[]
}

/** The result of one machine's probe of one candidate URL. */
export interface ProbeResult {
  place: Place
  /** The name of the probing machine; undefined for this one. */
  by: string | undefined
  /** The probing machine is in another network. */
  isOutside: boolean
  opened: boolean
}

export interface Verdict {
  url: string
  /** The URL's reach, according to the probes. */
  opens: LinkInfo['opens']
  note: string
}

/** The candidates in order of preference: `verdictOf` chooses the first of those that are equally good. */
export function placesOf(surroundings: Surroundings): Place[] {
  const gatewayCandidates = gatewayPlaces(surroundings)
  if (surroundings.home === undefined) return gatewayCandidates

  const localIps = surroundings.own.filter(isLocalIp).toSorted((a, b) => unlikelinessOf(a) - unlikelinessOf(b))
  const homeCandidates = listenerPlaces(surroundings.home, localIps).filter((place) => place.for === 'home')

  // The gateway is preferred, unless only this machine can reach it.
  const isGatewayLoopback = gatewayCandidates[0]!.for === 'machine'
  return isGatewayLoopback ? [...homeCandidates, ...gatewayCandidates] : [...gatewayCandidates, ...homeCandidates]
}

/**
 * Lower for addresses that are likelier to be in the local network. Routers assign 192.168 and 10; other ranges are
 * mostly containers and VPNs.
 */
function unlikelinessOf(ip: string): number {
  if (ip.startsWith('192.168.')) return 0
  if (ip.startsWith('10.')) return 1
  return 2
}

function gatewayPlaces({ gateway, publicUrl, own, told }: Surroundings): Place[] {
  if (publicUrl !== '') return [{ url: publicUrl, for: reachOf(publicUrl), isOwn: own.includes(hostOf(publicUrl)) }]

  return listenerPlaces(gateway, own, told)
}

/** The URL of a listener or, if it listens on all interfaces, one URL for each IPv4 address. Never empty. */
function listenerPlaces(listenerUrl: string, ownIps: string[], externalIps: string[] = []): Place[] {
  const host = hostOf(listenerUrl)
  if (host !== '0.0.0.0' && host !== '::') return [{ url: listenerUrl, for: reachOf(listenerUrl), isOwn: true }]

  const { port } = new URL(listenerUrl)
  const ips = [...new Set([...ownIps, ...externalIps])].filter((ip) => isIP(ip) === 4 && !ip.startsWith('127.'))
  const places = ips.map((ip) => {
    const url = `http://${ip}:${port}`
    return { url, for: reachOf(url), isOwn: ownIps.includes(ip) }
  })

  return places.length > 0 ? places : [{ url: `http://127.0.0.1:${port}`, for: 'machine', isOwn: true }]
}

function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[|\]$/g, '')
}

function reachOf(url: string): Place['for'] {
  const host = hostOf(url)
  const isLoopback = /(^|\.)localhost$/.test(host) || host.startsWith('127.') || host === '::1'
  if (isLoopback) return 'machine'
  if (isIP(host) !== 0) return isLocalIp(host) ? 'home' : 'everybody'

  // A name with a suffix for local networks, or without any dot.
  const isLocalName = /\.(local|lan|home|internal|home\.arpa)$|^[^.]+$/.test(host)
  return isLocalName ? 'home' : 'everybody'
}

const ranks = { machine: 0, home: 1, everybody: 2 }

const internetAdvice =
  'docs/reference/links.md explains how to make links work from the internet: with an open port, a web server with a certificate, or a hub'

const localNetworkAdvice = `'${commands.configLinksHome('0.0.0.0:8103')}' makes links work in your local network; docs/reference/links.md explains how to make them work from the internet`

const noHomeAddress = `links.home is set, but this machine does not answer at a local network address; ${internetAdvice}`

/** Chooses the URL that the most people can reach, according to the probes. */
export function verdictOf(
  places: readonly Place[],
  probes: readonly ProbeResult[],
  { isHomeOpen = false } = {},
): Verdict {
  // If only a loopback URL works, advise setting `links.home`, unless that listener is open already.
  const loopbackNote = isHomeOpen ? noHomeAddress : localNetworkAdvice

  const verdicts: CountedVerdict[] = []
  for (const place of places) {
    const probesOfPlace = probes.filter((result) => result.place === place)
    const verdict = verdictAt(place, probesOfPlace, loopbackNote)
    if (verdict) verdicts.push(verdict)
  }
  const [best] = verdicts.toSorted(bestFirst)

  const { url } = places[0]!
  if (!best)
    return {
      url,
      opens: 'machine',
      note: `no machine could open ${url}, not even this one: check that a web server runs there and forwards /link/ to potluck; ${internetAdvice}`,
    }

  return { url: best.url, opens: best.opens, note: best.note }
}

interface CountedVerdict extends Verdict {
  /** The number of other machines that opened the URL. */
  proofs: number
}

/** A wider reach counts first, and then the number of machines that have confirmed it. */
function bestFirst(a: CountedVerdict, b: CountedVerdict): number {
  if (a.opens !== b.opens) return ranks[b.opens] - ranks[a.opens]
  return b.proofs - a.proofs
}

/** Who can open one URL, according to its probes. Undefined if none of them succeeded. */
function verdictAt(place: Place, probes: readonly ProbeResult[], loopbackNote: string): CountedVerdict | undefined {
  const successes = probes.filter((result) => result.opened)
  if (successes.length === 0) return undefined

  const successesOfOthers = successes.filter(({ by }) => by !== undefined)
  const verdict = (opens: Verdict['opens'], note: string) => ({
    url: place.url,
    opens,
    proofs: successesOfOthers.length,
    note,
  })
  if (place.for === 'machine') return verdict('machine', loopbackNote)

  const outside = successesOfOthers.find(({ isOutside }) => isOutside)
  // If the address is not this machine's own, even a local probe came in through a router or reverse proxy.
  const isPublic = place.for === 'everybody' && (outside !== undefined || !place.isOwn)
  if (isPublic) {
    const witness = outside?.by ?? successesOfOthers[0]?.by ?? 'this machine'
    return verdict('everybody', `${witness} has reached the link at its public address`)
  }

  const [other] = successesOfOthers
  if (other) return verdict('home', `${other.by} has reached the link in a test; ${internetAdvice}`)

  // Only this machine has opened the URL. Either no other one has tried, or all that tried have failed.
  const failed = probes.find(({ by }) => by !== undefined)
  if (!failed) return verdict('home', `no other machine was available to test the link; ${internetAdvice}`)

  return verdict('machine', `${failed.by} could not open the link: a firewall on this machine may be blocking it`)
}
