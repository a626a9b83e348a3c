// The page's own words for each problem and finding of a status: a short headline, advice, and a button from
// remedies.js (its `way`). A command is given only for what the page cannot do. A problem is a condition that needs a
// person, and a finding is a reason why content is not safe. Pure.
import { groupBy } from './group-by.js'
import { to } from './place.js'
import { wayForFinding, wayForProblem } from './remedies.js'
import { counted } from './words.js'

/** @typedef {import('../../api/alerts.ts').ProblemInfo} Problem */
/** @typedef {import('../../api/findings.ts').FindingInfo} Finding */
/** @typedef {import('./remedies.js').Viewer} Viewer */
/**
 * Without advice, the page shows the peer's own advice instead. Advice that is '' shows none.
 * @typedef {[title: string, advice?: string | undefined, command?: string]} Words
 */
/**
 * @typedef {object} Headline
 * @property {string} title
 * @property {string | undefined} [advice] What to do. If undefined, the peer's advice is shown instead.
 * @property {string | undefined} [command]
 * @property {import('./remedies.js').Way | undefined} [way]
 * @property {{ message: string, mend?: string | undefined }} [source] The peer's report, which is shown on request.
 */

const keepOn = 'Keep your machines on until this is done.'
const printKit =
  'Without a working kit, the encrypted copies cannot be opened after a loss. Keep it outside your house.'
const oneDisk = 'If one disk fails, these files can be lost.'
const whenOnline = 'New files are copied when another machine is online.'
const seeReasons = 'The folder lists them, with the reasons.'
const acceptOrRevert = 'They are not synchronized until you accept or revert them.'

/**
 * @param {string} folder
 * @returns {Record<import('../../peer/findings/causes.ts').Cause, Words>}
 */
const findingWords = (folder) => ({
  excluded: ['This machine cannot connect to its cluster'],
  unmet: ['Waiting for your other machines', 'Start one of them, so that the copies can be checked.'],
  catalog: ['The database of stored content is lost'],
  unreadable: [`Some files in ${folder} cannot be read`],
  unopened: [`Cannot open ${folder}`, 'Syncing resumes automatically once the cause is fixed.'],
  failing: [`Syncing of ${folder} has stopped`, 'It resumes automatically once the cause is fixed.'],
  onlyStorage: [`Only one copy of ${folder}`, `${oneDisk} Storage machines keep only private folders.`],
  sparse: [`Too few copies of ${folder}`, 'A lean or partial folder does not count as a copy.'],
  onlyMachine: [`Only one copy of ${folder}`, oneDisk],
  blocked: [`Too few copies of ${folder}`, 'No machine can take another copy right now.'],
  single: [`Only one copy of ${folder}`, oneDisk],
  pinsShort: ['Some data has too few copies', 'No machine can take another copy right now.'],
  pinsSingle: ['Some data has only one copy', oneDisk],
  offSiteEnded: ['You no longer have an off-site copy', 'A fire or a theft could destroy every copy.'],
  stuck: [`Changes in a mount of ${folder} are stuck`],
  offSite: [`No off-site copy of ${folder}`, 'A fire or a theft could destroy every copy.'],
  keyUnprinted: ['You need a recovery kit', printKit],
  kitOutdated: ['Your recovery kit is out of date', printKit],
  lock: ['Some locked data is missing', 'Start your other machines, or plug in a missing disk.'],
  held: [`Files in ${folder} need your decision`, acceptOrRevert],
  unshareable: [`Some files in ${folder} cannot be shared`, seeReasons],
  localChanges: [`Local changes in ${folder} have no copies`, 'A receive-only folder never sends changes.'],
  stranded: [`Some files in a mount of ${folder} have no copies`],
  hidden: ['Some copies cannot be checked', 'Too many machines are offline.'],
  offline: ['Waiting for your other machines', 'Changes are copied when the machines can be reached again.'],
  asleep: [`Some files in ${folder} are unavailable`, 'They can be read when another machine is online again.'],
  uncounted: [`The copies of ${folder} cannot be counted yet`, 'That needs an answer from your other machines.'],
  doubt: ['Checking your copies', keepOn],
  staged: [`Changes in a mount of ${folder} are not shared yet`, 'A file is shared after you close it.'],
  sleepers: ['New files have only one copy for now', whenOnline],
  unconnected: ['New files have only one copy for now', whenOnline],
  copying: [`Syncing ${folder}`, keepOn],
  awaited: ['New files have only one copy for now', whenOnline],
  pinsCopying: ['Making copies', keepOn],
  offSitePending: [
    `No up-to-date off-site copy of ${folder} yet`,
    'The machine in the other house must be online to get it.',
  ],
  oneCopy: [`Only one copy of ${folder}`, `${oneDisk} The number of copies is set to 1.`],
  revoked: [`This machine has lost its access to ${folder}`, 'Changes made here stay on this disk.'],
  versions: [`Some earlier versions in ${folder} cannot be read`, ''],
  paused: [`Syncing of ${folder} is paused`, 'Changes made here get no copies meanwhile.'],
  ignored: [`Ignored files in a mount of ${folder} have no copies`, ''],
  recent: [`The latest changes in ${folder} have no copies yet`, ''],
  keyEnded: ['An access key has stopped working'],
  ipnsKeySingle: ['An IPNS key is on one machine only', 'Export it, and keep the file elsewhere.'],
  ipnsExpired: ['An IPNS name has expired', 'Start an admin machine, which renews it.'],
  ipnsUnkept: ['An IPNS name points to content that is not pinned', ''],
})

