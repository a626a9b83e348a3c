// Decides what Home may say when nothing is urgent. The status, the folders and the members are loaded separately, so
// one of them can be seconds behind the others. An assurance needs all of them to agree. Pure.
import { counted } from './words.js'

/** @typedef {import('../../api/cluster.ts').MemberInfo} MemberInfo */
/** @typedef {import('../../api/folders.ts').FolderInfo} FolderInfo */
/** @typedef {import('../../api/peer.ts').Status} Status */

/**
 * The proven copies of the folder that has the fewest, empty ones aside. Infinity if there is none.
 * @param {FolderInfo[]} folders
 */
function fewestCopies(folders) {
  const replications = folders.flatMap(({ replication }) => replication ?? [])
  const filled = replications.filter(({ state, groups, copies }) => state !== 'safe' || groups > 0 || copies > 0)

  return Math.min(...filled.map(({ copiesWithAway }) => copiesWithAway))
}

/**
 * The headline that calls the content safe. Undefined if the evidence does not allow that.
 * @param {Pick<Status, 'safety' | 'findings'>} status
 * @param {FolderInfo[]} folders
 * @param {{ hasNotes: boolean }} options
 */
export function safeTitle({ safety, findings = [] }, folders, { hasNotes }) {
  const copies = fewestCopies(folders)
  const hasOneCopy = copies < 2 || findings.some(({ cause }) => cause === 'oneCopy')
  if (!safety?.ok || safety.copying || hasOneCopy) return undefined

  if (hasNotes) return 'Your files are safe, with exceptions'
  if (folders.length === 0) return 'All stored data is safe'
  return Number.isFinite(copies) ? `Your files are safe on ${counted(copies, 'machine')}` : 'Your files are safe'
}

/**
 * True for a member that has answered neither a probe nor a request. After a start, it counts as alive all the same.
 * @param {MemberInfo} member
 */
export function isUnheard({ self, liveness, latencyMs, used }) {
  return !self && liveness !== 'dead' && latencyMs === undefined && used === null
}
