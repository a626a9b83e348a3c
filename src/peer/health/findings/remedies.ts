// The remedies for findings, each as a typed action and as a sentence. The simulator carries out the action, and checks
// that the finding ends. Most notes, and most findings that end by themselves, have no remedy. Pure.

import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { Remedy } from '../../../api/findings.ts'
import type { OffSiteLack } from '../../../api/off-site.ts'
import type { Cause, Finding, Lapse } from '../../findings/causes.ts'
import { stagedAdvice, strandedAdvice } from '../../mounts/text.ts'
import type { SafetyFacts } from '../safety.ts'

export type Advice = Remedy & { text: string }

const inviteText = `add a machine with '${commands.invite()}'`
const startMachines: Advice = {
  action: 'start',
  text: `start the machines that are offline: '${commands.members()}' shows them`,
}
const whoIsAway = `'${commands.members()}' shows which machines are offline`
const makeRoom: Advice = {
  action: 'giveSpace',
  text: `'${commands.members()}' shows how full each machine is; if '${commands.doctor()}' there finds no disk missing or full, run '${commands.configCapacity('SIZE')}' there, or ${inviteText}`,
}

export const restoreHome: Advice = {
  action: 'restoreHome',
  text: `restore potluck's home directory from a backup, or open, share and add everything again; then '${commands.gc()}' deletes the rescued blocks that are left and ends this warning`,
}
export const findLockedBlocks: Advice = {
  action: 'start',
  text: `start the other machines that store the locked content, or mount a disk that is missing; '${commands.folderLocks()}' shows the folders`,
}

const offSiteActions: Partial<Record<OffSiteLack['cause'], Remedy['action']>> = {
  plain: 'makePrivate',
  excluded: 'keepWhole',
  room: 'giveSpace',
  zones: 'nameZone',
  away: 'start',
}

/** The remedy for each cause of a finding. causes.ts says what each cause means. */
const remedies: { [C in Cause]?: (finding: Finding<C>, facts: SafetyFacts) => Advice | undefined } = {
  excluded: ({ trouble }) => ({ action: 'rejoin', text: trouble.mend }),
  unmet: () => ({
    action: 'start',
    text: `start another machine of the cluster; '${commands.doctor()}' checks the connection`,
  }),
  catalog: () => restoreHome,
  unreadable: forLost,
  asleep: forLost,
  unopened: () => ({ action: 'repair', text: 'the folder opens automatically once the cause is fixed' }),
  failing: () => ({ action: 'repair', text: 'synchronization resumes automatically once the cause is fixed' }),
  onlyStorage: ({ folder }) => ({
    action: 'makePrivate',
    text: `storage machines keep only private folders: run '${commands.folderSetPrivate(folder)}', or add a member with '${commands.inviteMember()}'`,
  }),
  sparse: forSingle,
  onlyMachine: forSingle,
  single: forSingle,
  awaited: () => startMachines,
  uncounted: (_, { isStorerAway }) => (isStorerAway ? startMachines : undefined),
  blocked: ({ copies: { cause } }) => (cause === 'room' ? makeRoom : { action: 'inspect', text: whoIsAway }),
  pinsShort(_, { isStorage, isOnlyPrivateShort, waiting }) {
    const lacksRoom = waiting?.reasons.some(({ cause }) => cause === 'room')
    const advice: Advice = lacksRoom ? makeRoom : { action: 'inspect', text: whoIsAway }
    if (isStorage || isOnlyPrivateShort) return advice

    return { ...advice, text: `'${commands.pinLs()}' lists them; ${advice.text}` }
  },
  pinsSingle: (_, facts) =>
    facts.isStorage
      ? { action: 'inspect', text: `tell an admin of the cluster, who can add a machine; ${whoIsAway}` }
      : forTooFew(facts),
  offSiteEnded: ({ lapse }) => forLapse(lapse),
  stuck: ({ mount }) => ({ action: 'repair', text: stagedAdvice(mount) }),
  stranded: ({ mount }) => ({ action: 'decide', text: strandedAdvice(mount) }),
  offSite: forOffSite,
  offSitePending: forOffSite,
  hidden: () => startMachines,
  held: ({ folder }) => ({ action: 'decide', text: heldAdvice(folder) }),
  unshareable: ({ folder }) => ({ action: 'repair', text: unshareableAdvice(folder) }),
  localChanges: ({ folder }) => ({
    action: 'decide',
    text: `this machine only receives that folder; '${commands.folderStatus(folder)}' lists the local changes, and '${commands.folderRevert(folder)}' moves them out of the folder`,
  }),
  lock: () => findLockedBlocks,
  keyEnded({ key: { id, mayBeKept } }) {
    const replace = `give the program that uses this key a new key from '${commands.keyCreate('NAME')}', and run '${commands.keyRm(id)}'`
    if (!mayBeKept) return { action: 'replaceKey', text: `on an admin, ${replace}` }

    const keep = `if no stranger can have learned its secret, run '${commands.keyKeep(id)}'; otherwise ${replace}`
    return { action: 'keepKey', text: `on an admin, ${keep}` }
  },
  ipnsKeySingle: ({ labels }) => ({
    action: 'exportKey',
    text: `on an admin, save the output of '${commands.ipnsExport(labels[0]!)}' to a file, and keep that elsewhere`,
  }),
  ipnsExpired: () => ({ action: 'start', text: 'start an admin that has the key, which then renews the record' }),
  ipnsUnkept: () => ({
    action: 'repair',
    text: `pin the content, or point the name elsewhere with '${commands.namePublish()}'`,
  }),
  kitOutdated: forMissingKey,
  keyUnprinted: forMissingKey,
}

