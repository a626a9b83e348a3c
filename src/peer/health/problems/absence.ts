// For how long a member has been gone. Pure. Only time counts in which this machine was awake and would have noticed the member.
// That time is summed over sleeps and restarts, and never depends on the wall clock.
import { BlockList, isIPv6 } from 'node:net'
import type { Presence } from '../../../core/member.ts'
import type { Config } from '../../home/config.ts'
import { alertKeys } from '../../home/config-alerts.ts'

export type AbsenceSettings = Pick<Config, 'presence' | 'alerts.after' | 'repair.grace' | 'repair.sleep'>

export interface Absence {
  /** Wall time; only shown. */
  seenAtMs: number | undefined
  watchedMs: number
}

/** What another member tells: durations, since clocks differ. */
export interface ToldAbsence {
  seenAgoMs: number | undefined
  watchedMs: number
}

/** A machine without a presence may be a laptop, so it gets its grace, unless the user has asked to hear sooner. */
export function allowedMs(presence: Presence | undefined, settings: AbsenceSettings): number {
  const { 'alerts.after': afterMs, 'repair.grace': graceMs, 'repair.sleep': sleepMs } = settings
  const isImpatient = presence === 'always' || afterMs < alertKeys['alerts.after'].fallback
  return Math.max(1, presence === 'sometimes' ? sleepMs : isImpatient ? Math.min(afterMs, graceMs) : graceMs)
}

/** At least the time that was watched, whatever has been done to the clock. */
export function seenAgoMs({ seenAtMs, watchedMs }: Absence, nowMs: number): number | undefined {
  return seenAtMs === undefined ? undefined : Math.max(watchedMs, nowMs - seenAtMs)
}

/** Members notice the same departure up to this far apart. */
const sameMomentMs = 60_000

/** The one who saw the member last is right. Two who saw it leave watched partly the same time, so the longer count holds. */
export function mergeAbsence(own: Absence, told: ToldAbsence, nowMs: number): Absence {
  const [ownMs, toldMs] = [seenAgoMs(own, nowMs), told.seenAgoMs].map((ms) => ms ?? Number.MAX_SAFE_INTEGER) as Two
  if (toldMs > ownMs + sameMomentMs) return own
  const seenAtMs = toldMs < ownMs ? Math.max(0, nowMs - toldMs) : own.seenAtMs
  const watchedMs = toldMs < ownMs - sameMomentMs ? told.watchedMs : Math.max(own.watchedMs, told.watchedMs)
  return { seenAtMs, watchedMs: Math.min(watchedMs, ownMs, toldMs) }
}

type Two = [number, number]

function contains(cidr: string, address: string): boolean {
  const [base = '', bits] = cidr.split('/')
  const [list, family] = [new BlockList(), isIPv6(base) ? ('ipv6' as const) : ('ipv4' as const)]
  list.addSubnet(base, Number(bits), family)
  return list.check(address, family)
}

const addressOf = (network: string): string => network.split('/')[0]!
const routerOf = (network: string): string | undefined => network.split('/')[2]

/** Those of this machine's networks that have one of the multiaddrs. An address that both machines have is that of a bridge or VPN. */
export function sharedNetworks(networks: readonly string[], multiaddrs: readonly string[]): string[] {
  const own = new Set(networks.map(addressOf))
  const hosts = multiaddrs.flatMap((one) => /^\/ip[46]\/([^/]+)/.exec(one)?.[1] ?? []).filter((host) => !own.has(host))
  return lasting(networks.filter((cidr) => hosts.some((host) => contains(cidr, host))))
}

/** IPv6 prefixes often change by themselves. */
export function lasting(networks: readonly string[]): string[] {
  const v4 = networks.filter((cidr) => !isIPv6(addressOf(cidr)))
  return v4.length > 0 ? v4 : [...networks]
}

/** True if this machine is in all the networks from which it last reached the others. */
export function isInNetworks(usual: readonly string[], networks: readonly string[]): boolean {
  const isSame = (a: string, b: string): boolean =>
    contains(a, addressOf(b)) && (routerOf(a) ?? routerOf(b)) === (routerOf(b) ?? routerOf(a))
  return usual.every((network) => networks.some((own) => isSame(network, own)))
}

/** The system forgets the hardware address of a router now and then. */
export function withRouters(networks: readonly string[], before: readonly string[]): string[] {
  return networks.map((one) => (routerOf(one) ? one : (before.find((old) => contains(old, addressOf(one))) ?? one)))
}
