// The content that the cluster has published to the open network, and the members that serve it.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { Message } from '../parts/message.js'
import { askList } from '../peer.js'
import { counted, dateText } from '../words.js'

/** @typedef {import('../../../api/publishing.ts').Published} Published */

export function PublishedList() {
  const [all, setAll] = useState(/** @type {Published[]} */ ([]))
  const [error, setError] = useState(/** @type {Error | undefined} */ (undefined))
  useEffect(() => void askList('publish/ls').then(setAll, setError), [])

  if (error)
    return html`<p class="quiet published">Published content cannot be listed. <${Message} text=${error.message} /></p>`
  if (all.length === 0) return null

  return html`
    <section class="form published" aria-label="Published">
      <h2>Published</h2>
      <p class="quiet">Anyone on the open IPFS network may fetch and keep this content. <code>potluck unpublish CID</code> stops serving it.</p>
      <ul class="card rows list">${all.map((published) => html`<${Row} key=${published.cid} published=${published} />`)}</ul>
    </section>
  `
}

/** @param {{ published: Published }} props */
function Row({ published: { cid, ref, since, servers, note } }) {
  const state = servers.length === 0 ? 'No member serves it' : `Served by ${counted(servers.length, 'member')}`

  return html`
    <li>
      <div>
        <span class="name">
          ${ref}
          ${ref !== cid && html`<small>${cid}</small>`}
          <small>Since ${dateText(since)}. ${note && html`<${Message} text=${note} />`}</small>
        </span>
        <span class=${`state ${note ? 'care' : 'well'}`}>${state}</span>
      </div>
    </li>
  `
}
