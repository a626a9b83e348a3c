// Home for a peer that is no member of a cluster: a peer in the open network, or the hub of a cluster. It says what the
// peer is, whether others can reach it, what it keeps and follows, and what it transfers.
import { html } from 'htm/preact'
import { headlinesOf } from '../headlines.js'
import { useIsOpenPeer, useLive, useNow } from '../live.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { useViewer } from '../parts/headline.js'
import { Icon } from '../parts/icon.js'
import { Message } from '../parts/message.js'
import { to } from '../place.js'
import { agoText, capital, counted, sentence, sizeText } from '../words.js'
import { otherHeadline } from './safety.js'
import { Traffic } from './traffic.js'

/** @typedef {import('../../../api/peer.ts').Status} Status */
/** @typedef {import('../../../api/tickets.ts').FollowInfo} FollowInfo */

const openWords = {
  title: 'This peer is public',
  text: 'It is in the open network. Anybody can find and read what you add or pin here.',
}
const hubWords = {
  title: 'This machine is a hub',
  text: 'It connects the machines of a cluster and relays for them. It keeps no copies of their files.',
}

export function OutsideHome() {
  /** @type {Status | undefined} */
  const status = useLive((/** @type {{ status?: Status }} */ live) => live.status)
  const isOpen = useIsOpenPeer()
  const viewer = useViewer()
  if (!status) return html`<p class="quiet" role="status">Loading this peer …</p>`

  const { title, text } = isOpen ? openWords : hubWords
  const { urgent, notes } = headlinesOf(status, viewer)

  return html`
    <section class=${`safety ${urgent.length > 0 ? 'ill' : 'busy'}`}>
      <span class="seal"><${Icon} name=${urgent.length > 0 ? 'alert' : 'arrows'} size=${28} /></span>
      <div>
        <h1>${title}</h1>
        <p>${text}</p>
        ${[...urgent, ...notes].map(otherHeadline)}
      </div>
    </section>
    <div class="columns">
      <div class="stack">
        <${Reach} status=${status} />
        ${(isOpen || status.store.pins > 0) && html`<${Kept} store=${status.store} />`}
        <${Followed} />
      </div>
      <${Traffic} status=${status} />
    </div>
  `
}

/** The CSS class and the text of the badge for each kind of reachability. */
const reachBadges = {
  direct: ['well', 'Reachable'],
  relayed: ['care', 'Reachable through a relay'],
  unreachable: ['ill', 'Not reachable'],
  unknown: ['calm', 'Not known yet'],
}

/** @param {{ status: Status }} props */
function Reach({ status: { reachability, connections = 0, relaying, peerId } }) {
  const [kind, badge] = reachBadges[reachability?.kind ?? 'unknown']

  return html`
    <section class="card spaced" aria-labelledby="reach">
      <h2 id="reach">Can others reach it?</h2>
      <p><span class=${`state ${kind}`}>${badge}</span></p>
      ${reachability && html`<p class="wraps"><${Message} text=${reachability.why} /></p>`}
      ${relaying?.serving && html`<p class="quiet">It relays ${counted(relaying.circuits, 'connection')}, and has relayed ${sizeText(relaying.relayedBytes)} since its start.</p>`}
      <${Copy} text=${peerId} what="Peer ID" />
      <a class="all" href=${to('machines')}>${counted(connections, 'connected peer')}</a>
    </section>
  `
}

/** @param {{ store: Status['store'] }} props */
const Kept = ({ store }) => html`
  <section class="card spaced" aria-labelledby="kept">
    <h2 id="kept">What it keeps</h2>
    <dl class="pace">
      <div><dt>Pins</dt><dd>${store.pins.toLocaleString('en')}</dd></div>
      <div><dt>Stored</dt><dd>${sizeText(store.bytes)}</dd></div>
    </dl>
    <a class="all" href=${to('content')}>${store.pins === 0 ? 'Add or fetch content' : 'All content'}</a>
  </section>
`

/** The CSS class of the badge for each state of a follow. */
const followKinds = {
  current: 'well',
  snapshot: 'well',
  edited: 'care',
  incomplete: 'care',
  updating: 'busy',
  waiting: 'care',
  refused: 'ill',
  ended: 'calm',
  unchecked: 'calm',
}

function Followed() {
  /** @type {{ value?: FollowInfo[], error?: Error }} */
  const { value: follows, error } = useAnswer('follow/ls', {}, { isLive: true })
  const now = useNow()

  /** @param {FollowInfo} follow */
  const row = ({ path, state, updated, why }) => html`
    <li key=${path}>
      <div>
        <span class="name wraps">
          ${path}
          <small>${updated ? `Updated ${agoText(updated, now)}.` : 'No version yet.'} ${why && sentence(why)}</small>
        </span>
        <span class=${`state ${followKinds[state]}`}>${capital(state)}</span>
      </div>
    </li>
  `

  return html`
    <section class="card" aria-labelledby="followed">
      <h2 id="followed">What it follows</h2>
      ${error && html`<p class="wrong" role="alert">${sentence(error.message)}</p>`}
      ${follows?.length === 0 && html`<p class="quiet">Nothing. A followed IPNS name or ticket is kept up to date here.</p>`}
      ${follows && follows.length > 0 && html`<ul class="rows">${follows.map(row)}</ul>`}
    </section>
  `
}
