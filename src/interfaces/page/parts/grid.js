// The entries of a directory as square tiles. Only the rows on the screen and one more on each side are drawn, so the
// number of thumbnails that load does not depend on the size of the directory.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { kindOf } from '../content.js'
import { Icon } from './icon.js'
import { useVisibleRows } from './long-list.js'
import { iconOf, mayHaveThumbnail, QueuedImage, thumbnailAddress } from './thumbnail.js'

/** @typedef {import('../../../api/folder-files.ts').FolderEntry} Entry */
/**
 * @typedef {object} TileProps
 * @property {string} name
 * @property {string[]} path
 * @property {(entry: Entry) => string} hrefOf
 * @property {Set<string>} [selected] Undefined while the user is not selecting.
 * @property {(name: string, event: MouseEvent) => void} [onToggle]
 */

const tileWidthMin = 160
const columnsMin = 3

/** @param {Entry[]} entries */
export function isMostlyPictures(entries) {
  const files = entries.filter(({ type }) => type === 'file')
  const pictures = files.filter(({ name }) => mayHaveThumbnail(name))
  const videos = files.filter(({ name }) => kindOf(name) === 'video')
  return pictures.length > 0 && pictures.length + videos.length > entries.length / 2
}

/** @param {TileProps & { entries: Entry[], onNearEnd?: () => void }} props */
export function Grid({ entries, onNearEnd, ...props }) {
  const list = useRef(/** @type {HTMLUListElement | null} */ (null))
  const [width, setWidth] = useState(0)

  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0))
    if (list.current) observer.observe(list.current)
    return () => observer.disconnect()
  }, [])

  const columns = Math.max(columnsMin, Math.floor(width / tileWidthMin))
  const rowHeight = Math.round(width / columns)
  const rowCount = Math.ceil(entries.length / columns)
  const [firstRow = 0, endRow = 0] = useVisibleRows(list, { height: rowHeight, count: rowCount, beyond: 1, onNearEnd })

  const style = {
    gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))`,
    gridAutoRows: `${rowHeight}px`,
    height: `${rowCount * rowHeight}px`,
    paddingTop: `${firstRow * rowHeight}px`,
  }

  return html`
    <ul ref=${list} class="photo-grid" aria-label="Files" style=${style}>
      ${entries.slice(firstRow * columns, endRow * columns).map(
        (entry, at) => html`
          <li key=${entry.name} aria-setsize=${entries.length} aria-posinset=${firstRow * columns + at + 1}>
            <${Tile} ...${props} entry=${entry} />
          </li>`,
      )}
    </ul>
  `
}

/** @param {TileProps & { entry: Entry }} props */
function Tile({ name, path, entry, hrefOf, selected, onToggle }) {
  const src = thumbnailAddress({ name, path, entry }, 'small')
  const caption = html`
    <span class=${`caption ${iconOf(entry)}`}><${Icon} name=${iconOf(entry)} size=${30} /><bdi>${entry.name}</bdi></span>
  `
  const content = html`
    ${src ? html`<${QueuedImage} key=${src} src=${src} alt=${entry.name} fallback=${caption} />` : caption}
    ${entry.conflict && html`<span class="state care">Conflict copy</span>`}
  `

  if (!selected) return html`<a class="tile" href=${hrefOf(entry)} title=${entry.name}>${content}</a>`

  const toggle = (/** @type {MouseEvent} */ event) => onToggle?.(entry.name, event)
  return html`
    <button class="tile" role="checkbox" aria-checked=${selected.has(entry.name)} aria-label=${entry.name} onClick=${toggle}>
      ${content}<span class="mark"><${Icon} name="check" size=${16} /></span>
    </button>
  `
}
