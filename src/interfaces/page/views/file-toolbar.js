// The bar above the entries of a directory: their order and layout, or what can be done with those that are selected.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { addressOf } from '../content.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { splitByWeight } from '../split.js'
import { counted } from '../words.js'

/** @typedef {import('../../../api/folder-files.ts').FolderEntry} Entry */
/** @typedef {import('./file-actions.js').FileActions} FileActions */
/** @typedef {{ name: string, path: string[], chosen: Entry[], isAll: boolean }} Chosen */

const byName = { id: 'name', title: 'Name, A to Z', sort: 'name', descending: false }
const orders = [
  byName,
  { id: 'name-descending', title: 'Name, Z to A', sort: 'name', descending: true },
  { id: 'newest', title: 'Newest first', sort: 'date', descending: true },
  { id: 'oldest', title: 'Oldest first', sort: 'date', descending: false },
  { id: 'largest', title: 'Largest first', sort: 'size', descending: true },
  { id: 'smallest', title: 'Smallest first', sort: 'size', descending: false },
]

/** @param {string | null} id */
export function orderNamed(id) {
  const { sort, descending } = orders.find((order) => order.id === id) ?? byName
  return { sort, descending }
}

/** @param {{ order: string | null, setOrder: (id: string) => void, isGrid: boolean, setLayout: (layout: string) => void, actions?: FileActions }} props */
export function ViewControls({ order, setOrder, isGrid, setLayout, actions }) {
  const layout = isGrid ? 'list' : 'grid'
  const choose = (/** @type {{ target: HTMLSelectElement }} */ { target }) => setOrder(target.value)

  return html`
    <select aria-label="Sort by" value=${order ?? byName.id} onChange=${choose}>
      ${orders.map(({ id, title }) => html`<option value=${id}>${title}</option>`)}
    </select>
    ${
      actions &&
      html`<button class="square" aria-label="New directory" title="New directory" onClick=${actions.create}>
        <${Icon} name="newFolder" />
      </button>`
    }
    <button class="square" aria-label=${`Show as a ${layout}`} title=${`Show as a ${layout}`} onClick=${() => setLayout(layout)}>
      <${Icon} name=${layout} />
    </button>
  `
}

/** @param {Chosen & { actions?: FileActions }} props */
export function SelectionActions({ actions, ...selection }) {
  const names = selection.chosen.map((entry) => entry.name)
  const isEmpty = names.length === 0
  const remove = html`<${Icon} name="trash" />Delete`

  return html`
    <div class="selection-actions">
      <${Download} ...${selection} />
      ${
        actions &&
        html`
          <button disabled=${isEmpty} onClick=${() => actions.move(names)}><${Icon} name="move" />Move</button>
          <button disabled=${names.length !== 1} onClick=${() => actions.rename(names[0] ?? '')}><${Icon} name="rename" />Rename</button>
          ${isEmpty ? html`<button disabled>${remove}</button>` : html`<${Act} run=${() => actions.remove(names)}>${remove}<//>`}`
      }
    </div>
  `
}

/** The maximum total length of the file names in one download URL. By default, nginx limits a URL to 8 KB. */
const namesLengthMax = 6_000

/**
 * Splits a selection into archives whose URLs are short enough, and returns the names in each. An empty list stands for
 * the whole directory.
 * @param {Entry[]} chosen
 * @param {boolean} isAll
 * @returns {string[][]}
 */
function archivesOf(chosen, isAll) {
  if (isAll) return [[]]

  // Each name adds `&only=NAME` to the URL.
  const queryLengthOf = (/** @type {string} */ only) => String(new URLSearchParams({ only })).length + 1
  const names = chosen.map((entry) => entry.name)
  return splitByWeight(names, queryLengthOf, namesLengthMax)
}

/** @param {Chosen} props */
function Download({ name, path, chosen, isAll }) {
  const [isListing, setListing] = useState(false)
  const label = html`<${Icon} name="download" />Download`

  const [first] = chosen
  if (!first) return html`<button disabled>${label}</button>`

  if (chosen.length === 1 && first.type === 'file') {
    const file = { folder: name, path: [...path, first.name].join('/'), cid: first.cid }
    return html`<a class="button" href=${addressOf(file, { download: true })} download>${label}</a>`
  }

  const zip = (/** @type {string[]} */ only) =>
    addressOf({ folder: name, path: path.join('/') }, { format: 'zip', only })
  const parts = archivesOf(chosen, isAll)
  if (parts.length === 1) return html`<a class="button" href=${zip(parts[0] ?? [])} download>${label}</a>`

  /** @type {(part: string[], index: number) => unknown} */
  const partLink = (part, index) => html`
    <li><a href=${zip(part)} download><${Icon} name="download" />Part ${index + 1}, ${counted(part.length, 'item')}</a></li>
  `
  return html`
    <button onClick=${() => setListing(true)}>${label}</button>
    ${
      isListing &&
      html`<${Dialog} title=${`Download in ${parts.length} archives`} onClose=${() => setListing(false)}>
        <p>This selection has too many names for one archive. A whole directory always fits into one.</p>
        <ul class="rows choice">${parts.map(partLink)}</ul>
      <//>`
    }
  `
}
