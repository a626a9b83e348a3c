// The findings of the risk report as sentences: what is affected, why, and what to do. Pure.
import { to } from './place.js'
import { counted, sizeText } from './words.js'

const seeMachines = ['See the machines', to('machines')]

const withoutReaders = {
  loss: 'No recovery kit or key would restore it.',
  access: 'Only its recovery key can restore it.',
  unknown: 'If those readers are lost too, only a recovery key or kit brings the folder back.',
}

/** @typedef {import('../../api/risk.ts').RiskFinding} RiskFinding */
/** @typedef {{ title: string, advice?: string, link?: [text: string, href: string] }} Description */

/** @type {Pick<Description, 'advice' | 'link'>} */
const addMachine = {
  advice:
    'Add a machine with enough space, and keep the number of copies at 2 or more. A storage machine helps only private folders.',
  link: ['Add a machine', to('machines', 'add')],
}

/** @type {Pick<Description, 'advice' | 'link'>} */
const addZone = {
  advice: 'Add a machine in another house, and name its zone. A storage machine helps only private folders.',
  link: ['Add a machine', to('machines', 'add')],
}

/**
 * @param {RiskFinding} finding
 * @param {boolean} [isZone]
 * @returns {Description}
 */
export function describeFinding(finding, isZone = false) {
  const { kind, severity, unreadable } = finding
  if (kind === 'files' && unreadable) return unreadableFiles(finding)

  const descriptions = {
    ...missingCopies(finding, isZone),
    ...unsharedChanges(finding),
    records: { title: 'The list of where your data is stored may be lost', ...addRemedy(isZone) },
    soleReader: soleReader(finding, isZone),
    soleAdmin: soleAdmin(severity, isZone),
    ipnsKeys: {
      title: 'The keys of IPNS names may be lost',
      advice: 'Make another machine of your own an admin, or export the keys and keep them elsewhere.',
    },
    unchecked: { title: 'Not everything could be checked' },
    remote: remote(finding, isZone),
  }
  return /** @type {Description} */ (descriptions[kind])
}

/** @param {RiskFinding} finding */
function unreadableFiles(finding) {
  const title = `${amountOf(finding, 'file')} cannot be read even now`
  if (hasCandidate(finding)) return { title }
  return { title, advice: 'Add them again from a backup, unless a missing disk has them.' }
}

/**
 * By kind of finding, the descriptions of content that lacks a copy elsewhere.
 * @param {RiskFinding} finding
 * @param {boolean} isZone
 */
function missingCopies(finding, isZone) {
  const elsewhere = isZone ? 'in another zone' : 'on another machine'
  const lackText = finding.severity === 'loss' ? `with no copy ${elsewhere}` : `with no proven copy ${elsewhere}`
  const lacking = (/** @type {string} */ word) => `${amountOf(finding, word)} ${lackText}`
  const remedy = remedyFor(finding, isZone)

  return {
    files: { title: lacking('file'), ...remedy },
    versions: { title: lacking('earlier version'), ...remedy },
    pins: { title: lacking('pin'), ...remedy },
    names: { title: lacking('name'), ...remedy },
    blockstore: { title: lacking('unpinned block'), advice: 'The program that stored them must pin them.' },
    encrypted: { title: `Encrypted data of ${lacking('private folder')}`, ...remedy },
    changes: { title: `The latest changes have no proven copy ${elsewhere}`, advice: 'Check again in a moment.' },
  }
}

/**
 * By kind of finding, the descriptions of changes that a folder has not shared.
 * @param {RiskFinding} finding
 */
function unsharedChanges(finding) {
  /** @type {(title: string, advice: string) => object} */
  const inFolder = (title, advice) => ({ title, advice, ...openFolder(finding.folder) })

  return {
    staged: inFolder('Changes in a mount are not shared yet', 'Close the files in it, and check again.'),
    unscanned: inFolder('Not all changes on this disk have been read', 'Check again when the folder is up to date.'),
    paused: inFolder('Changes on this disk are not being read', 'Whatever has changed since exists only here.'),
    unshareable: inFolder(`${amountOf(finding, 'file')} cannot be shared`, 'The folder gives the reason for each.'),
    localChanges: inFolder(
      `${amountOf(finding, 'local change')} in a receive-only folder`,
      'They are never sent. Copy these files into a folder that sends.',
    ),
  }
}

