// The machines of the cluster: who is here, what each gives and how it is reached; how one is added, and how one goes.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { sayWrong } from '../parts/notice.js'
import { QrCode } from '../parts/qr.js'
import { isAway, nameOf, zonesOf } from '../parts/ring.js'
import { ask } from '../peer.js'
import { go, to } from '../place.js'
import { roomBytes } from '../space.js'
import { compareNames, sentence, sizeText } from '../words.js'
import { Machine } from './machine.js'

export function Machines({ names: [chosen] }) {
  const members = useLive((live) => live.members)
  const [isAdding, add] = useState(false)
  if (!members) return html`<p class="quiet" role="status">Looking for your machines …</p>`
  const zones = zonesOf(members)
  const one = members.find(({ peerId }) => peerId === chosen)
  const sorted = members
    .filter(({ state }) => state !== 'left')
    .toSorted((a, b) => b.self - a.self || isAway(a) - isAway(b) || compareNames(nameOf(a), nameOf(b)))
  return html`
    <header class="title">
      <h1>Machines</h1>
      <button class="main" onClick=${() => add(true)}><${Icon} name="plus" />Add a machine</button>
    </header>
    <ul class="card rows list">
      ${sorted.map(
        (member) => html`
          <li key=${member.peerId}>
            <a href=${to('machines', member.peerId)}>
              <i class=${`dot zone-${zones.indexOf(member.zone) % 6}`}></i>
              <span class="name">
                ${nameOf(member)}
                <small>${member.self ? 'This machine, ' : ''}${member.self ? 'zone' : 'Zone'} ${member.zone}</small>
              </span>
              <${Filled} ...${member} />
              <${Presence} member=${member} />
            </a>
          </li>`,
      )}
    </ul>
    ${members.length < 2 && html`<p class="hint">With a second machine your files outlive the loss of one of them.</p>`}
    ${isAdding && html`<${AddMachine} onClose=${() => add(false)} />`}
    ${one && html`<${Machine} key=${one.peerId} member=${one} onClose=${() => go(to('machines'))} />`}
  `
}

function Filled({ capacity: quota, used, free }) {
  const capacity = roomBytes({ capacity: quota, used, free })
  if (quota === 0) return html`<span class="quiet filled">Keeps nothing for others</span>`
  const text = used === null ? `Gives ${sizeText(capacity)}` : `${sizeText(used)} of ${sizeText(capacity)}`
  return html`
    <span class="quiet filled">
      ${text}${used !== null && html`<progress aria-hidden="true" max=${capacity} value=${used}></progress>`}
    </span>
  `
}

function Presence({ member }) {
  const { trouble, state } = member
  const [kind, text] = trouble
    ? ['ill', 'Needs you']
    : state === 'leaving'
      ? ['busy', 'Leaving']
      : isAway(member)
        ? ['care', 'Away']
        : ['well', 'Here']
  return html`<span class=${`state ${kind}`}>${text}</span>`
}

/** A line for the other machine; as a QR code for one with a camera and no common clipboard. */
function AddMachine({ onClose }) {
  const [invite, set] = useState()
  const [isCode, showCode] = useState(false)
  useEffect(() => {
    ask('invite').then(set, (error) => {
      sayWrong(error)
      onClose()
    })
  }, [])
  if (!invite) return undefined
  return html`
    <${Dialog} title="Add a machine" onClose=${onClose}>
      <ol class="how">
        <li>Install potluck on the other machine.</li>
        <li>
          Run this there. Whoever has this line can read everything, so send it only to yourself.
          <${Copy} text=${`potluck join ${invite.line}`} what="Command" />
        </li>
        <li>Run <code>potluck start</code> there. It appears in the list within seconds.</li>
      </ol>
      ${invite.note && html`<p class="banner">${sentence(invite.note)}</p>`}
      <button class="plain" aria-expanded=${isCode} onClick=${() => showCode(!isCode)}>
        ${isCode ? 'Hide the QR code' : 'Show it as a QR code'}
      </button>
      ${isCode && html`<${QrCode} text=${invite.line} label="QR code of the invite line" />`}
    <//>
  `
}
