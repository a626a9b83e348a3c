// Warns of zones whose names differ only in case. They count as two locations when copies are placed, but as one when
// safety is judged.
import * as commands from '../../advice/commands.ts'
import type { Peer } from '../../api/operations.ts'
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { type Member, siteOfZone } from '../../core/member.ts'
import type { Members } from '../../network/members/members.ts'

/** A warning if one of `others` is in a zone that differs from `zone` only in case. */
export function zoneWarning(zone: string, others: readonly Pick<Member, 'zone' | 'state'>[]): string | undefined {
  const zones = others.filter(({ state }) => state !== 'left').map((other) => other.zone)
  const similar = zones.find((other) => other !== zone && siteOfZone(other) === siteOfZone(zone))
  if (similar === undefined) return undefined

  return `the zones '${zone}' and '${similar}' differ only in case: they count as two when copies are placed, but as one for safety; give each location one name with '${commands.configZone('NAME')}'`
}

/** The warning for this machine's zone, or for one to which it would move. */
export function ownZoneWarning(members: Members, zone = members.member(members.self)?.zone): string | undefined {
  const others = members.members().filter(({ peer }) => peer !== members.self)
  return zone === undefined ? undefined : zoneWarning(zone, others)
}

/** Like `ownZoneWarning`, through the API. Undefined unless the peer is a running member. */
export async function askZoneWarning(peer: Pick<Peer, 'members'>, zone: string): Promise<string | undefined> {
  try {
    const members = await Array.fromAsync(peer.members())
    const others = members.filter(({ self }) => !self)
    return zoneWarning(zone, others)
  } catch (error) {
    if (codeOf(error) !== 'NO_PEER' && codeOf(error) !== 'NO_MEMBER') throw error
    return undefined
  }
}

/** Logs the warning for this machine's zone whenever it begins to apply. Returns a function that stops that. */
export function watchZones(members: Members, log: Log): () => void {
  let last: string | undefined
  const check = (): void => {
    const warning = ownZoneWarning(members)
    if (warning && warning !== last) log.warn(warning)
    last = warning
  }

  check()
  return members.onChange(check)
}
