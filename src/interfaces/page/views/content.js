// The Content view: pins, names, follows and the trash, a field to search them or to open any content, and adding.
// `content/item.js` shows one piece of content.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { after } from '../clock.js'
import { useCan } from '../live.js'
import { Icon } from '../parts/icon.js'
import { go, placeOf, to } from '../place.js'
import { AddButtons, AddProgress } from './content/adding.js'
import { addressOfPasted, isAddress, isSecret } from './content/addresses.js'
import { Follows } from './content/follows.js'
import { Item } from './content/item.js'
import { Names } from './content/names.js'
import { Pins, Trash } from './content/pins.js'

const pauseMs = 250

/** `needs` is an operation without which the list is not offered. */
const allLists = [
  { name: '', title: 'Pins', needs: 'content', List: Pins },
  { name: 'names', title: 'Names', needs: 'name/ls', List: Names },
  { name: 'followed', title: 'Followed', needs: 'follow/ls', List: Follows },
  { name: 'trash', title: 'Trash', needs: 'pin/restore', List: Trash },
]

/** @param {{ names: string[], query: URLSearchParams }} props */
export function Content({ names: [first = '', subject, ...path], query }) {
  const isItem = (first === 'at' || first === 'ticket') && subject !== undefined
  if (isItem) return html`<${Item} key=${`${first} ${subject}`} kind=${first} subject=${subject} path=${path} />`

  return html`<${Lists} chosen=${first} initialWords=${query.get('for') ?? ''} />`
}

/** @param {{ chosen: string, initialWords: string }} props */
function Lists({ chosen, initialWords }) {
  const can = useCan()
  const [words, setWords] = useState(initialWords)
  const lists = allLists.filter(({ needs }) => can(needs))
  const list = lists.find(({ name }) => name === chosen) ?? allLists[0]

  const tab = (/** @type {typeof allLists[number]} */ { name, title }) =>
    html`<a href=${addressOfList(name, words)} aria-current=${name === list?.name ? 'page' : undefined}>${title}</a>`

  return html`
    <header class="title"><h1>Content</h1><${AddButtons} /></header>
    <${AddProgress} />
    <${SearchOrOpen} list=${chosen} words=${words} onWords=${setWords} />
    <nav class="tabs" aria-label="Lists">${lists.map(tab)}</nav>
    <${list?.List} key=${words} words=${words} />
  `
}

/** @type {(list: string, words: string) => string} */
function addressOfList(list, words) {
  const address = list ? to('content', list) : to('content')
  return words ? `${address}?${new URLSearchParams({ for: words })}` : address
}

/**
 * Typing searches the list, and the button opens the text as content. Enter does so unless the text is plain words.
 * The search is kept in the address, for a reload.
 * @param {{ list: string, words: string, onWords: (words: string) => void }} props
 */
function SearchOrOpen({ list, words, onWords }) {
  const [typed, setTyped] = useState(words)
  const text = typed.trim()
  const field = useRef(/** @type {HTMLInputElement | null} */ (null))

  useLayoutEffect(() => {
    // A ticket or an invite must not reach the browser's history.
    const wanted = isSecret(text) ? '' : text
    if (wanted === words) return

    return after(pauseMs, () => {
      const [view, shown = ''] = placeOf(location.hash).names
      if (view === 'content' && shown === list) history.replaceState(null, '', addressOfList(list, wanted))
      onWords(wanted)
    })
  }, [text])

  const open = () => (text === '' ? field.current?.focus() : go(addressOfPasted(text)))
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault()
    if (isAddress(text)) open()
  }

  return html`
    <form class="search opening" role="search" onSubmit=${submit}>
      <${Icon} name="search" />
      <input
        ref=${field}
        type="search"
        aria-label="Words to search for, or a CID, name, IPFS URL or ticket to open"
        placeholder="Search, or paste a CID, name, URL or ticket"
        spellcheck=${false}
        autocomplete="off"
        autocapitalize="off"
        value=${typed}
        onInput=${(/** @type {{ target: HTMLInputElement }} */ { target }) => setTyped(target.value)}
      />
      <button type="button" class=${isAddress(text) ? 'main' : undefined} onClick=${open}>Open</button>
    </form>
  `
}
