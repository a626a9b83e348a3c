// The sentence for each finding, that is, for each reason why content is not safe. The verdict shows only the first
// finding, so some sentences also count the others of their kind. remedies.ts has the advice. These are pure functions.
import * as commands from '../../../advice/commands.ts'
import type { Doubt, Shortage } from '../../../content/pins/ports.ts'
import { counted } from '../../../core/units.ts'
import { endings } from '../../access-keys/record.ts'
import type { Cause, Finding, Lapse } from '../../findings/causes.ts'
import { lostText } from '../../ground/pins/lost-text.ts'
import { stagedIn } from '../../mounts/text.ts'
import type { SafetyFacts } from '../safety.ts'
import {
  allFolders,
  awaitedPrefix,
  type Context,
  foldersSubject,
  isSummary,
  keylessFolders,
  lostPlace,
  newContentIn,
  offSiteSuffix,
  othersAloneSuffix,
  withSameCause,
} from './phrases.ts'

export const clusterNotReachedText =
  'this machine has not reached its cluster yet, and knows nothing about the copies there'

export const lostCatalogText =
  'this machine has lost its catalog (the database of its content), and with it its open folders and all versions and pins that no other machine has'

export const incompleteLockText =
  'this machine has lost part of its locked content, and has not recovered it from another machine yet'

export const uncertainCountTexts: Record<Doubt, string> = {
  records: 'the machines are still exchanging their lists of folders and pins',
  damage: 'a machine has found damaged blocks, and is checking which copies they affect',
  silence: 'a machine does not answer, so its copies cannot be checked',
  presence: 'a machine has just gone offline, and the others are still counting the copies without it',
}

const lapseTexts: Record<Lapse['how'], string> = {
  left: 'has left the cluster',
  noSpace: 'no longer offers storage space',
  moved: 'is in another zone now',
}

const aloneText = 'on this machine alone, and would be lost if its disk failed'

/** The sentence for each cause. causes.ts explains each cause, and has the details that its findings carry. */
const sentences: { [C in Cause]: (finding: Finding<C>, context: Context) => string } = {
  excluded: ({ trouble }) => trouble.what,
  unmet: () => clusterNotReachedText,
  catalog: () => lostCatalogText,
  unreadable: ({ folder, lost }) => `in ${folder} ${lostText(lost)}`,
  unopened: ({ folder, why }) => `the folder ${folder} cannot be opened: ${why}`,
  failing: ({ folder, why }) => `in the folder ${folder} ${why}`,
  onlyStorage: ({ folder }) => `the folder ${folder} is ${aloneText}`,

  // This machine's copy does not count, because the folder is lean or partial here, or has no directory.
  sparse({ folder, copies: { copies, hasDirectory } }) {
    const amount = copies === 0 ? 'no proven copy' : 'only one proven copy'
    const text = `the folder ${folder} has ${amount}`
    if (hasDirectory === false) return text

    return `${text}: the files on this machine do not count, because editing a file here overwrites its only local copy`
  },

  onlyMachine({ folder }, context) {
    const subject = isSummary(context) ? allFolders(context.facts) : `the folder ${folder} is`
    return `${subject} ${aloneText}${othersAloneSuffix(context)}`
  },

  uncounted({ folder }, { facts }) {
    const when = facts.isStorerAway
      ? 'while other machines are offline'
      : 'until the machines have exchanged information about it'
    return `the copies of the folder ${folder} cannot be counted ${when}`
  },

  blocked: ({ folder, copies: { why } }) =>
    `the folder ${folder} has fewer copies than wanted, and no more can be made for now (${why})`,
  single: (finding, context) => `${foldersSubject(finding, context)} ${aloneText}${othersAloneSuffix(context)}`,

  pinsShort(_, context) {
    const { waiting, isStorage, isOnlyPrivateShort } = context.facts
    const noun = isStorage || isOnlyPrivateShort ? 'private folder' : 'pin'
    return awaitedPrefix(context) + waitingText(waiting!, noun)
  },

  pinsSingle({ count }, context) {
    const noun = context.facts.isStorage ? 'private folder' : 'pin'
    const subject = counted(count, `${noun} is`, `${noun}s are`)
    return `${awaitedPrefix(context)}${subject} on one machine alone, and would be lost if its disk failed`
  },

  offSiteEnded: ({ lapse: { name, site, how } }) =>
    `nothing has an off-site copy any more: ${name}, in zone '${site}', ${lapseTexts[how]}`,
  stuck: ({ mount }) => stagedIn(mount),
  offline: (_, { facts }) =>
    facts.isAlone
      ? 'no other machine is connected, so changes are copied later'
      : 'the always-on machines cannot be reached, so some copies will be made later',
  asleep: ({ folder, lost }) =>
    `${counted(lost.files, 'file')} in ${folder} can be read when ${lost.away.join(' or ')} is online again`,
  offSite: (finding, context) => finding.lack.message + offSiteSuffix(finding, context),
  hidden: () => 'so many machines are offline that the copies of some pins and folders cannot be checked',
  doubt: ({ doubt }) => uncertainCountTexts[doubt],
  staged: ({ mount }) => stagedIn(mount),

  sleepers(_, { facts }) {
    const atRisk = facts.folders.filter((folder) => folder.is === 'alone' || folder.is === 'awaited')
    const subject = atRisk.length > 0 ? newContentIn(atRisk.map(({ name }) => name)) : 'some content'
    return `${subject} is on one machine alone until another machine is online`
  },

  unconnected: () => 'new content is on this machine alone until another machine is online',

  copying(finding, context) {
    if (finding.copies.awaitsKeys)
      return `${finding.folder} was made private, and changes stay here until its keys arrive; if they do not, run '${commands.folderGrant()}' on a machine that can read the folder`

    // A folder has a `why` if it waits for something other than copies, such as the scan of its directory.
    const isAnyBeingCopied = withSameCause(finding, context).some(({ copies }) => !copies.why)
    const activity = isAnyBeingCopied ? 'copied to other machines' : 'checked for changes'
    return `${foldersSubject(finding, context)} being ${activity}`
  },

  awaited(finding, context) {
    const names = withSameCause(finding, context).map(({ folder }) => folder)
    return `${newContentIn(names)} is on this machine alone until another machine is online`
  },

  pinsCopying: () => 'some pins or folders are being copied',
  offSitePending: ({ lack }) => lack.message,
  oneCopy: ({ folder }) =>
    folder === undefined
      ? "content for which 'copies' is 1 would be lost with one disk"
      : `the folder ${folder} has only one copy, because 'copies' is 1, and would be lost with one disk`,
  revoked: ({ folder }) => `changes to ${folder} stay on this disk, since this machine has lost its access`,
  versions: ({ folder }) => `some earlier versions in ${folder} cannot be read`,
  paused: ({ folder }) => `${folder} is paused here`,
  held: ({ folder }) =>
    `held files in ${folder} are not synchronized until you run '${commands.folderAccept()}' or '${commands.folderRevert()}'`,
  unshareable: ({ folder }) => `some files in ${folder} cannot be shared`,
  localChanges: ({ folder }) => `local changes in ${folder} have no copies`,
  stranded: ({ folder }) => `incomplete or unshared files in a mount of ${folder} have no copies`,
  ignored: ({ folder }) => `ignored files in a mount of ${folder} have no copies`,
  recent: ({ folder }) => `the latest changes in ${folder} have no copies yet`,
  lock: () => incompleteLockText,
  keyEnded: ({ key }) => `the access key ${key.name} has stopped working: ${endings[key.why]}`,
  ipnsKeySingle: ({ labels }) => `only one machine has ${ipnsText('key', labels)}, and there is no exported copy`,
  ipnsExpired: ({ labels }) => `the record has expired for ${ipnsText('name', labels)}, which nobody can resolve now`,
  ipnsUnkept: ({ labels }) => `no pin keeps the content of ${ipnsText('name', labels)}`,

  kitOutdated: (finding, context) =>
    `no recovery kit for ${keylessFolders(finding, context)} has the current address of a machine whose copy would survive the loss of ${lostPlace(finding)}`,
  keyUnprinted: (finding, context) =>
    `everything in ${keylessFolders(finding, context)} would be lost with ${lostPlace(finding)}: the other copies are encrypted, and no recovery kit or key was printed`,
}

