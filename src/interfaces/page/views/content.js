// The pins, a page at a time, with their sizes and copies. The user can search their labels and CIDs.
import { html } from 'htm/preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { after } from '../clock.js'
import { useAnswer } from '../parts/answer.js'
import { Icon } from '../parts/icon.js'
import { Message } from '../parts/message.js'
import { counted, sizeText } from '../words.js'

/** @typedef {import('../../../api/overview.ts').ContentRow} ContentRow */
/** @typedef {import('../../../api/overview.ts').ContentPage} ContentPage */

const pauseMs = 250

export function Content() {
  const [typed, setTyped] = useState('')
  // `cursors` has the `after` of each page up to the current one, apart from the first page.
  const [{ words, cursors }, setQuery] = useState({ words: '', cursors: /** @type {string[]} */ ([]) })
  /** @type {{ value?: ContentPage, error?: Error, isLoading: boolean }} */
  const { value: page, error, isLoading } = useAnswer('content', { words, after: cursors.at(-1) })

  useLayoutEffect(() => {
    if (typed.trim() !== words) return after(pauseMs, () => setQuery({ words: typed.trim(), cursors: [] }))
  }, [typed])

  /** @param {string[]} cursors */
  const turnTo = (cursors) => {
    setQuery({ words, cursors })
    scrollTo(0, 0)
  }

  return html`
    <header class="title"><h1>Content</h1></header>
    <form class="search" role="search" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
      <${Icon} name="search" />
      <input
        type="search"
        aria-label="Words in the label, or part of the CID"
        placeholder="Label or CID"
        value=${typed}
        onInput=${(/** @type {{ target: HTMLInputElement }} */ { target }) => setTyped(target.value)}
      />
    </form>
    <p class="quiet hint" role="status">
      ${isLoading ? 'Loading…' : html`<${Summary} page=${page} error=${error} words=${words} number=${cursors.length + 1} />`}
    </p>
    ${
      page &&
      page.pins.length > 0 &&
      html`<ul class="card rows list pins">${page.pins.map((pin) => html`<${Row} key=${pin.cid} pin=${pin} />`)}</ul>`
    }
    <p class="more">
      ${cursors.length > 0 && html`<button disabled=${isLoading} onClick=${() => turnTo(cursors.slice(0, -1))}>Previous page</button>`}
      ${' '}
      ${page?.next && html`<button disabled=${isLoading} onClick=${() => turnTo([...cursors, String(page.next)])}>Next page</button>`}
    </p>
  `
}

/** @param {{ page: ContentPage, error?: Error, words: string, number: number }} props */
function Summary({ page, error, words, number }) {
  if (error) return html`The pins cannot be listed. <${Message} text=${error.message} />`
  if (page.partial) return 'Too few machines answer, so pins may be missing from this list.'
  if (number > 1 || page.next) return `Page ${number}, in the order of the CIDs`
  if (page.pins.length > 0) return counted(page.pins.length, 'pin')
  if (words) return `No label or CID matches “${words}”.`

  return html`Nothing is pinned. <code>potluck add PATH</code> stores a file or a directory.`
}

/** @param {{ pin: ContentRow }} props */
function Row({ pin }) {
  const { cid, label, size, why } = pin
  const facts = [size !== null && sizeText(size), pin.public ? 'Public' : 'Not published'].filter(Boolean)

  return html`
    <li>
      <div>
        <span class="name">
          ${label ?? 'No label'}
          <small>${cid}</small>
          <small>${facts.join(' · ')}</small>
          ${why && html`<small><${Message} text=${why} /></small>`}
        </span>
        <span class=${`state ${pin.state === 'held' ? 'well' : 'care'}`}>${copiesText(pin)}</span>
      </div>
    </li>
  `
}

/** @param {ContentRow} pin */
function copiesText({ state, held, copies }) {
  if (state === 'incomplete') return 'Incomplete'

  const wanted = counted(copies, 'copy', 'copies')
  return held === copies ? wanted : `${held} of ${wanted}`
}
