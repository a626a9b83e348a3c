// Maps problems and findings to buttons that open the view where the user can fix them. They complement the peer's
// messages, which suggest CLI commands. Pure.
import { to } from './place.js'

/** @typedef {[label: string, address: string]} Way */
/** @typedef {{ self: string | undefined, isAdmin: boolean, nameOf: (peerId: string) => string }} Viewer */

/** @type {Way} */
const machines = ['See the machines', to('machines')]
/** @type {Way} */
const keys = ['See the access keys', to('devices')]
/** @type {(folder: string | undefined) => Way | undefined} */
const toFolder = (folder) => (folder === undefined ? undefined : [`Open ${folder}`, to('folders', folder)])

/**
 * The buttons for a status, the most urgent first and without duplicates.
 * @param {Pick<import('../../api/peer.ts').Status, 'problems' | 'findings'>} status
 * @param {Viewer} viewer
 * @returns {Way[]}
 */
export function waysOf({ problems = [], findings = [] }, viewer) {
  const all = [...problems.map((one) => forProblem(one, viewer)), ...findings.map((one) => forFinding(one, viewer))]
  const ways = all.filter((way) => way !== undefined)
  return ways.filter(([, address], at) => ways.findIndex((way) => way[1] === address) === at)
}

/**
 * @param {import('../../api/alerts.ts').ProblemInfo} problem
 * @param {Viewer} viewer
 * @returns {Way | undefined}
 */
function forProblem({ kind, peerId, folder }, { self, isAdmin, nameOf }) {
  if (kind === 'absent' && peerId && isAdmin) return [`Forget ${nameOf(peerId)} …`, to('machines', peerId, 'forget')]
  if (kind === 'kit') return ['See the recovery kits', to('home', 'kits')]
  if (kind === 'key') return keys
  if (['absent', 'membership', 'majority', 'copies', 'lost'].includes(kind)) return machines
  // No button: another machine's disks and directories can be managed only in its own page.
  if (peerId !== undefined && peerId !== self && kind !== 'mass-change') return undefined
  return (
    toFolder(folder) ??
    (['disk', 'space', 'capacity', 'isolated'].includes(kind) ? ['Open the settings', to('settings')] : undefined)
  )
}

/**
 * @param {import('../../api/findings.ts').FindingInfo} finding
 * @param {Viewer} viewer
 * @returns {Way | undefined}
 */
function forFinding({ remedy, folder }, { isAdmin }) {
  switch (remedy?.action) {
    case 'printKit':
      return ['Print a recovery kit', to('home', 'kits')]
    case 'invite':
      return isAdmin ? ['Add a machine', to('machines', 'add')] : machines
    case 'inviteStorage':
      return isAdmin ? ['Invite a friend', to('machines', 'friend')] : machines
    case 'rejoin':
      return ['Join again', to('machines', 'join')]
    case 'makePrivate':
      return folder !== undefined && isAdmin ? [`Make ${folder} private …`, to('home', 'private', folder)] : undefined
    case 'keepKey':
    case 'replaceKey':
      return keys
    case 'start':
    case 'giveSpace':
    case 'inspect':
      return machines
    default:
      return remedy && toFolder(folder)
  }
}
