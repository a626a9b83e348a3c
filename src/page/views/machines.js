// The machines of the cluster: who is here, what each gives and how it is reached; how one is added, and how one goes.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive, useNow } from '../live.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { isMissed, presenceText, seenText } from '../parts/presence.js'
import { isAway, nameOf, zonesOf } from '../parts/ring.js'
import { AdminOnly, useRole } from '../parts/roles.js'
import { go, to } from '../place.js'
import { roomBytes } from '../space.js'
import { compareNames, sizeText } from '../words.js'
import { InviteDialog } from './invite.js'
import { JoinForm } from './join.js'
import { Machine } from './machine.js'

export function Machines({ names: [chosen] }) {
  const members = useLive((live) => live.members)
  const [isAdding, add] = useState(false)
  const [isJoining, join] = useState(false)
  const { isAdmin } = useRole()
  const problems = useLive((live) => live.status?.problems) ?? []
  const now = useNow()
  if (!members) return html`<p class="quiet" role="status">Looking for your machines …</p>`
  const zones = zonesOf(members)
  const one = members.find(({ peerId }) => peerId === chosen)
  const sorted = members
    .filter(({ state }) => state !== 'left')
    .toSorted((a, b) => b.self - a.self || isAway(a) - isAway(b) || compareNames(nameOf(a), nameOf(b)))
  return html`
    <header class="title">
      <h1>Machines</h1>
      <div class="buttons">
        <button class="main" disabled=${!isAdmin} onClick=${() => add(true)}><${Icon} name="plus" />Add a machine</button>
        ${sorted.length < 2 && html`<button onClick=${() => join(true)}>Join a cluster</button>`}
        <a class="button" href=${to('devices')}>Phones and access keys</a>
      </div>
    </header>
    <ul class="card rows list">
      ${sorted.map(
        (member) => html`
          <li key=${member.peerId}>
            <a href=${to('machines', member.peerId)}>
              <i class=${`dot zone-${zones.indexOf(member.zone) % 6}`}></i>
              <span class="name">
                ${nameOf(member)}
                <small>${aboutText(member, now)}</small>
              </span>
              <${Filled} ...${member} />
              <${Presence} member=${member} members=${members} problems=${problems} />
            </a>
          </li>`,
      )}
    </ul>
    <div class="hint"><${AdminOnly} action="add or remove machines and change roles" /></div>
    ${members.length < 2 && html`<p class="hint">With a second machine your files survive the loss of one of them.</p>`}
    ${isAdding && html`<${InviteDialog} onClose=${() => add(false)} />`}
    ${isJoining && html`<${Dialog} title="Join a cluster" onClose=${() => join(false)}><${JoinForm} onJoined=${() => join(false)} /><//>`}
    ${one && html`<${Machine} key=${one.peerId} member=${one} problems=${problems} onClose=${() => go(to('machines'))} />`}
  `
}

function aboutText(member, now) {
  const parts = [member.self ? 'This machine, zone' : 'Zone', member.zone].join(' ')
  return [parts, member.role ?? 'admin', presenceText(member), isAway(member) && seenText(member, now)]
    .filter(Boolean)
    .join(', ')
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

function stateOf(member, members, problems) {
  const own = problems.filter(({ peerId }) => peerId === member.peerId)
  if (own.some(({ kind }) => kind === 'absent')) return ['ill', 'Gone']
  if (member.trouble || own.length > 0) return ['ill', 'Needs you']
  if (member.state === 'leaving') return ['busy', 'Leaving']
  if (!isAway(member)) return ['well', 'Here']
  return [isMissed(member, members) ? 'care' : 'calm', 'Away']
}

function Presence({ member, members, problems }) {
  const [kind, text] = stateOf(member, members, problems)
  return html`<span class=${`state ${kind}`}>${text}</span>`
}