export function adviceFor<C extends Cause>(finding: Finding<C>, facts: SafetyFacts): Advice | undefined {
  return remedies[finding.cause]?.(finding, facts)
}

export function heldAdvice(folder: string): string {
  return `'${commands.folderStatus(folder)}' lists them; '${commands.folderRevert(folder)}' replaces them with the shared versions, and '${commands.folderAccept(folder)}' shares them as they are`
}

export function unshareableAdvice(folder: string): string {
  return `'${commands.folderStatus(folder)}' lists them and says why; fix that, or name them in .potluckignore if they need no copy`
}

function forMissingKey({ reader }: Finding<'kitOutdated' | 'keyUnprinted'>): Advice {
  const text = `print a recovery kit with '${commands.kitCreate()}', and keep it outside your house`
  if (!reader) return { action: 'printKit', text }

  return { action: 'printKit', peers: [reader.peer], text: `on ${reader.name}, ${text}` }
}

/** Advice for files that cannot be read. `away` names the offline machines that may have them. */
function forLost(finding: Finding<'unreadable' | 'asleep'>, facts: SafetyFacts): Advice {
  const { away } = finding.lost
  const restore = restoreAdvice(finding)
  const closingText = closingTextOf(facts)

  if (away.length > 0) {
    const otherwise = restore ? `; if that is impossible, ${restore}` : ''
    return {
      action: 'start',
      peers: away,
      text: `start ${away.join(', ')}, which may have them${otherwise}${closingText}`,
    }
  }

  if (restore)
    return {
      action: 'restoreVersion',
      text: `unless a backup or a missing disk has the newest version, ${restore}${closingText}`,
    }

  return { action: 'addAgain', text: `add them again from a backup, unless a missing disk has them${closingText}` }
}

/** The remarks that end the advice for lost files. Each begins with a semicolon. */
function closingTextOf({ isAlone, hasNoPresence, waiting }: SafetyFacts): string {
  let text = ''

  const isAllChecked = !waiting?.isPartial
  if (isAllChecked) text += '; everything else can be read'
  if (isAlone && hasNoPresence)
    text += `; if this machine is often offline, run '${commands.configPresence('sometimes')}'`

  return text
}

/** How to restore the first lost file that has a readable earlier version, if any has. */
function restoreAdvice({
  folder,
  lost: { files, earlier = [] },
}: Finding<'unreadable' | 'asleep'>): string | undefined {
  const [first] = earlier
  if (!first) return undefined

  const advice = `'${commands.folderRestoreAt(folder, first.path, first.at)}' brings back an earlier version`
  return files > 1 ? `${advice} of one file, and this status then names the next file` : advice
}

/**
 * Advice for a folder with at most one copy. A machine that has a whole folder open holds a copy whatever its capacity,
 * unless the folder is lean there.
 */
function forSingle(
  { cause, folder, copies }: Finding<'sparse' | 'onlyMachine' | 'single'>,
  facts: SafetyFacts,
): Advice {
  if (copies.is === 'awaited' || facts.isStorerAway) return startMachines

  const tooFewOfferSpace = facts.machines < 2
  if (tooFewOfferSpace && !couldKeepWhole(cause, facts)) return forTooFew(facts)

  return {
    action: 'keepWhole',
    text: `${inviteText}, or keep the whole folder on one more machine: open it there without ${option('lean')} or ${option('only')}, or run '${commands.folderSelectAll(folder)}' and '${commands.folderSetNoLean(folder)}'`,
  }
}

/** Whether a member that offers no space could still hold a copy of a folder, by keeping all of it. */
function couldKeepWhole(cause: Cause, { withoutCapacity, isOnlyReader }: SafetyFacts): boolean {
  if (!withoutCapacity?.length) return false

  // `sparse`: the folder is lean or partial here, so this machine itself could keep all of it.
  if (cause === 'sparse') return true

  // Another member could open the folder, unless all others are storage machines, which cannot open folders.
  return !isOnlyReader
}

/** For a cluster in which too few machines store copies. A capacity of 0 is usually deliberate, so it is named last. */
function forTooFew({ withoutCapacity = [] }: SafetyFacts): Advice {
  if (withoutCapacity.length === 0) return { action: 'invite', text: `${inviteText}; it gets a copy automatically` }

  const machines = withoutCapacity.slice(0, 3).join(' or ')
  const raise = `run '${commands.configCapacity('SIZE')}' on ${machines}, where the capacity is 0`
  return { action: 'invite', text: `${inviteText}, or ${raise}` }
}

function forOffSite({ lack: { cause, mend } }: Finding<'offSite' | 'offSitePending'>): Advice | undefined {
  return mend === undefined ? undefined : { action: offSiteActions[cause] ?? 'inspect', text: mend }
}

export const lapseId = (peer: string): string => `off-site/${peer}`

function forLapse({ peer, site, how }: Lapse): Advice {
  const adviceByLapse: Record<Lapse['how'], Advice> = {
    left: {
      action: 'inviteStorage',
      text: `invite that machine again, or another one in its zone, with '${commands.inviteStorageOnce(site)}'`,
    },
    noSpace: { action: 'giveSpace', text: `run '${commands.configCapacity('SIZE')}' there` },
    moved: { action: 'nameZone', text: `if that machine has not moved, run '${commands.configZone(site)}' there` },
  }
  const { action, text } = adviceByLapse[how]

  return {
    action,
    peers: [peer],
    text: `${text}; if you need no off-site copy, run '${commands.alertsDismiss(lapseId(peer))}' on an admin`,
  }
}
