// Shows a directory's entries as a list or a grid, with multiple selection, and opens the viewer for the URL's file.
import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Grid, isMostlyPictures } from '../parts/grid.js'
import { Icon } from '../parts/icon.js'
import { LongList } from '../parts/long-list.js'
import { Thumbnail } from '../parts/thumbnail.js'
import { go, to } from '../place.js'
import { useRemembered } from '../remembered.js'
import { toggled } from '../selection.js'
import { agoText, counted, sizeText } from '../words.js'
import { useFileActions } from './file-actions.js'
import { SelectionActions, ViewControls } from './file-toolbar.js'
import { Viewer } from './viewer.js'

/** @typedef {import('../../../api/folder-files.ts').FolderEntry} Entry */
/** @typedef {import('../listing.js').Pager} Pager */
/**
 * @typedef {object} Props
 * @property {string} name
 * @property {string[]} path
 * @property {import('../listing.js').Listing} listing
 * @property {Pager} pager
 * @property {string | null} viewed The name of the file in the viewer.
 * @property {boolean} isReadOnly
 * @property {string | null} order
 * @property {(id: string) => void} setOrder
 */

const rowHeight = 60
/** The next page is loaded when the viewer comes this close to the last loaded entry. */
const entriesAhead = 10

/** @param {Props} props */
export function FileList({ name, path, listing: { entries, total, keepMs }, pager, viewed, isReadOnly, ...sorting }) {
  const [layout, setLayout] = useRemembered(`layout.${name}`)
  const selection = useSelection(entries, pager)
  const { selected, select, onToggle } = selection
  const onDone = () => pager.refresh().then(() => select(undefined))
  const fileActions = useFileActions({ name, path, keepMs, onDone })
  const actions = isReadOnly ? undefined : fileActions
  const viewedEntry = useViewedEntry(viewed, entries, pager)

  const hrefOf = (/** @type {Entry} */ entry) =>
    entry.type === 'folder' ? to('folders', name, ...path, entry.name) : viewerAddress(name, path, entry.name)
  const isGrid = layout ? layout === 'grid' : isMostlyPictures(entries)
  const Layout = isGrid ? Grid : Rows
  const layoutProps = { name, path, entries, hrefOf, selected, onToggle, onNearEnd: () => pager.more() }

  const controls = selected
    ? selectionControls(selection, { name, path, entries, total, actions })
    : html`<${ViewControls} ...${{ ...sorting, isGrid, setLayout, actions }} />`
  const toggleSelecting = () => select(selected ? undefined : new Set())

  return html`
    <div class=${`file-toolbar ${selected ? 'selecting' : ''}`}>
      ${controls}
      <button key="select" disabled=${!selected && total === 0} onClick=${toggleSelecting}>
        ${selected ? 'Done' : 'Select'}
      </button>
    </div>
    ${total === 0 ? html`<${Empty} isReadOnly=${isReadOnly} />` : html`<${Layout} ...${layoutProps} />`}
    ${viewedEntry !== undefined && viewer(viewedEntry, { name, path, entries, isReadOnly, actions })}
    ${fileActions.dialog}
  `
}

/** @typedef {{ name: string, path: string[], entries: Entry[], actions: FileActions | undefined }} Directory */
/** @typedef {import('./file-actions.js').FileActions} FileActions */

/** @type {(name: string, path: string[], file: string) => string} */
const viewerAddress = (name, path, file) => `${to('folders', name, ...path)}?${new URLSearchParams({ file })}`

/**
 * The entry of the viewed file. Loads more entries while that file is not among them, or is near their end.
 * @param {string | null} viewed
 * @param {Entry[]} entries
 * @param {Pager} pager
 */
function useViewedEntry(viewed, entries, pager) {
  const index = entries.findIndex((entry) => entry.name === viewed)
  const isLoaded = index >= 0

  useEffect(() => {
    if (viewed === null) return
    if (!isLoaded || index + entriesAhead > entries.length) pager.more()
  }, [viewed, entries])

  return isLoaded ? entries[index] : undefined
}

/**
 * @param {ReturnType<typeof useSelection>} selection
 * @param {Directory & { total: number }} directory
 */