/**
 * For example, `3 files (1.5 GB)`.
 * @param {RiskFinding} finding
 * @param {string} word
 */
function amountOf({ count, bytes }, word) {
  const size = bytes > 0 ? ` (${sizeText(bytes)})` : ''
  return `${counted(count, word)}${size}`
}

/**
 * @param {RiskFinding} finding
 * @param {boolean} isZone
 */
function remedyFor(finding, isZone) {
  if (!hasCandidate(finding)) return addRemedy(isZone)

  const { folder, obstacles } = finding
  const isPlain = folder !== undefined && obstacles.some(({ reason }) => reason === 'plain')
  if (isPlain) return { link: [`Make ${folder} private …`, to('home', 'private', folder)] }
  return { link: seeMachines }
}

/**
 * Whether an existing machine could still get a copy. An obstacle says why a machine has no proven copy, and only a
 * lean machine can never have one.
 * @param {RiskFinding} finding
 */
const hasCandidate = ({ obstacles }) => obstacles.some(({ reason }) => reason !== 'lean')

/** @param {boolean} isZone */
const addRemedy = (isZone) => (isZone ? addZone : addMachine)

/** @param {string | undefined} folder */
const openFolder = (folder) => (folder === undefined ? {} : { link: ['Open the folder', to('folders', folder)] })

/**
 * @param {RiskFinding} finding
 * @param {boolean} isZone
 */
function soleReader({ severity, folder, kits }, isZone) {
  const others = isZone ? 'machine in another zone' : 'other machine'
  const title =
    severity === 'unknown'
      ? 'No other reader of this private folder is online'
      : `No ${others} can read this private folder`
  const advice = kits
    ? `The recovery kit ${kits.join(' or ')} brings it back. Keep the printed kit outside your house.`
    : `${withoutReaders[severity]} Store the key away from the machine, or grant another machine access.`

  if (severity === 'loss') return { title, advice, link: ['Print a recovery kit', to('home', 'kits')] }
  return { title, advice, ...openFolder(folder) }
}

/**
 * @param {RiskFinding} finding
 * @param {boolean} isZone
 */
function remote({ obstacles }, isZone) {
  const title = isZone
    ? 'Other machines in the house may have more data that would be lost'
    : 'That machine’s disks and private folders cannot be checked from here'
  if (obstacles.length > 0) return { title }

  const where = isZone ? 'one of them' : 'that machine'
  return { title, advice: `Open this view on ${where}.` }
}

/**
 * @param {RiskFinding['severity']} severity
 * @param {boolean} isZone
 */
function soleAdmin(severity, isZone) {
  const lossTitle = isZone ? 'All admin machines would be lost' : 'The only admin machine would be lost'

  return {
    title: severity === 'unknown' ? 'No other admin is online' : lossTitle,
    advice: 'Nobody could add or remove machines or change roles any more. Make another machine of your own an admin.',
    link: seeMachines,
  }
}

/** @param {import('../../api/risk.ts').Obstacle} obstacle */
export function obstacleText({ reason, machine, peerId }) {
  const name = machine ?? peerId ?? 'Another machine'
  return {
    offline: `${name} is offline. Start it, then check again.`,
    copying: `${name} is still copying, or its copy is not proven yet. Check again later.`,
    unproven: `${name} may have a copy, but has not proven it. Check its disk.`,
    full: `${name} has no room. Check its disks and “Space for others” in its settings, or add a machine.`,
    lean: `The files on ${name} do not count, because the folder is lean or partial there.`,
    untracked: 'No machine that is online tracks these copies. Start the others.',
    plain: `${name} is a storage machine, and keeps only private folders.`,
    exposed: `${name} has data without a proven copy in another zone. Open this view on that machine.`,
    silent: `${name} gave no answer. Start it.`,
  }[reason]
}
