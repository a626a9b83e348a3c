// The one rule for members of earlier releases. A member is *outdated* if it is connected and runs a release before
// `oldestRelease`. It is still answered, or each side would take the other for dead and replace its copies. But its
// answers and decisions cannot be relied on, so no copy is released, nothing expires, and strict writes are refused.
// Once it has disconnected, it is an ordinary absent member.
import type { Trouble } from './member.ts'
import type { PeerId } from './peer.ts'

/** The oldest release that runs in one cluster with this one. */
const oldestRelease = '0.8.0'

export interface OutdatedMember {
  peer: PeerId
  /** Undefined while the member has not reported its release, so that it may turn out not to be outdated. */
  release: string | undefined
  isStorage?: boolean
}

/** A hub that runs a release before `oldestRelease`, or whose release is not known. */
export interface DoubtfulHub {
  peerId: PeerId
  release?: string | undefined
}

export interface ReportsOutdated {
  /** The connected members that run, or may run, a release that is too old. Default: none. */
  outdated?(): readonly OutdatedMember[]
}

/** False for the empty release of another program. */
export function isTooOld(release: string): boolean {
  return release !== '' && release.localeCompare(oldestRelease, 'en', { numeric: true }) < 0
}

/** True while no copy may be released and nothing may expire. */
export function pausesDeletion(membership: ReportsOutdated): boolean {
  return (membership.outdated?.().length ?? 0) > 0
}

/** The members that are known to be outdated. An operation is refused only because of these. */
export function knownOutdated(membership: ReportsOutdated): OutdatedMember[] {
  return membership.outdated?.().filter(({ release }) => release !== undefined) ?? []
}

/** `name` is what the member is called in the text. */
export function upgradeTrouble({ peer, release, isStorage }: OutdatedMember, name: string = peer): Trouble {
  const effect = isStorage
    ? 'no copy of a private folder is released and nothing in one expires'
    : 'no copy is released, nothing expires, and strict writes fail'

  return {
    what: `${name} runs potluck ${release}, and this cluster needs ${oldestRelease} or later: while it is connected, ${effect}`,
    mend: 'upgrade potluck on that machine, or stop it there',
  }
}

/** The message of UPGRADE_NEEDED. */
export function upgradeRefusal(outcome: string, member: OutdatedMember): string {
  const { what, mend } = upgradeTrouble(member)
  return `${outcome}, because ${what}; ${mend}`
}
