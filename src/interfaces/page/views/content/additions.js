// Turns chosen files into additions, each of which becomes one pin, and sends them.
import { groupBy } from '../../group-by.js'
import { ask, upload } from '../../peer.js'
import { packed, without } from './packing.js'

/** @typedef {{ path: string, file?: File | undefined }} Chosen An entry without a file is an empty directory. */
/** @typedef {import('../../../../api/content.ts').Selection} Selection */
/**
 * A file has `file`. A directory has its `entries`, and the paths that are `leftOut` of them.
 * @typedef {{ label: string, file?: File | undefined, entries?: Chosen[], leftOut: string[], mayBePrivate?: boolean, files: number, bytes: number }} Addition
 */

/**
 * One addition for each file and directory that the user has chosen.
 * @param {Chosen[]} chosen
 * @returns {Promise<Addition[]>}
 */
export async function additionsOf(chosen) {
  const additions = []

  for (const [label = '', members] of groupBy(chosen, (/** @type {Chosen} */ { path }) => path.split('/')[0])) {
    const { path, file } = /** @type {Chosen} */ (members[0])
    const below = members.map((/** @type {Chosen} */ entry) => ({ ...entry, path: entry.path.slice(label.length + 1) }))

    if (file && path === label) additions.push({ label, file, leftOut: [], files: 1, bytes: file.size })
    else additions.push(await directoryOf(label, below))
  }
  return additions
}

/**
 * Asks the peer what it would leave out, so that those files are never sent.
 * @param {string} label
 * @param {Chosen[]} chosen
 * @returns {Promise<Addition>}
 */
export async function directoryOf(label, chosen) {
  const all = chosen.filter(({ path }) => path !== '')
  const isRules = (/** @type {Chosen} */ { path }) => /(^|\/)\.potluckignore(\.txt|\.rtf)?$/.test(path)
  const withoutContent = all
    .filter((entry) => !isRules(entry))
    .map(({ path, file }) => ({ path, file: file && new Blob() }))

  /** @type {Selection} */
  const { hidden, ignored, mayBePrivate } = await upload(
    'add/files/preview',
    { name: label },
    packed([...all.filter(isRules), ...withoutContent]),
  )
  const leftOut = [...hidden, ...ignored]

  const entries = without(all, new Set(leftOut))
  const files = entries.flatMap(({ file }) => file ?? [])
  return {
    label,
    entries,
    leftOut,
    mayBePrivate,
    files: files.length,
    bytes: files.reduce((sum, { size }) => sum + size, 0),
  }
}

/**
 * A pin that exists already keeps its label, which is returned as `pinnedAs`.
 * @param {Addition} addition
 * @param {{ signal: AbortSignal, onProgress: (share: number) => void }} options
 * @returns {Promise<{ cid: string, pinnedAs: string | undefined }>}
 */
export async function sendAddition({ label, file, entries = [] }, options) {
  const args = { defaultLabel: label }
  const { cid } = await (file
    ? upload('add', args, file, options)
    : upload('add/files', args, packed(entries), options))

  // The content has been added, even if its label cannot be read.
  const page = await ask('content', { cid }).catch(() => undefined)
  const stored = page?.pins[0]?.label ?? label
  return { cid, pinnedAs: stored === label ? undefined : stored }
}
