// Searches files, folders and names by substring as the user types. The query is kept in the address, so that going
// back from a result shows the results again.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { after } from '../clock.js'
import { kindOf } from '../content.js'
import { Icon } from '../parts/icon.js'
import { sayWrong } from '../parts/notice.js'
import { askList } from '../peer.js'
import { placeOf, to } from '../place.js'
import { sizeText } from '../words.js'
import { addressOfRef } from './content/addresses.js'

const pauseMs = 250
const resultsMax = 100

export function Search({ query }) {
  const [words, setWords] = useState(query.get('for') ?? '')
  const [matches, setMatches] = useState()
  const field = useRef()
  useLayoutEffect(() => field.current.focus(), [])

  useLayoutEffect(() => {
    const wanted = words.trim()
    if (wanted) return searchAfterPause(wanted, setMatches)
    setMatches(undefined)
  }, [words])

  return html`
    <header class="title"><h1>Search</h1></header>
    <form class="search" role="search" onSubmit=${(event) => event.preventDefault()}>
      <${Icon} name="search" />
      <input
        ref=${field}
        type="search"
        aria-label="Words in the name"
        placeholder="beach 2026"
        value=${words}
        onInput=${(event) => setWords(event.target.value)}
      />
    </form>
    <p class="quiet hint" role="status">${matches ? countText(matches.length, words) : 'Part of a name is enough.'}</p>
    ${
      matches?.length > 0 &&
      html`<ul class="card rows list">
        ${matches.map((match) => html`<li key=${`${match.kind} ${match.ref}`}><${Match} ...${match} /></li>`)}
      </ul>`
    }
  `
}

/** Searches once the user has paused typing. Returns a function that cancels the search. */
function searchAfterPause(words, onMatches) {
  const controller = new AbortController()
  const { signal } = controller

  const cancelTimer = after(pauseMs, () => {
    // Do not overwrite the address if the user has navigated away. This view stays mounted for a moment after that.
    if (placeOf(location.hash).names[0] !== 'search') return
    history.replaceState(null, '', `${to('search')}?${new URLSearchParams({ for: words })}`)

    askList('search', { words, most: resultsMax }, { signal }).then(onMatches, (error) => {
      if (!signal.aborted) sayWrong(error)
    })
  })

  return () => {
    cancelTimer()
    controller.abort()
  }
}

function countText(count, words) {
  if (count === 0) return `No name matches “${words.trim()}”.`
  return count >= resultsMax ? `The first ${resultsMax}. Add words to narrow the search.` : `${count} found`
}

function iconOf(kind, name) {
  if (kind === 'file') return kindOf(name)
  return kind === 'folder' ? 'folder' : 'file'
}

function whereText(kind, folder, above) {
  if (folder) return `In ${[folder, ...above].join(' / ')}`
  return kind === 'name' ? 'A name in your cluster' : 'Pinned content'
}

function Match({ kind, name, ref, folder, path, size }) {
  const above = path?.split('/').slice(0, -1) ?? []
  const content = html`
    <${Icon} name=${iconOf(kind, name)} size=${22} />
    <span class="name">${name}<small>${whereText(kind, folder, above)}</small></span>
    ${size !== null && html`<span class="quiet">${sizeText(size)}</span>`}
  `
  if (!folder) return html`<a href=${addressOfRef(ref)}>${content}</a>`

  const place =
    kind === 'file'
      ? `${to('folders', folder, ...above)}?${new URLSearchParams({ file: name })}`
      : to('folders', folder, ...path.split('/').filter(Boolean))
  return html`<a href=${place}>${content}</a>`
}