export function sentenceOfFinding<C extends Cause>(finding: Finding<C>, context: Context): string {
  return sentences[finding.cause](finding, context)
}

/** The verdict's text when there are no findings other than notes. */
export function safeText(facts: SafetyFacts): string {
  const { folders, machines, replicas, waiting } = facts
  if (folders.length > 0) {
    // An empty folder has no blocks and so reports 0 copies. Count it as being on every machine.
    const least = Math.min(...folders.map(({ copies }) => copies || machines))
    return `${allFolders(facts)} safe on ${counted(least, 'machine')}`
  }

  if (!replicas || !waiting) return 'this machine keeps nothing for a cluster'
  if (waiting.pins === 0) return 'every folder and pin has its copies'

  const subject = facts.hasLooseBlocks ? 'every folder and pin' : 'everything'
  const isAnyAway = waiting.reasons.some(({ cause }) => cause === 'away')
  if (isAnyAway) return `${subject} is on two machines or more, counting those that are offline for now`

  return `${subject} is on every machine that can store it; more copies are made when more machines join`
}

/** How many pins have too few copies, and why. A `noun` other than the default is used for pins and folders alike. */
export function waitingText({ pins, folders = 0, reasons }: Shortage, noun = 'pin'): string {
  // `pins` includes the folders.
  const subject = noun === 'pin' ? pinsAndFolders(pins - folders, folders) : countedIfAny(pins, noun)
  const verb = pins === 1 ? 'has' : 'have'
  const why = reasons.map((reason) => (reasons.length > 1 ? `${reason.pins} of them: ${reason.why}` : reason.why))

  return `${subject} ${verb} fewer copies than wanted, and no more can be made for now (${why.join(' · ')})`
}

/** For example `the IPNS key 'www'`, or `the IPNS keys 'a', 'b', 'c' and 2 more`. */
function ipnsText(noun: 'key' | 'name', labels: readonly string[]): string {
  const shown = labels.slice(0, 3).map((label) => `'${label}'`)
  const more = labels.length > shown.length ? ` and ${labels.length - shown.length} more` : ''
  return `the IPNS ${labels.length === 1 ? noun : `${noun}s`} ${shown.join(', ')}${more}`
}

const countedIfAny = (count: number, noun: string): string => (count > 0 ? counted(count, noun) : '')

/** For example `2 pins and 1 folder`, or `2 pins` if there are no folders. */
function pinsAndFolders(pins: number, folders: number): string {
  return [countedIfAny(pins, 'pin'), countedIfAny(folders, 'folder')].filter(Boolean).join(' and ')
}
