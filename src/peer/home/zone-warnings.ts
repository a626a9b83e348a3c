// Warns of zones whose names are nearly equal. They count as two locations when copies are placed. When safety is
// judged, they count as one only if they differ in nothing but case.
import * as commands from '../../advice/commands.ts'
import type { Peer } from '../../api/operations.ts'
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { similarNames } from '../../core/input/similar.ts'
import { defaultZone, type Member, siteOfZone } from '../../core/member.ts'
import type { Members } from '../../network/members/members.ts'

/** A warning if one of `others` is in a zone that nearly equals `zone`. */
export function zoneWarning(zone: string, others: readonly Pick<Member, 'zone' | 'state'>[]): string | undefined {
  const present = others.filter(({ state }) => state !== 'left')
  const zones = present.map((other) => other.zone).filter((other) => other !== zone)
  const rename = `'${commands.configZone('NAME')}'`

  const sameSite = zones.find((other) => siteOfZone(other) === siteOfZone(zone))
  if (sameSite !== undefined)
    return `the zones '${zone}' and '${sameSite}' differ only in case: they count as two when copies are placed, but as one for safety; give each location one name with ${rename}`

  const similar = similarNames(zone, zones).find((other) => numberingOf(other) === numberingOf(zone))
  if (similar === undefined) return undefined

  const note = similar === defaultZone ? ` ('${defaultZone}' is the default zone)` : ''
  return `the zones '${zone}' and '${similar}' have nearly the same name, but count as two locations${note}; if they are one, give it one name with ${rename}`
}

/** The numbers and single letters in a name. Zones such as `rack1` and `rack2`, or `site-a` and `site-b`, are no typos. */
function numberingOf(zone: string): string {
  const words = siteOfZone(zone.normalize('NFKC')).match(/\p{N}+|[\p{L}\p{M}]+/gu) ?? []
  return words.filter((word) => /^(\p{N}+|.)$/u.test(word)).join(' ')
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
