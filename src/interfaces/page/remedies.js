// Maps problems and findings to buttons that open the view where the user can fix them. Pure.
import { to } from './place.js'

/** @typedef {[label: string, address: string]} Way */
/**
 * @typedef {object} Viewer
 * @property {string | undefined} self
 * @property {boolean} isAdmin
 * @property {(peerId: string) => string} nameOf
 * @property {(folder: string | undefined) => boolean} isPrivate Whether a private folder of that name is open here.
 */

/** @type {Way} */
const machines = ['See the machines', to('machines')]
/** @type {Way} */
const keys = ['See the access keys', to('devices')]
/** @type {Way} */
const settings = ['Open the settings', to('settings')]
/** @type {(folder: string) => Way} */
const toFolder = (folder) => [`Open ${folder}`, to('folders', folder)]

/**
 * @param {import('../../api/alerts.ts').ProblemInfo} problem
 * @param {Viewer} viewer
 * @returns {Way | undefined}
 */
export function wayForProblem({ id, kind, peerId, folder }, { self, isAdmin, nameOf }) {
  if (id === 'membership/open') return settings
  if (kind === 'absent' && peerId && isAdmin) return [`Forget ${nameOf(peerId)} …`, to('machines', peerId, 'forget')]
  if (kind === 'kit') return ['See the recovery kits', to('home', 'kits')]
  if (kind === 'key') return keys
  if (['absent', 'membership', 'majority', 'isolated', 'upgrade'].includes(kind)) return machines

  // Another machine's disks and directories can be managed only in its own page.
  const isElsewhere = peerId !== undefined && peerId !== self
  if (isElsewhere && kind !== 'mass-change') return machines

  if (folder !== undefined) return toFolder(folder)
  if (kind === 'copies' || kind === 'lost') return machines
  return ['disk', 'space', 'capacity', 'certificate'].includes(kind) ? settings : undefined
}

/**
 * @param {import('../../api/findings.ts').FindingInfo} finding
 * @param {Viewer} viewer
 * @returns {Way | undefined}
 */
export function wayForFinding({ remedy, folder, subject }, { isAdmin }) {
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
      return folder !== undefined && isAdmin ? [`Make ${folder} private …`, to('home', 'private', folder)] : machines
    case 'exportKey':
      return undefined
    case 'keepKey':
    case 'replaceKey':
      return keys
    case 'start':
    case 'giveSpace':
    case 'nameZone':
    case 'inspect':
      return machines
    default:
      if (folder !== undefined) return toFolder(folder)
      return subject === 'versions' ? undefined : machines
  }
}
