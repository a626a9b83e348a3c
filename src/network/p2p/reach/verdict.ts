// Decides how others reach this peer (directly, through relays, or not at all) and says so in a sentence. Pure. What
// peers found when they dialed back counts for more than the addresses that this peer believes it has.
import * as networkAdvice from '../../../advice/network.ts'
import { platform } from '../../../base/platform.ts'
import type { PeerId } from '../../../core/peer.ts'
import { counted } from '../../../core/units.ts'
import { isLocalIp } from '../ip.ts'

export interface Reach {
  /** How others reach this peer; `unknown` while there is no evidence either way. */
  kind: 'direct' | 'relayed' | 'unreachable' | 'unknown'
  /** What this peer announces. */
  addresses: string[]
  /** The relays at which it currently has a reservation. */
  relays: PeerId[]
  /** Whether a router maps a port to it. */
  mapped: boolean
  /** A sentence: how this peer is reached, and what to do about it if it is not. */
  why: string
  /** For an `unreachable` peer, the two parts of `why`: the problem and the advice. */
  trouble?: { what: string; mend: string }
}

/** The result of one peer that dialed back. */
export interface DialBackResult {
  /** The IP address of this peer as the other saw it. */
  observed: string
  /** The addresses at which the dial succeeded. */
  worked: readonly string[]
}

export type Verdict = 'dialable' | 'undialable' | 'unknown'

/**
 * Whether this peer can be dialed.
 * - In the open network, strangers may lie, so the majority of the results decides.
 * - In a cluster, one success at a public IPv4 address is enough.
 * - Without that, each IP address at which peers saw this one needs at least one success, because a local success
 *   says nothing about what the router lets in.
 */
export function verdictOf(
  results: readonly DialBackResult[],
  { listens, strangers }: { listens: boolean; strangers: boolean },
): Verdict {
  if (!listens) return 'undialable'
  if (results.length === 0) return 'unknown'

  const successes = results.filter(isSuccess)
  if (strangers) {
    const isMajority = 2 * successes.length > results.length
    return isMajority ? 'dialable' : 'undialable'
  }

  const reachedIps = new Set(successes.map(({ observed }) => observed))
  if (reachedIps.values().some(isPublicIpv4)) return 'dialable'

  const isReachedEverywhere = results.every(({ observed }) => reachedIps.has(observed))
  return isReachedEverywhere ? 'dialable' : 'undialable'
}

function isSuccess({ worked }: DialBackResult): boolean {
  return worked.length > 0
}

function isPublicIpv4(ip: string): boolean {
  return !isLocalIp(ip) && !ip.includes(':')
}

/**
 * The addresses at which others have reached this peer, sorted. In the open network, an address that is not in `own`
 * counts only if at least half of the successful peers report it.
 */
export function confirmedAddresses(
  results: readonly DialBackResult[],
  { own, strangers }: { own: readonly string[]; strangers: boolean },
): string[] {
  const successes = results.filter(isSuccess)
  const found = new Set(successes.flatMap(({ worked }) => worked))

  const isBelieved = (address: string): boolean => {
    if (!strangers || own.includes(address)) return true

    const reports = successes.filter(({ worked }) => worked.includes(address))
    return 2 * reports.length >= successes.length
  }

  return [...found].filter(isBelieved).sort()
}

export interface ReachFacts {
  verdict: Verdict
  results: readonly DialBackResult[]
  listens: boolean
  /** The port to open, if this peer listens on one. */
  port: number | undefined
  relayCount: number
  mapped: boolean
  private: boolean
  connections: number
  /** Whether nodes of the rendezvous answer. */
  atRendezvous?: boolean
  /** Whether a peer has connected to its WebSocket listener. */
  byWebSocket?: boolean
}

export function kindOf(facts: ReachFacts): Reach['kind'] {
  const { verdict, relayCount, connections, listens, atRendezvous, byWebSocket } = facts

  if (connections === 0 && listens) return 'unknown'
  if (verdict === 'dialable' || byWebSocket) return 'direct'
  if (relayCount > 0) return 'relayed'
  if (atRendezvous) return 'direct'
  return verdict === 'undialable' ? 'unreachable' : 'unknown'
}

/** One or two sentences: how this peer is reached, and what to do if it is not. */
export function whyOf(facts: ReachFacts): string {
  const { verdict, relayCount, connections, listens } = facts

  if (connections === 0 && listens)
    return 'no other peer is connected, so it is not known whether others can reach this one'
  if (verdict === 'dialable') return whyDialable(facts)
  if (facts.byWebSocket) return 'others reach this peer over WebSocket'
  if (facts.atRendezvous && relayCount === 0) return 'members that use the rendezvous reach this peer through it'
  if (verdict === 'unknown') return 'it is not known yet whether others can reach this peer: none has tried'

  const { what, mend } = troubleOf(facts)
  return `${what}. ${mend}`
}

function whyDialable({ results, mapped }: ReachFacts): string {
  const isReachedFromInternet = results.some((result) => isSuccess(result) && !isLocalIp(result.observed))
  if (!isReachedFromInternet)
    return 'peers on the local network reach this peer directly; access from the internet has not been confirmed'

  const router = mapped ? ': the router maps a port to it (UPnP)' : ''
  return `others reach this peer directly${router}`
}

/** Explains why this peer cannot be dialed, and what the user can do. */
export function troubleOf(facts: ReachFacts): NonNullable<Reach['trouble']> {
  const hidden = whyUndialable(facts)
  const { relayCount } = facts
  if (relayCount === 0) return { what: `${hidden}, and no connected peer acts as a relay`, mend: noRelayAdvice(facts) }

  const noPunching = platform.sharesDialPorts ? '' : ', and hole punching is not available on this system'
  const relays = counted(relayCount, 'relay')
  return { what: `${hidden}; others reach it through ${relays}${noPunching}`, mend: portAdvice(facts) }
}

function whyUndialable({ listens, results, mapped }: ReachFacts): string {
  if (!listens) return 'this peer has no listening address'

  const failures = results.filter((result) => !isSuccess(result)).length
  const router = mapped ? ' although the router maps a port to it' : ''
  return `this peer is behind a NAT or a firewall: ${whoFailed(failures)} could not connect to it${router}`
}

function whoFailed(failures: number): string {
  if (failures === 0) return 'others'
  return failures === 1 ? 'a peer that tried' : `${failures} peers that tried`
}

function portAdvice({ listens, port }: ReachFacts): string {
  if (!listens) return networkAdvice.listen
  return `To allow direct connections, switch UPnP on in the router, or forward TCP port ${port ?? 4101} to this machine`
}

function noRelayAdvice(facts: ReachFacts): string {
  if (!facts.private) return `${portAdvice(facts)}; or connect to peers that relay`
  const port = facts.port ?? 4101
  return networkAdvice.makeOneReachable(port)
}