function selectionControls({ selected, select, selectAll }, { name, path, entries, total, actions }) {
  const chosen = entries.filter((entry) => selected?.has(entry.name))
  const isAll = chosen.length === total
  const selectNone = () => select(new Set())

  return html`
    <strong role="status">${chosen.length.toLocaleString('en')} selected</strong>
    <${SelectionActions} ...${{ name, path, chosen, isAll, actions }} />
    <${Act} run=${isAll ? selectNone : selectAll}>${isAll ? 'Select none' : 'Select all'}<//>
  `
}

/**
 * @param {Entry} entry
 * @param {Directory & { isReadOnly: boolean }} directory
 */
function viewer(entry, { name, path, entries, isReadOnly, actions }) {
  const close = () => go(to('folders', name, ...path))
  const rename = () => actions?.rename(entry.name, (typed) => location.replace(viewerAddress(name, path, typed)))
  const remove = () => actions?.remove([entry.name], close)

  return html`
    <${Viewer} ...${{ name, path, entries, isReadOnly }} entry=${entry} onClose=${close}>
      <button onClick=${rename}><${Icon} name="rename" />Rename</button>
      <${Act} run=${remove}><${Icon} name="trash" />Delete<//>
    <//>
  `
}

/**
 * `selected` is undefined outside selection mode. In that mode, Ctrl+A selects all and Escape leaves the mode.
 * @param {Entry[]} entries
 * @param {Pager} pager
 */
function useSelection(entries, pager) {
  const [selected, select] = useState(/** @type {Set<string> | undefined} */ (undefined))
  const lastToggled = useRef(/** @type {string | undefined} */ (undefined))

  const selectAll = async () => {
    const names = (await pager.all()).map((entry) => entry.name)
    select((current) => current && new Set(names))
  }

  useLayoutEffect(() => {
    if (!selected) return

    const press = (/** @type {KeyboardEvent} */ event) => {
      if (document.querySelector('dialog[open]')) return
      if (event.key === 'Escape') select(undefined)

      const isSelectAll = event.key === 'a' && (event.ctrlKey || event.metaKey)
      if (!isSelectAll) return
      event.preventDefault()
      void selectAll()
    }

    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [!selected, pager])

  /** @type {(name: string, event: MouseEvent) => void} */
  const onToggle = (name, { shiftKey }) => {
    const names = entries.map((entry) => entry.name)
    const anchor = shiftKey ? lastToggled.current : undefined
    select((current) => current && toggled(current, { names, name, anchor }))
    lastToggled.current = name
  }

  return { selected, select, selectAll, onToggle }
}

/** @param {import('../parts/grid.js').TileProps & { entries: Entry[], onNearEnd: () => void }} props */
function Rows({ name, path, entries, hrefOf, selected, onToggle, onNearEnd }) {
  const now = useNow()

  const row = (/** @type {Entry} */ entry) => {
    const fileCount = entry.type === 'folder' ? `${counted(entry.files, 'file')}, ` : ''
    const size = `${fileCount}${sizeText(entry.size)}`
    const changed = agoText(entry.changedMs, now)

    const content = html`
      <${Thumbnail} name=${name} path=${path} entry=${entry} />
      <span class="name">
        <span class="cut">${entry.name}</span>
        <small class="cut">${size}<span class="narrow-only"> · ${changed}</span></small>
      </span>
      ${entry.conflict && html`<span class="state care">Conflict copy</span>`}
      <span class="quiet wide-only">${changed}</span>
    `
    if (!selected) return html`<a href=${hrefOf(entry)}>${content}</a>`

    const toggle = (/** @type {MouseEvent} */ event) => onToggle?.(entry.name, event)
    return html`
      <button class="row" role="checkbox" aria-checked=${selected.has(entry.name)} onClick=${toggle}>
        <span class="tick"><${Icon} name="check" size=${16} /></span>${content}
      </button>
    `
  }

  const keyOf = (/** @type {Entry} */ entry) => entry.name
  return html`
    <div class="card list file-rows">
      <${LongList} items=${entries} ...${{ row, keyOf, onNearEnd }} height=${rowHeight} label="Files" />
    </div>
  `
}

/** @param {{ isReadOnly: boolean }} props */
const Empty = ({ isReadOnly }) => html`
  <div class=${`empty ${isReadOnly ? '' : 'drop'}`}>
    <${Icon} name=${isReadOnly ? 'folder' : 'up'} size=${36} />
    <h2>No files yet</h2>
    ${!isReadOnly && html`<p>Drop files or directories here, or choose “Add files”.</p>`}
  </div>
`