/**
 * @param {string} machine
 * @param {string} folder
 * @returns {Record<Problem['kind'], Words>}
 */
const problemWords = (machine, folder) => ({
  absent: [
    `${machine} has been offline too long`,
    'Check its power and network. If it is often off, say so in its settings. Forget it only if it is lost for good.',
  ],
  isolated: ['No other machine can be reached', 'Changes made here have no copies. Check the network.'],
  membership: [`Cannot connect to ${machine}`],
  majority: ['Too few machines for S3 and strict writes'],
  lost: findingWords(folder).unreadable,
  copies: [`Too few copies of ${folder}`, 'This has lasted for more than a day.'],
  disk: [
    `A disk of ${machine} is not working`,
    'Check that it is plugged in and mounted, or remove it in the settings.',
  ],
  rot: [
    `Damaged data was found on ${machine}`,
    'In a cluster, it is fetched again if another machine has it. Replace the disk if this recurs. To check all data, run:',
    'potluck verify',
  ],
  catalog: findingWords(folder).catalog,
  space: [`Disk space is running out on ${machine}`, 'Free some space, or add a disk in the settings.'],
  capacity: [`The space for copies on ${machine} is almost full`, 'Raise “Space for others”, or add a machine.'],
  paused: findingWords(folder).failing,
  'mass-change': [`Many files in ${folder} changed at once`, 'If that was a mistake, you can undo it in the folder.'],
  upgrade: [
    `The program on ${machine} needs an update`,
    'Until you update or stop it, no space is freed and some writes fail.',
  ],
  kit: ['A recovery kit needs your attention'],
  mount: [`A mount on ${machine} needs your attention`],
  key: findingWords(folder).keyEnded,
  orphans: [
    'Some stored data is unknown to your cluster',
    'These may be the last copies. To list them, run this on an admin machine:',
    'potluck pin orphans',
  ],
  certificate: [`The certificate of ${machine} needs your attention`],
  job: [`A background task on ${machine} is not working`],
})

/**
 * The words for problems that their kind alone does not describe.
 * @param {Problem} problem
 * @returns {Words | undefined}
 */
function specialWords({ id, kind, peerId, folder }) {
  const words = findingWords(folder ?? 'some data')
  // Another machine's problems have its peer ID as a prefix.
  const ownId = id.replace(`${peerId}/`, '')

  // These IDs go on to name a machine or a folder, as in `off-site/PEER`, `stranded/FOLDER` and `rot/FOLDER`. The ID
  // `rot` alone is about damaged blocks in the store.
  const where = folder ?? 'a folder'
  if (ownId.startsWith('off-site/')) return words.offSiteEnded
  if (ownId.startsWith('stranded/')) return [`Some files in ${where} have no copies`, seeReasons]
  if (kind === 'rot' && ownId !== 'rot') return [`Some files in ${where} may be damaged`, acceptOrRevert]

  /** @type {Record<string, Words>} */
  const wordsById = {
    'membership/self': words.excluded,
    'membership/open': openNetworkWords,
    'kit-missing': words.keyUnprinted,
    'kit-addresses': words.kitOutdated,
    'off-site': words.offSite,
    content: words.pinsShort,
    locks: words.lock,
    'incomplete-pins': ['Some pinned content is incomplete'],
  }
  return wordsById[ownId]
}

/** @type {Words} */
const openNetworkWords = [
  'This machine is in the open network',
  'It keeps its cluster’s content, but shares none of it. Set the network to private, and restart potluck.',
]

/**
 * @param {Problem} problem
 * @param {Viewer} viewer
 * @returns {Headline}
 */
