// The lists of pins and of the trash, a page at a time, and the downloads that have not finished.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { kindOf } from '../../content.js'
import { useIsOpenPeer, useNow } from '../../live.js'
import { Act } from '../../parts/act.js'
import { useAnswer } from '../../parts/answer.js'
import { Icon } from '../../parts/icon.js'
import { Message } from '../../parts/message.js'
import { say } from '../../parts/notice.js'
import { ask } from '../../peer.js'
import { agoText, counted, dateText, sizeText } from '../../words.js'
import { addressOfRef, isAddress } from './addresses.js'
import { copiesState } from './copies.js'

/** @typedef {import('../../../../api/overview.ts').ContentRow} ContentRow */
/** @typedef {import('../../../../api/overview.ts').ContentPage} ContentPage */
/** @typedef {import('../../../../api/pins.ts').PinInfo} PinInfo */

/** @param {{ words: string }} props */
export function Pins({ words }) {
  const empty = html`
    <div class="empty drop">
      <${Icon} name="up" size=${36} />
      <h2>Nothing is pinned yet</h2>
      <p>Drop files or a directory here to get their CID, or paste a CID above to fetch it.</p>
    </div>
  `
  return html`<${Pages} words=${words} empty=${empty} row=${(/** @type {ContentRow} */ pin) => html`<${PinRow} pin=${pin} />`} />`
}

/** @param {{ words: string }} props */
export function Trash({ words }) {
  const empty = html`
    <div class="empty">
      <${Icon} name="trash" size=${36} />
      <h2>The trash is empty</h2>
      <p>A removed pin can be restored here for 7 days.</p>
    </div>
  `
  return html`<${Pages} words=${words} removed empty=${empty} row=${removedRow} />`
}

/** @param {{ words: string, removed?: boolean, empty: unknown, row: (pin: ContentRow) => unknown }} props */
export function Pages({ words, removed, empty, row }) {
  // The `after` of each page up to the current one, apart from the first page.
  const [cursors, setCursors] = useState(/** @type {string[]} */ ([]))
  /** @type {{ value?: ContentPage, error?: Error, isLoading: boolean }} */
  const answer = useAnswer('content', { words, removed, after: cursors.at(-1) }, { isLive: true })
  const { value: page, error, isLoading } = answer

  const turnTo = (/** @type {string[]} */ cursors) => {
    setCursors(cursors)
    scrollTo(0, 0)
  }

  const failure =
    error &&
    html`<p class="banner care" role="alert">The pins cannot be listed. <${Message} text=${error.message} /></p>`
  if (!page) return failure ?? html`<p class="quiet hint" role="status">Loading …</p>`
  if (page.total === 0 && !words && !page.unfinished && !page.partial) return failure ?? empty

  return html`
    ${failure}
    ${page.unfinished && html`<${Unfinished} pins=${page.unfinished} />`}
    <p class="quiet hint" role="status">${summaryOf(page, { words, number: cursors.length + 1 })}</p>
    ${page.pins.length > 0 && html`<ul class="card rows list pins">${page.pins.map((pin) => html`<li key=${pin.cid}>${row(pin)}</li>`)}</ul>`}
    <p class="more">
      ${cursors.length > 0 && html`<button disabled=${isLoading} onClick=${() => turnTo(cursors.slice(0, -1))}>Previous page</button>`}
      ${' '}
      ${page.next && html`<button disabled=${isLoading} onClick=${() => turnTo([...cursors, String(page.next)])}>Next page</button>`}
    </p>
  `
}

/** @type {(page: ContentPage, place: { words: string, number: number }) => string} */
function summaryOf({ total = 0, next, partial }, { words, number }) {
  const paging = number > 1 || next ? `, newest first. Page ${number}` : ''
  if (partial) return `At least ${counted(total, 'pin')}${paging}. Too few machines answer, so some may be missing.`
  if (total > 0 || !words) return `${counted(total, 'pin')}${paging}`

  return isAddress(words)
    ? 'This is not pinned here. Choose “Open” to look at it.'
    : `No label or CID matches “${words}”. If it is a name, choose “Open”.`
}

/** @param {{ pin: ContentRow, facts: unknown[] }} props */
export const PinName = ({ pin: { cid, label, size, isDirectory }, facts }) => html`
  <${Icon} name=${isDirectory ? 'folder' : kindOf(label ?? '')} size=${22} />
  <span class="name">
    <span class="cut">${label ?? 'No label'}</span>
    <small class="cut">${cid}</small>
    <small>${[size !== null && sizeText(size), ...facts].filter(Boolean).join(' · ')}</small>
  </span>
`

/** @param {{ pin: ContentRow }} props */
function PinRow({ pin }) {
  const now = useNow()
  const isOpenPeer = useIsOpenPeer()
  const { tone, text } = copiesState(pin, { isOpenPeer })
  const facts = [
    pin.since && agoText(pin.since, now),
    pin.public && !isOpenPeer && 'Published',
    pin.expires && `until ${dateText(pin.expires)}`,
  ]

  return html`
    <a href=${addressOfRef(pin.cid)}><${PinName} pin=${pin} facts=${facts} /><span class=${`state ${tone}`}>${text}</span></a>
  `
}

/** @param {ContentRow} pin */
function removedRow(pin) {
  const restore = async () => {
    const { note } = await ask('pin/restore', { ref: pin.cid })
    say(note ?? `${pin.label ?? 'The pin'} was restored`)
  }

  return html`
    <div>
      <${PinName} pin=${pin} facts=${[pin.expires && `kept until ${dateText(pin.expires)}`]} />
      <${Act} run=${restore}>Restore<//>
    </div>
  `
}

/** @param {{ pins: PinInfo[] }} props */
export const Unfinished = ({ pins }) => html`
  <section class="unfinished" aria-label="Unfinished downloads">
    <h2>${counted(pins.length, 'unfinished download')}</h2>
    <ul class="card rows list">${pins.slice(0, unfinishedShownMax).map(unfinishedRow)}</ul>
  </section>
`

const unfinishedShownMax = 100

/** @param {PinInfo} pin */
function unfinishedRow({ cid, ref = cid, label, size, fetched = 0, state, why }) {
  const amount = size ? `${sizeText(fetched)} of ${sizeText(size)}` : sizeText(fetched)
  const hasFailed = state === 'failed'
  const progress = fetched === 0 ? 'Looking for it' : amount

  return html`
    <li key=${ref}>
      <div>
        <${Icon} name="download" size=${22} />
        <span class="name">
          <span class="cut">${label ?? ref}</span>
          ${size && !hasFailed ? html`<progress aria-label="Fetched" max=${size} value=${fetched}></progress>` : undefined}
          <small>${hasFailed ? 'Given up' : progress}. ${why && html`<${Message} text=${why} />`}</small>
        </span>
        <${Act} run=${() => ask('pin/rm', { ref })}>${hasFailed ? 'Dismiss' : 'Cancel'}<//>
      </div>
    </li>
  `
}
