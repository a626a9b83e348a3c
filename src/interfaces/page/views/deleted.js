// The deleted files of a folder, newest first. They can be restored for as long as the folder keeps versions.
import { html } from 'htm/preact'
import { useMemo, useState } from 'preact/hooks'
import { runBatch } from '../batch.js'
import { useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Icon } from '../parts/icon.js'
import { say } from '../parts/notice.js'
import { agoText, counted, sentence } from '../words.js'

/** @typedef {import('../../../api/folders.ts').FolderChange} FolderChange */

const pageSize = 200
/** A longer list gets a search field. */
const unsearchedMost = 10

/** Where the file will be restored. */
const placeOf = (/** @type {FolderChange} */ { path, presentPath = path }) => presentPath

const folded = (/** @type {string} */ text) => text.normalize('NFC').toLowerCase()

/** @param {{ name: string, path: string[], isReadOnly: boolean }} props */
export function Deleted({ name, path, isReadOnly }) {
  const request = { name, deleted: true, ...(path.length > 0 && { file: path.join('/') }) }
  /** @type {ReturnType<typeof useAnswer<FolderChange[]>>} */
  const { value: deleted, error } = useAnswer('folder/versions', request, { isLive: true })

  return html`
    ${error && html`<p class="banner care" role="alert">${sentence(error.message)}</p>`}
    ${!deleted && !error && html`<p class="quiet" role="status">Loading the deleted files …</p>`}
    ${deleted?.length === 0 && emptyState()}
    ${deleted && deleted.length > 0 && html`<${List} name=${name} deleted=${deleted} isReadOnly=${isReadOnly} />`}
  `
}

/** @param {{ name: string, deleted: FolderChange[], isReadOnly: boolean }} props */
function List({ name, deleted, isReadOnly }) {
  const now = useNow()
  const [words, setWords] = useState('')
  const [shownCount, setShownCount] = useState(pageSize)

  const found = useMemo(() => {
    const sought = folded(words.trim())
    return deleted.filter((file) => folded(placeOf(file)).includes(sought))
  }, [deleted, words])
  const hiddenCount = found.length - shownCount

  const onInput = (/** @type {{ target: HTMLInputElement }} */ { target }) => setWords(target.value)
  const search = html`<input type="search" aria-label="Search the deleted files" placeholder="Search" value=${words} onInput=${onInput} />`
  const restoreAll = html`<${Act} run=${() => restore(name, found)}>Restore all ${counted(found.length, 'file')}<//>`
  const showMore = html`<button onClick=${() => setShownCount(2 * shownCount)}>Show more of ${counted(hiddenCount, 'other file')}</button>`

  const row = (/** @type {FolderChange} */ file) => html`
    <li key=${file.version}>
      <div>
        <${Icon} name="trash" size=${22} />
        <span class="name">${placeOf(file)}<small>${agoText(file.at, now)}${file.machine && `, by ${file.machine}`}</small></span>
        ${!isReadOnly && html`<${Act} run=${() => restore(name, [file])}>Restore<//>`}
      </div>
    </li>
  `

  return html`
    <div class="deleted-toolbar">
      ${(deleted.length > unsearchedMost || words !== '') && search}
      ${!isReadOnly && found.length > 1 && restoreAll}
    </div>
    ${found.length === 0 && html`<p class="quiet" role="status">No deleted file has that in its path.</p>`}
    ${found.length > 0 && html`<ul class="card rows list">${found.slice(0, shownCount).map(row)}</ul>`}
    ${hiddenCount > 0 && html`<p class="more">${showMore}</p>`}
  `
}

const emptyState = () => html`
  <div class="empty">
    <${Icon} name="trash" size=${36} />
    <h2>Nothing was deleted</h2>
    <p>Deleted files can be restored here for as long as the folder keeps versions.</p>
  </div>
`

/** @type {(name: string, files: FolderChange[]) => Promise<void>} */
async function restore(name, files) {
  const versions = files.map(({ version = '' }) => version)
  const { done, failed, renamed = [] } = await runBatch('folder/undelete', { name, byVersion: true }, versions)

  const only = done.length === 1 && files.find(({ version }) => version === done[0])
  const newName = renamed[0] ? ` as ${renamed[0].storedAs}, because its name is taken` : ''
  const numbered = renamed.length > 0 ? `, ${renamed.length} with a number because the name is taken` : ''
  if (only) say(`${placeOf(only)} was restored${newName}`)
  if (done.length > 1) say(`${counted(done.length, 'file')} were restored${numbered}`)
  if (failed[0]) throw new Error(`${counted(failed.length, 'file')} could not be restored: ${failed[0].message}`)
}
