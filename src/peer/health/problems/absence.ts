// Computes how long a member has been absent, counting only time when this machine could have noticed it. Pure.
// That time is summed over sleeps and restarts, and is measured on the monotonic clock.
//
// The second half compares IP networks: which ones this machine shares with another member, and whether it is still in
// its usual ones. A laptop that has left home, for example, cannot tell whether the machines there are running.
import { BlockList, isIPv6 } from 'node:net'
import type { Presence } from '../../../core/member.ts'
import type { Config } from '../../home/config.ts'
import { alertKeys } from '../../home/config-alerts.ts'

export type AbsenceSettings = Pick<Config, 'presence' | 'alerts.after' | 'repair.grace' | 'repair.sleep'>

export interface Absence {
  /** The wall time at which the member was last seen. It is used for display and for merging reports. */
  seenAtMs: number | undefined
  /** How long it has been absent while a member could have noticed that. */
  watchedMs: number
}

/** An absence as another member reports it. It has durations instead of timestamps, since clocks differ. */
export interface ReportedAbsence {
  seenAgoMs: number | undefined
  watchedMs: number
}

/**
 * How long a machine may be absent before that is a problem. A machine with no `presence` set may be a laptop, so it
 * gets `repair.grace`, unless the user has lowered `alerts.after`.
 */
export function allowedMs(presence: Presence | undefined, settings: AbsenceSettings): number {
  const { 'alerts.after': afterMs, 'repair.grace': graceMs, 'repair.sleep': sleepMs } = settings
  if (presence === 'sometimes') return Math.max(1, sleepMs)

  const isImpatient = presence === 'always' || afterMs < alertKeys['alerts.after'].fallback
  const waitMs = isImpatient ? Math.min(afterMs, graceMs) : graceMs
  return Math.max(1, waitMs)
}

/** The time since the member was last seen. It is never less than `watchedMs`, even if the clock was changed. */
export function seenAgoMs({ seenAtMs, watchedMs }: Absence, nowMs: number): number | undefined {
  return seenAtMs === undefined ? undefined : Math.max(watchedMs, nowMs - seenAtMs)
}

/** Two members may notice the same departure at times that differ by up to this much. */
const sameMomentMs = 60_000

/**
 * Merges another member's report of an absence into ours. The observer that saw the member most recently wins. If both
 * saw it leave, their observation periods overlap, so the longer one is used instead of the sum.
 */
export function mergeAbsence(own: Absence, reported: ReportedAbsence, nowMs: number): Absence {
  const ownAgoMs = seenAgoMs(own, nowMs) ?? Number.MAX_SAFE_INTEGER
  const reportedAgoMs = reported.seenAgoMs ?? Number.MAX_SAFE_INTEGER

  // The two sightings count as the same departure unless they are more than `sameMomentMs` apart.
  const isOwnSightingClearlyLater = reportedAgoMs > ownAgoMs + sameMomentMs
  const isReportedSightingClearlyLater = reportedAgoMs < ownAgoMs - sameMomentMs
  if (isOwnSightingClearlyLater) return own

  const watchedMs = isReportedSightingClearlyLater ? reported.watchedMs : Math.max(own.watchedMs, reported.watchedMs)
  // A member that either observer saw 5 minutes ago cannot have been absent for more than 5 minutes.
  const possibleWatchedMs = Math.min(watchedMs, ownAgoMs, reportedAgoMs)

  // The timestamp is that of the later sighting, however small the difference. It is never negative.
  const seenAtMs = reportedAgoMs < ownAgoMs ? Math.max(0, nowMs - reportedAgoMs) : own.seenAtMs
  return { seenAtMs, watchedMs: possibleWatchedMs }
}

/** Whether an IP address is in a network. */
function contains(cidr: string, address: string): boolean {
  const [base = '', bits] = cidr.split('/')
  const list = new BlockList()
  const family = isIPv6(base) ? ('ipv6' as const) : ('ipv4' as const)
  list.addSubnet(base, Number(bits), family)
  return list.check(address, family)
}

// A network is written as `ADDRESS/PREFIX_LENGTH`, followed by `/ROUTER` if the router's hardware address is known.
const addressOf = (network: string): string => network.split('/')[0]!
const routerOf = (network: string): string | undefined => network.split('/')[2]

/**
 * This machine's networks that contain one of another machine's `multiaddrs`. An address that both machines have is
 * ignored, since it probably belongs to a bridge or VPN.
 */
export function sharedNetworks(networks: readonly string[], multiaddrs: readonly string[]): string[] {
  const own = new Set(networks.map(addressOf))
  // Take the IP address from each multiaddr that begins with `/ip4/` or `/ip6/`.
  const ips = multiaddrs.flatMap((multiaddr) => /^\/ip[46]\/([^/]+)/.exec(multiaddr)?.[1] ?? [])
  const hosts = ips.filter((ip) => !own.has(ip))

  const shared = networks.filter((cidr) => hosts.some((host) => contains(cidr, host)))
  return lasting(shared)
}

/** Keeps only the IPv4 networks if there are any, because IPv6 prefixes often change. */
export function lasting(networks: readonly string[]): string[] {
  const v4 = networks.filter((cidr) => !isIPv6(addressOf(cidr)))
  return v4.length > 0 ? v4 : [...networks]
}

/** True if this machine is in all the networks from which it last reached other members. */
export function isInNetworks(usual: readonly string[], networks: readonly string[]): boolean {
  return usual.every((network) => networks.some((own) => isSameNetwork(network, own)))
}

/** The routers count only if both are known. */
function isSameNetwork(a: string, b: string): boolean {
  if (!contains(a, addressOf(b))) return false

  const routerOfA = routerOf(a)
  const routerOfB = routerOf(b)
  return routerOfA === undefined || routerOfB === undefined || routerOfA === routerOfB
}

/** Fills in missing router addresses from `before`, since the system drops them from its ARP cache now and then. */
export function withRouters(networks: readonly string[], before: readonly string[]): string[] {
  return networks.map((network) => {
    if (routerOf(network)) return network

    return before.find((old) => contains(old, addressOf(network))) ?? network
  })
}
