// The entries of a directory in a view, directories first. They are shown while they arrive, since the type of each
// may have to be fetched.
import { html } from 'htm/preact'
import { useMemo } from 'preact/hooks'
import { kindOf } from '../../content.js'
import { Icon } from '../../parts/icon.js'
import { LongList } from '../../parts/long-list.js'
import { Message } from '../../parts/message.js'
import { compareNames, counted, sizeText } from '../../words.js'
import { useStreamed } from './streamed.js'

/** @typedef {import('../../../../api/browse.ts').ViewEntry} Entry */

/** A stranger's directory can be endless. */
const entriesMax = 20_000
const rowHeight = 60

/** @type {(a: Entry, b: Entry) => number} */
const inOrder = (a, b) =>
  Number(b.type === 'directory') - Number(a.type === 'directory') || compareNames(a.name, b.name)

/** @param {{ view: string, path: string[], hrefOf: (name: string) => string }} props */
export function Entries({ view, path, hrefOf }) {
  /** @type {ReturnType<typeof useStreamed<Entry>>} */
  const { items, isOver, isCut, error } = useStreamed('browse/ls', { view, file: path.join('/') }, { most: entriesMax })
  const entries = useMemo(() => items.toSorted(inOrder), [items])

  const row = (/** @type {Entry} */ { name, type, size }) => html`
    <a href=${hrefOf(name)}>
      <span class=${`thumbnail ${type === 'directory' ? 'folder' : ''}`}><${Icon} name=${type === 'directory' ? 'folder' : kindOf(name)} /></span>
      <span class="name"><span class="cut">${name}</span></span>
      ${size !== null && html`<span class="quiet size">${sizeText(size)}</span>`}
    </a>
  `

  let summary = counted(entries.length, 'entry', 'entries')
  if (!isOver) summary = `Loading … ${summary} so far`
  if (isCut) summary = `Only ${summary} are shown. Download the directory to get all.`

  return html`
    ${error && html`<p class="banner care" role="alert">The list is incomplete. <${Message} text=${error.message} /></p>`}
    ${
      entries.length > 0 &&
      html`<div class="card list file-rows">
        <${LongList} items=${entries} row=${row} keyOf=${(/** @type {Entry} */ { name }) => name} height=${rowHeight} label="Files" />
      </div>`
    }
    <p class="quiet" role="status">${summary}</p>
  `
}
