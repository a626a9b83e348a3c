// Describes the content that has no copy in a second zone (each such entry is a "lack"), and warns about unnamed or
// misspelled zones. A zone is a set of machines that can be lost together. A site is a zone as it counts for safety;
// see `siteOf` in src/core/member.ts. These are pure functions.

import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { OffSite, OffSiteLack, ZoneWarning } from '../../api/off-site.ts'
import type { OnOneSite } from '../../content/pins/ports.ts'
import { type RingMember, siteOf, sitesOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { typedIdOf } from '../../folders/registry/namesakes.ts'

export interface SiteFacts {
  /** All joined members, including storage machines. */
  members: readonly (RingMember & { name: string })[]
  /**
   * The content with copies in only one zone. `name`: the folder's name on this machine, if it is open here.
   * `isNamesake`: the folder is plain, and a private folder here has the same name.
   */
  onOne: readonly (OnOneSite & { isPrivate: boolean; isNamesake?: boolean })[]
  /** Online members that did not report which content lacks an off-site copy. */
  silent: readonly PeerId[]
  /** The names of the folders that need no off-site copy, from the setting `offsite.except`. */
  except: readonly string[]
}

export type OffSiteFacts = Omit<OffSite, 'missing'> & { missing: (OffSiteLack & { isPrivate: boolean })[] }

type SingleZoneContent = SiteFacts['onOne'][number]

export const hasSites = (members: readonly RingMember[]): boolean => sitesOf(offeringSpace(members)).size > 1

function offeringSpace<T extends RingMember>(members: readonly T[]): T[] {
  return members.filter(({ capacity }) => capacity > 0)
}

/** Undefined if fewer than two zones offer space and there are no warnings. */
export function offSiteOf(facts: SiteFacts): OffSiteFacts | undefined {
  const zones = zonesOf(facts.members)
  const warnings = warningsOf(facts)
  if (zones.length < 2 && warnings.length === 0) return undefined

  const isSecondZoneOnlyStorage = !hasSites(facts.members.filter(({ isStorage }) => !isStorage))
  const missing = mergeUnnamed(facts.onOne).map((content) => lackOf(content, isSecondZoneOnlyStorage, facts.except))

  missing.sort((a, b) => rankOf(a) - rankOf(b) || a.message.localeCompare(b.message, 'en'))

  return { zones, missing, warnings }
}

/** The sort position: lacks that need action come first and accepted ones last, each before its temporary kind. */
function rankOf(lack: OffSiteLack): number {
  if (lack.accepted) return isTemporary(lack) ? 3 : 2
  return isTemporary(lack) ? 1 : 0
}

/** The named zones that offer space, each in the spelling of its first member. */
function zonesOf(members: readonly RingMember[]): string[] {
  const zones: string[] = []
  for (const [site, inSite] of Map.groupBy(offeringSpace(members), siteOf)) {
    if (site !== undefined) zones.push(inSite[0]!.zone)
  }
  return zones.sort()
}

/** Content without a name here can only be counted, so entries of the same kind and cause become one. */
function mergeUnnamed(all: readonly SingleZoneContent[]): SingleZoneContent[] {
  const alike = Map.groupBy(all, (content) => {
    // Named content is its own key, and so forms a group of one.
    if (content.name !== undefined) return content
    return `${content.cause} ${content.isFolder} ${content.isPrivate}`
  })

  return Array.from(alike.values(), (same) => {
    const count = same.reduce((sum, content) => sum + content.count, 0)
    return { ...same[0]!, count }
  })
}

/** True if the missing copy will be made automatically, now or when a machine returns. */
export const isTemporary = ({ cause }: Pick<OffSiteLack, 'cause'>): boolean => cause === 'copying' || cause === 'away'

function lackOf(
  content: SingleZoneContent,
  isSecondZoneOnlyStorage: boolean,
  except: readonly string[],
): OffSiteFacts['missing'][number] {
  const { name, isFolder, isPrivate, count } = content
  const cause = causeOf(content, isSecondZoneOnlyStorage)
  const isExcepted = name !== undefined && except.includes(name)

  // An accepted lack does not become a finding. For a pin, the causes `plain` and `excluded` are accepted because their
  // remedies, such as making it private, exist only for folders.
  const hasNoRemedy = !isFolder && (cause === 'plain' || cause === 'excluded')
  const accepted = isExcepted || cause === 'single' || hasNoRemedy

  const explanation = explanations(name ?? 'NAME')[cause]
  const why = isExcepted ? "it is in 'offsite.except'" : explanation.why
  const yet = cause === 'copying' && !isExcepted ? ' yet' : ''
  const mend = accepted ? undefined : remedyOf(content, explanation, except)

  return {
    ...(name !== undefined && { folder: name }),
    kind: isFolder ? 'folder' : 'pin',
    count,
    cause,
    accepted,
    isPrivate,
    message: `${subjectText(content)} ${lackText(cause)}${yet}: ${why}`,
    ...(mend && { mend }),
  }
}

/** `isSecondZoneOnlyStorage`: only storage machines, which keep no plain content, provide a second zone. */
function causeOf({ cause, isPrivate }: SingleZoneContent, isSecondZoneOnlyStorage: boolean): OffSiteLack['cause'] {
  if (cause !== 'members') return cause

  return isSecondZoneOnlyStorage && !isPrivate ? 'plain' : 'excluded'
}

/** The subject and verb of the message, such as `the folder docs has` or `2 pins have`. */
function subjectText({ name, isNamesake, isFolder, isPrivate, count }: SingleZoneContent): string {
  if (name !== undefined) return isNamesake ? `a second, unencrypted folder ${name} has` : `the folder ${name} has`

  const kind = isFolder ? 'folder' : 'pin'
  const noun = isPrivate ? `private ${kind}` : kind
  return count === 1 ? `1 ${noun} has` : `${count} ${noun}s have`
}

function lackText(cause: OffSiteLack['cause']): string {
  // For `excluded`, do not say "no off-site copy": the only zone with copies may be the off-site one.
  if (cause === 'excluded') return 'no copy in a second zone'

  // A temporary lack may concern only the latest change.
  return isTemporary({ cause }) ? 'no up-to-date off-site copy' : 'no off-site copy'
}

function remedyOf(
  { name = 'NAME', set = '', isNamesake }: SingleZoneContent,
  explanation: Explanation,
  except: readonly string[],
): string | undefined {
  const mend = isNamesake
    ? `if it was shared by mistake, run '${commands.folderRm(typedIdOf(set))}', which keeps its files, and give the machine that shared it access to the private folder`
    : explanation.mend
  if (!mend || !explanation.isOptional) return mend

  // Setting `offsite.except` replaces the whole list, so suggest the command only while the list is empty.
  const doWithout =
    except.length > 0
      ? "add its name to those in the setting 'offsite.except', with commas between them"
      : `run '${commands.configOffsiteExcept(name)}'`
  return `${mend}, or, if the folder needs no off-site copy, ${doWithout}`
}

interface Explanation {
  why: string
  mend?: string
  /** The advice also says how to do without an off-site copy. */
  isOptional?: true
}

const explanations = (folder: string): Record<OffSiteLack['cause'], Explanation> => ({
  plain: {
    why: 'storage machines keep only private folders',
    mend: `encrypt it with '${commands.folderSetPrivate(folder)}'`,
    isOptional: true,
  },
  excluded: {
    why: 'the machines of only one zone keep copies of it',
    mend: `keep the whole folder, without ${option('lean')} or ${option('only')}, on a machine in another zone`,
    isOptional: true,
  },
  single: { why: 'only one copy is wanted' },
  room: {
    why: 'the machines in the other zones have no room for it',
    mend: `make room there ('${commands.doctor()}' shows whether the capacity is reached or a disk is full or missing), or add a machine there`,
    isOptional: true,
  },
  failing: {
    why: 'a machine in another zone cannot store or prove its copy',
    mend: `run '${commands.doctor()}' there`,
  },
  zones: {
    why: 'its copies go to zones that are unnamed or differ only in case',
    mend: `give each house one zone name with '${commands.configZone('NAME')}'`,
  },
  away: {
    why: 'the machines in the other zones are offline, or the machine with its latest change is offline',
    mend: `start one of them: '${commands.members()}' shows them`,
  },
  copying: { why: 'it is being copied' },
})

type NamedMember = SiteFacts['members'][number]

function warningsOf({ members, silent }: SiteFacts): ZoneWarning[] {
  const warnings: ZoneWarning[] = []

  for (const [site, inSite] of Map.groupBy(members, siteOf)) {
    const spellings = [...new Set(inSite.map(({ zone }) => zone))].sort()
    if (site === undefined) warnings.push(...inSite.map(unnamedWarning))
    else if (spellings.length > 1) warnings.push(caseWarning(inSite, spellings))
  }

  const unreported = members.filter(({ peer }) => silent.includes(peer))
  return [...warnings, ...unreported.map(unreportedWarning)]
}

function unnamedWarning({ peer, name }: NamedMember): ZoneWarning {
  return {
    kind: 'unnamed',
    message: `the copies on ${name} do not count as off-site, because its zone has no name`,
    mend: `if it is in another house, run '${commands.configZone('NAME')}' there`,
    peers: [peer],
  }
}

function caseWarning(members: readonly NamedMember[], spellings: readonly string[]): ZoneWarning {
  return {
    kind: 'case',
    message: `the zones '${spellings.join("' and '")}' differ only in case, so copies that should be in two houses may be in one`,
    mend: `give each house one zone name with '${commands.configZone('NAME')}' on its machines`,
    peers: members.map(({ peer }) => peer),
  }
}

function unreportedWarning({ peer, name }: NamedMember): ZoneWarning {
  return {
    kind: 'unreported',
    message: `${name} has not reported which content lacks an off-site copy, so this list may be incomplete`,
    mend: 'it may be busy or starting; if this lasts, check whether it needs an update',
    peers: [peer],
  }
}
