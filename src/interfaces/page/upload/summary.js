// What the owner's page and a guest's say about a queue of uploads. Pure.
import { groupBy } from '../group-by.js'
import { counted, sentence, sizeText, spanText } from '../words.js'

/** @typedef {import('./queue.js').UploadQueue} UploadQueue */

export const interruptedText =
  'The connection is interrupted. The upload continues when it is back; keep this page open.'

export const pickerText = 'A browser leaves out empty directories when you choose one. To keep them, drop it here.'

/**
 * `3 files added`, `1 file and 2 empty directories sent`.
 * @param {UploadQueue} queue
 * @param {string} verb
 */
export function resultText({ placed }, verb) {
  const added = placed.filter(({ outcome }) => outcome !== 'skipped')
  const directories = added.filter(({ upload }) => upload.isDirectory).length
  return added.length === 0 ? `Nothing was ${verb}` : `${entriesText(added.length, directories)} ${verb}`
}

/**
 * @param {number} entries
 * @param {number} directories How many of the entries are empty directories.
 */
export function entriesText(entries, directories) {
  const filesText = counted(entries - directories, 'file')
  const directoriesText = counted(directories, 'empty directory', 'empty directories')
  if (directories === 0) return filesText
  return directories === entries ? directoriesText : `${filesText} and ${directoriesText}`
}

/** @param {UploadQueue} queue */
export const progressOf = ({ bytes, arrivedBytes, placed, files }) =>
  bytes > 0 ? arrivedBytes / bytes : placed.length / files

/**
 * @param {UploadQueue} queue
 * @param {number} elapsedMs
 */
export function progressText({ bytes, arrivedBytes, sentBytes, isConnected }, elapsedMs) {
  if (arrivedBytes === 0) return 'Checking …'

  const amount = `${sizeText(arrivedBytes)} of ${sizeText(bytes)}`
  const canEstimate = isConnected && elapsedMs > 3_000 && sentBytes > 0
  if (!canEstimate) return amount

  const leftMs = ((bytes - arrivedBytes) / sentBytes) * elapsedMs
  return `${amount}, ${spanText(leftMs)} left`
}

/** @param {unknown[]} files */
export const filesWere = ({ length }) => `${counted(length, 'file')} ${length === 1 ? 'was' : 'were'}`

/**
 * Another try cannot help with an invalid name.
 * @param {UploadQueue['failed']} failed
 */
export const canRetry = (failed) => failed.some(({ code }) => code !== 'NAME_INVALID')

/** Reasons can name their files, so there may be one for each. */
const reasonsShownMax = 3

/**
 * Gives each reason with its own files. Invalid names come last, since they are mostly those of a system's hidden files.
 * @param {UploadQueue['failed']} failed
 * @param {string} verb
 */
export function failureText(failed, verb) {
  const reasonOf = (/** @type {typeof failed[number]} */ { code, why }) => (code === 'NAME_INVALID' ? code : why)
  /** @type {(typeof failed)[]} */
  const groups = [...groupBy(failed, reasonOf).values()]
  groups.sort((a, b) => Number(canRetry(b)) - Number(canRetry(a)))

  const texts = groups.slice(0, reasonsShownMax).map((group) => reasonText(group, verb))
  const others = groups.slice(reasonsShownMax).flat()
  if (others.length > 0) texts.push(`${counted(others.length, 'more file')} could not be ${verb}.`)
  return texts.join(' ')
}

/** @type {(failed: UploadQueue['failed'], verb: string) => string} */
function reasonText(failed, verb) {
  const last = /** @type {typeof failed[number]} */ (failed.at(-1))

  // The message for an invalid name may quote the path already.
  const subject = failed.length === 1 && canRetry(failed) ? last.upload.path : counted(failed.length, 'file')
  return `${subject} could not be ${verb}. ${sentence(last.why)}`
}
