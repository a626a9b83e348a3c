// Who provides content. The search asks other peers, so it starts only when the user wants it.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive } from '../../live.js'
import { nameOf } from '../../parts/members.js'
import { Message } from '../../parts/message.js'
import { counted } from '../../words.js'
import { useStreamed } from './streamed.js'

/** @typedef {import('../../../../api/content.ts').Found} Found */
/** @typedef {import('../../../../api/cluster.ts').MemberInfo} MemberInfo */

const providersMax = 50

const announced = 'Has announced it, and may be offline'
const partial = 'Has at least its first block'
const evidenceTexts = { own: partial, peers: partial, ring: 'Was chosen to keep it', dht: announced, hub: announced }

/** Returns a function that names a member, this machine, or else nothing. */
export function useMachineNames() {
  /** @type {MemberInfo[]} */
  const members = useLive((/** @type {any} */ live) => live.members) ?? []
  const self = useLive((/** @type {any} */ live) => live.status?.peerId)

  return (/** @type {string} */ peerId) => {
    if (peerId === self) return 'This machine'

    const member = members.find((listed) => listed.peerId === peerId)
    return member && nameOf(member)
  }
}

/** @param {{ view: string }} props */
export function Providers({ view }) {
  const [round, setRound] = useState(0)

  return html`
    <section class="card form" aria-label="Providers">
      <h2>Providers</h2>
      ${round > 0 && html`<${Search} key=${round} view=${view} />`}
      <div class="buttons"><button onClick=${() => setRound(round + 1)}>${round > 0 ? 'Search again' : 'See who provides it'}</button></div>
    </section>
  `
}

/** @param {{ view: string }} props */
function Search({ view }) {
  /** @type {ReturnType<typeof useStreamed<Found>>} */
  const { items, isOver, isCut, error } = useStreamed('browse/providers', { view }, { most: providersMax })
  const machineName = useMachineNames()

  const row = (/** @type {Found} */ { peerId, addresses, via }) => html`
    <li key=${peerId}>
      <span class="name">${machineName(peerId) ?? html`<span class="key">${peerId}</span>`}<small>${evidenceTexts[via]}</small><small class="cut">${addresses[0]}</small></span>
    </li>
  `
  const count = `${isCut ? 'More than ' : ''}${counted(items.length, 'provider')}`

  return html`
    ${items.length > 0 && html`<ul class="findings">${items.map(row)}</ul>`}
    <p class="quiet" role="status">${isOver ? `${count} found. A provider is no proof of a whole copy.` : 'Searching …'} ${error && html`<${Message} text=${error.message} />`}</p>
  `
}