export function problemHeadline(problem, viewer) {
  const { id, kind, peerId, folder = 'a folder' } = problem
  const machine = peerId && peerId !== viewer.self ? viewer.nameOf(peerId) : 'this machine'

  const words = specialWords(problem) ?? problemWords(machine, folder)[kind]
  const [title, advice, command] = words ?? ['potluck needs your attention']
  const way = wayForProblem(problem, viewer)

  const isOfOtherMachine = id.startsWith(`${peerId}/`)
  if (!isOfOtherMachine) return { title, advice, command, way, source: problem }

  return {
    title: title.includes(machine) ? title : `${machine}: ${title}`,
    advice: `Open the page on ${machine} to fix this.`,
    way,
    source: problem,
  }
}

/**
 * What to do, for the remedies that a button alone does not explain.
 * @param {Finding} finding
 * @param {Viewer} viewer
 */
function stepFor({ remedy }, { nameOf }) {
  const machines = remedy?.peers?.map(nameOf).join(', ')
  /** @type {Record<string, string | undefined>} */
  const steps = {
    start: machines && `Start ${machines}.`,
    printKit: machines && `Print it on ${machines}.`,
    giveSpace: `Raise “Space for others” in the settings of ${machines ?? 'a full machine'}, or add a machine.`,
    nameZone: `Check “Zone” in the settings of ${machines ?? 'each machine'}.`,
    keepWhole: 'Keep the whole folder on one more machine.',
    addAgain: 'Add them again from a backup, unless a missing disk has them.',
    restoreVersion: 'Restore an earlier version, unless a backup or a missing disk has the newest one.',
  }

  return remedy && steps[remedy.action]
}

/**
 * @param {Finding[]} alike Findings with one cause; at least one.
 * @param {Viewer} viewer
 * @returns {Headline}
 */
function findingHeadline(alike, viewer) {
  const first = /** @type {Finding} */ (alike[0])

  // If the folder to be made private seems to be private already, the finding is about another one with the same name.
  const isSecondFolder = first.remedy?.action === 'makePrivate' && viewer.isPrivate(first.folder)
  if (isSecondFolder)
    return {
      title: `A second folder named ${first.folder} is not private`,
      advice: 'It gets no copy on storage machines. If it was added by mistake, remove it.',
      way: ['See the folders', to('folders')],
      source: first,
    }

  /** @type {Record<string, Words>} */
  const words = findingWords(foldersText(alike) ?? 'some data')
  const [title, effect] = words[first.cause] ?? ['potluck needs your attention']

  const step = stepFor(first, viewer)
  const advice = step ? [effect, step].filter(Boolean).join(' ') : effect
  return { title, advice, way: wayForFinding(first, viewer), source: first }
}

/**
 * `Photos`, or `Photos and 2 more folders`. Undefined if the first finding is not about a folder.
 * @param {Finding[]} findings
 */
function foldersText(findings) {
  const first = findings[0]?.folder
  const otherCount = new Set(findings.map(({ folder }) => folder)).size - 1
  if (!first || otherCount === 0) return first

  return `${first} and ${counted(otherCount, 'more folder')}`
}

/**
 * The main finding is the first one that is not a note. Findings of the levels `pending` and `unknown` are shown only
 * if they have the same cause as the main finding. All other findings are always shown.
 * @param {readonly Finding[]} findings
 */
function findingsToShow(findings) {
  const mainFinding = findings.find(({ level }) => level !== 'note')

  return findings.filter(({ level, cause }) => {
    if (level === 'pending' || level === 'unknown') return cause === mainFinding?.cause
    return true
  })
}

/**
 * Builds the headlines for a status. `notes` has the findings of level `note`, which qualify a "safe" status. `urgent`
 * has the problems and the other findings. A finding is merged into an urgent headline that has the same title.
 * @param {Pick<import('../../api/peer.ts').Status, 'problems' | 'findings'>} status
 * @param {Viewer} viewer
 */
export function headlinesOf({ problems = [], findings = [] }, viewer) {
  const urgent = problems.map((problem) => problemHeadline(problem, viewer))
  /** @type {Headline[]} */
  const notes = []

  const groups = groupBy(findingsToShow(findings), ({ cause, level }) => `${cause} ${level}`)
  for (const alike of groups.values()) {
    const headline = findingHeadline(alike, viewer)
    const sameTitled = urgent.find(({ title }) => title === headline.title)

    // On a merge, prefer the finding's advice and button. They come from its `remedy`, so they are more specific.
    if (sameTitled) Object.assign(sameTitled, { advice: headline.advice, way: headline.way ?? sameTitled.way })
    else if (alike[0]?.level === 'note') notes.push(headline)
    else urgent.push(headline)
  }

  return { urgent, notes }
}
