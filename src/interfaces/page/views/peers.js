// The connected peers of a machine that is no member of a cluster. It can connect to another peer, or join a cluster.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useIsOpenPeer, useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Field, Form } from '../parts/fields.js'
import { Icon } from '../parts/icon.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { go, to } from '../place.js'
import { counted, sentence } from '../words.js'
import { JoinDialog } from './join.js'

/** @typedef {import('../../../api/cluster.ts').PeerConnection} PeerConnection */
/** @typedef {import('../../../api/peer.ts').Status} Status */

/** @param {{ names: string[] }} props The first name in the address is that of the open dialog. */
export function Peers({ names: [dialog] }) {
  /** @type {{ value?: PeerConnection[], error?: Error }} */
  const { value: peers, error } = useAnswer('peers', {}, { isLive: true })
  /** @type {string[]} */
  const addresses = useLive((/** @type {{ status?: Status }} */ live) => live.status?.addresses) ?? []
  const isOpen = useIsOpenPeer()
  const close = () => go(to('machines'))

  return html`
    <header class="title">
      <h1>Peers</h1>
      <div class="buttons">
        ${isOpen && html`<a class="button main" href=${to('machines', 'connect')}><${Icon} name="plus" />Connect to a peer</a>`}
        <a class="button" href=${to('machines', 'join')}>Join a cluster</a>
      </div>
    </header>
    <div class="stack">
      ${error && html`<p class="wrong" role="alert">${sentence(error.message)}</p>`}
      ${!peers && !error && html`<p class="quiet" role="status">Loading the peers …</p>`}
      ${peers && html`<${PeerList} peers=${peers} />`}
      <details class="extras">
        <summary>Addresses of this peer</summary>
        <div class="spaced">${addresses.map((address) => html`<${Copy} key=${address} text=${address} what="Address" />`)}</div>
      </details>
    </div>
    ${dialog === 'connect' && html`<${ConnectDialog} onClose=${close} />`}
    ${dialog === 'join' && html`<${JoinDialog} onClose=${close} />`}
  `
}

/** @param {{ peers: PeerConnection[] }} props */
function PeerList({ peers }) {
  if (peers.length === 0)
    return html`<div class="card empty"><${Icon} name="machine" size=${36} /><h2>No peer is connected</h2></div>`

  // A fixed order, so that the rows do not move with every update.
  const sorted = peers.toSorted((a, b) => a.peerId.localeCompare(b.peerId))
  return html`
    <p class="quiet">${counted(peers.length, 'connected peer')}</p>
    <ul class="card rows list" aria-label="Connected peers">${sorted.map(peerRow)}</ul>
  `
}

/** @param {PeerConnection} connection */
function peerRow({ peerId, addresses: [address = ''], direction, relayed, latencyMs }) {
  const facts = [address.replace(`/p2p/${peerId}`, ''), direction === 'in' ? 'incoming' : 'outgoing']
  if (relayed) facts.push('through a relay')

  return html`
    <li key=${peerId}>
      <div>
        <span class="name plainly wraps">${peerId}<small>${facts.join(', ')}</small></span>
        ${latencyMs !== undefined && html`<span class="quiet">${Math.max(1, Math.round(latencyMs))}\u00a0ms</span>`}
      </div>
    </li>
  `
}

/** @param {{ onClose: () => void }} props */
function ConnectDialog({ onClose }) {
  const [address, setAddress] = useState('')
  const connect = async () => {
    await ask('connect', { address: address.trim() })
    onClose()
    say('Connected')
  }

  return html`
    <${Dialog} title="Connect to a peer" onClose=${onClose}>
      <${Form}>
        <${Field} label="Address" hint="The other peer lists its addresses under Peers." placeholder="/ip4/…/tcp/4101/p2p/…" value=${address} onChange=${setAddress} />
        <${Act} class="main" disabled=${address.trim() === ''} run=${connect}>Connect<//>
      <//>
    <//>
  `
}
