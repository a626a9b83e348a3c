// The content that the cluster has published to the open network, and the members that serve it.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { keepCurrent } from '../parts/answer.js'
import { Message } from '../parts/message.js'
import { follow } from '../peer.js'
import { to } from '../place.js'
import { counted, dateText } from '../words.js'
import { addressOfRef } from './content/addresses.js'

/** @typedef {import('../../../api/publishing.ts').Published} Published */

const shownMax = 100

/**
 * A cluster may have many thousands. One more than are shown proves that the list is cut.
 * @param {AbortSignal} signal
 */
async function firstPublished(signal) {
  const found = /** @type {Published[]} */ ([])
  const listing = new AbortController()
  const stop = () => listing.abort()
  const onResult = (/** @type {Published} */ published) => {
    if (found.push(published) > shownMax) stop()
  }

  signal.addEventListener('abort', stop)
  try {
    await follow('publish/ls', {}, { signal: listing.signal, onResult })
    return { found }
  } catch (error) {
    return { found, error: listing.signal.aborted ? undefined : /** @type {Error} */ (error) }
  } finally {
    signal.removeEventListener('abort', stop)
  }
}

export function PublishedList() {
  const [all, setAll] = useState(/** @type {Published[]} */ ([]))
  const [error, setError] = useState(/** @type {Error | undefined} */ (undefined))

  useEffect(() => {
    const controller = new AbortController()
    const { signal } = controller

    const load = async () => {
      const { found, error } = await firstPublished(signal)
      if (signal.aborted) return
      setAll(found)
      setError(error)
    }
    keepCurrent(load, signal)
    return () => controller.abort()
  }, [])

  if (error && all.length === 0)
    return html`<p class="quiet published">Published content cannot be listed. <${Message} text=${error.message} /></p>`
  if (all.length === 0) return null

  return html`
    <section class="form published" aria-label="Published">
      <h2>Published</h2>
      <p class="quiet">Anyone on the open IPFS network may fetch and keep this content. Open an entry to unpublish it.</p>
      <ul class="card rows list">${all.slice(0, shownMax).map((published) => html`<${Row} key=${published.cid} published=${published} />`)}</ul>
      ${error && html`<p class="quiet"><${Message} text=${error.message} /></p>`}
      ${all.length > shownMax && html`<p class="quiet">These are the first ${shownMax}. <a href=${to('content')}>Content</a> shows of every pin whether it is published.</p>`}
    </section>
  `
}

/** @param {{ published: Published }} props */
function Row({ published: { cid, ref, since, servers, note } }) {
  const state = servers.length === 0 ? 'No member serves it' : `Served by ${counted(servers.length, 'member')}`

  return html`
    <li>
      <a href=${addressOfRef(cid)}>
        <span class="name">
          ${ref}
          ${ref !== cid && html`<small>${cid}</small>`}
          <small>Since ${dateText(since)}. ${note && html`<${Message} text=${note} />`}</small>
        </span>
        <span class=${`state ${note ? 'care' : 'well'}`}>${state}</span>
      </a>
    </li>
  `
}
