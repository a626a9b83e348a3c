// Describes the content that has no copy in a second zone, and warns about unnamed or misspelled zones. Pure.
// `siteOf` in src/core/member.ts says what counts as a second zone.
import * as commands from '../../advice/commands.ts'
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

export const hasSites = (members: readonly RingMember[]): boolean => sitesOf(givers(members)).size > 1

const givers = <T extends RingMember>(members: readonly T[]): T[] => members.filter(({ capacity }) => capacity > 0)

/** Undefined if fewer than two zones offer space and there are no warnings. */
export function offSiteOf(facts: SiteFacts): OffSiteFacts | undefined {
  const bySite = Map.groupBy(givers(facts.members), siteOf)
  const zones = [...bySite].flatMap(([site, [first]]) => (site === undefined ? [] : [first!.zone])).sort()
  const warnings = warningsOf(facts)
  if (zones.length < 2 && warnings.length === 0) return undefined
  const isPlainStuck = !hasSites(facts.members.filter(({ isStorage }) => !isStorage))
  const alike = Map.groupBy(facts.onOne, (one) =>
    one.name === undefined ? `${one.cause} ${one.isFolder} ${one.isPrivate}` : one,
  )
  const missing = Array.from(alike.values(), (same) =>
    lackOf({ ...same[0]!, count: same.reduce((sum, { count }) => sum + count, 0) }, isPlainStuck, facts.except),
  )
  const order = (lack: OffSiteLack): number => 2 * Number(lack.accepted) + Number(isTemporary(lack))
  missing.sort((a, b) => order(a) - order(b) || a.message.localeCompare(b.message, 'en'))
  return { zones, missing, warnings }
}

/** True if the missing copy will be made automatically, now or when a machine returns. */
export const isTemporary = ({ cause }: Pick<OffSiteLack, 'cause'>): boolean => cause === 'copying' || cause === 'away'

function lackOf(
  { name, set = '', isNamesake, isFolder, isPrivate, count, cause: found }: SiteFacts['onOne'][number],
  isPlainStuck: boolean,
  except: readonly string[],
): OffSiteFacts['missing'][number] {
  const cause = found !== 'members' ? found : !isPrivate && isPlainStuck ? 'plain' : 'excluded'
  const kind = isFolder ? 'folder' : 'pin'
  const what = `${count} ${isPrivate ? 'private ' : ''}${kind}${count === 1 ? ' has' : 's have'}`
  const subject = name === undefined ? what : `${isNamesake ? 'a second, unencrypted' : 'the'} folder ${name} has`
  const isExcepted = name !== undefined && except.includes(name)
  // An accepted lack does not become a finding. For a pin, the causes `plain` and `excluded` are accepted because their
  // remedies, such as making it private, exist only for folders.
  const accepted = isExcepted || cause === 'single' || (!isFolder && (cause === 'plain' || cause === 'excluded'))
  const folder = name ?? 'NAME'
  const [why, usual, isOptional] = isExcepted ? ["it is in 'offsite.except'"] : explanations(folder)[cause]
  const mend = isNamesake
    ? `if it was shared by mistake, run '${commands.folderRm(typedIdOf(set))}', which keeps its files, and give the machine that shared it access to the private folder`
    : usual
  // Setting `offsite.except` replaces the whole list, so suggest the command only while the list is empty.
  const doWithout =
    except.length > 0
      ? "or, if the folder needs no off-site copy, add its name to those in the setting 'offsite.except', with commas between them"
      : `or, if the folder needs no off-site copy, run '${commands.configOffsiteExcept(folder)}'`
  // A temporary lack may concern only the latest change.
  const copy = isTemporary({ cause }) ? 'up-to-date off-site copy' : 'off-site copy'
  // For `excluded`, do not say "no off-site copy": the only zone with copies may be the off-site one.
  const lack = cause === 'excluded' ? 'no copy in a second zone' : `no ${copy}`
  const message = `${subject} ${lack}${cause === 'copying' && !isExcepted ? ' yet' : ''}: ${why}`
  return {
    ...(name !== undefined && { folder: name }),
    kind,
    count,
    cause,
    accepted,
    isPrivate,
    message,
    ...(mend && !accepted && { mend: isOptional ? `${mend}, ${doWithout}` : mend }),
  }
}

const explanations = (
  folder: string,
): Record<OffSiteLack['cause'], [why: string, mend?: string, isOptional?: true]> => ({
  plain: ['storage machines keep only private folders', `encrypt it with '${commands.folderSetPrivate(folder)}'`, true],
  excluded: [
    'the machines of only one zone keep copies of it',
    'keep the whole folder, without --lean or --only, on a machine in another zone',
    true,
  ],
  single: ['only one copy is wanted'],
  room: [
    'the machines in the other zones have no room for it',
    `make room there ('${commands.doctor()}' shows whether the capacity is reached or a disk is full or missing), or add a machine there`,
    true,
  ],
  failing: ['a machine in another zone cannot store or prove its copy', `run '${commands.doctor()}' there`],
  zones: [
    'its copies go to zones that are unnamed or differ only in case',
    `give each house one zone name with '${commands.configZone('NAME')}'`,
  ],
  away: [
    'the machines in the other zones are offline, or the machine with its latest change is offline',
    `start one of them: '${commands.members()}' shows them`,
  ],
  copying: ['it is being copied'],
})

function warningsOf({ members, silent }: SiteFacts): ZoneWarning[] {
  const warning = (kind: ZoneWarning['kind'], some: SiteFacts['members'], message: string, mend: string) => ({
    kind,
    message,
    mend,
    peers: some.map(({ peer }) => peer),
  })
  return [
    ...Array.from(Map.groupBy(members, siteOf)).flatMap(([site, same]) => {
      if (site === undefined)
        return same.map((one) =>
          warning(
            'unnamed',
            [one],
            `the copies on ${one.name} do not count as off-site, because its zone has no name`,
            `if it is in another house, run '${commands.configZone('NAME')}' there`,
          ),
        )
      const spellings = [...new Set(same.map(({ zone }) => zone))].sort()
      const message = `the zones '${spellings.join("' and '")}' differ only in case, so copies that should be in two houses may be in one`
      const mend = `give each house one zone name with '${commands.configZone('NAME')}' on its machines`
      return spellings.length > 1 ? [warning('case', same, message, mend)] : []
    }),
    ...members
      .filter(({ peer }) => silent.includes(peer))
      .map((one) =>
        warning(
          'unreported',
          [one],
          `${one.name} has not reported which content lacks an off-site copy, so this list may be incomplete`,
          'it may be busy or starting; if this lasts, check whether it needs an update',
        ),
      ),
  ]
}
