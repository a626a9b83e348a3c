// The list of the cluster's machines with their state and space. It opens the dialogs that add and remove machines.

import { html } from 'htm/preact'
import { isUnheard } from '../assurance.js'
import { useCan, useLive, useNow } from '../live.js'
import { Icon } from '../parts/icon.js'
import { Dot, DotLegend, isAway, nameOf, SpaceBar, spaceText, zonesOf } from '../parts/members.js'
import { isMissed, presenceText, seenText } from '../parts/presence.js'
import { AdminOnly } from '../parts/roles.js'
import { go, to } from '../place.js'
import { compareNames } from '../words.js'
import { FriendDialog } from './friend.js'
import { InviteDialog } from './invite.js'
import { JoinDialog } from './join.js'
import { Machine } from './machine.js'

/** A handler that opens the dialog with this name, or closes the open one if there is no name. */
function show(...names) {
  return () => go(to('machines', ...names))
}

/** `chosen`, from the address, is a member's peer ID or the name of a dialog. `way` may be `forget`. */
export function Machines({ names: [chosen, way] }) {
  const members = useLive((live) => live.members)
  const can = useCan()
  const problems = useLive((live) => live.status?.problems) ?? []
  const now = useNow()
  if (!members) return html`<p class="quiet" role="status">Looking for your machines …</p>`

  const chosenMember = members.find(({ peerId }) => peerId === chosen)
  const sorted = members.filter(({ state }) => state !== 'left').toSorted(compareMembers)
  const zones = zonesOf(sorted)

  return html`
    <header class="title">
      <h1>Machines</h1>
      <div class="buttons">
        ${can('invite') && html`<button class="main" onClick=${show('add')}><${Icon} name="plus" />Add a machine</button>`}
        ${can('invite') && html`<button onClick=${show('friend')}>Invite a friend</button>`}
        <button onClick=${show('join')}>Join a cluster</button>
        ${can('kit/ls') && html`<a class="button" href=${to('home', 'kits')}>Recovery kits</a>`}
      </div>
    </header>
    <p class="quiet hint">Machines are the computers that run potluck and keep copies. ${can('key/ls') && html`To use a phone, <a href=${to('devices')}>pair it</a>.`}</p>
    <ul class="card rows list">
      ${sorted.map((member) => memberRow(member, { members, zones, problems, now }))}
    </ul>
    <${DotLegend} members=${sorted} />
    <div class="hint"><${AdminOnly} action="add or remove machines and change roles" /></div>
    ${members.length < 2 && html`<p class="hint">With a second machine your files survive the loss of one of them.</p>`}
    ${chosen === 'friend' && can('invite') && html`<${FriendDialog} onClose=${show()} />`}
    ${chosen === 'add' && can('invite') && html`<${InviteDialog} onClose=${show()} />`}
    ${chosen === 'join' && html`<${JoinDialog} onClose=${show()} />`}
    ${chosenMember && html`<${Machine} key=${chosen} member=${chosenMember} isLost=${way === 'forget' && can('forget')} problems=${problems} onClose=${show()} />`}
  `
}

/** This machine comes first, then those that are online, each group by name. */
function compareMembers(a, b) {
  const bySelf = Number(b.self) - Number(a.self)
  const byPresence = Number(isAway(a)) - Number(isAway(b))
  return bySelf || byPresence || compareNames(nameOf(a), nameOf(b))
}

const memberRow = (member, { members, zones, problems, now }) => html`
  <li key=${member.peerId}>
    <a href=${to('machines', member.peerId)}>
      <${Dot} member=${member} zones=${zones} />
      <span class="name">
        ${nameOf(member)}
        <small>${aboutText(member, now)}</small>
      </span>
      <span class="quiet filled">${spaceText(member)}<${SpaceBar} member=${member} /></span>
      <${Presence} member=${member} members=${members} problems=${problems} />
    </a>
  </li>
`

function aboutText(member, now) {
  const zone = member.self ? `This machine, zone “${member.zone}”` : `Zone “${member.zone}”`
  const presence = member.presence && presenceText(member)
  const seen = isAway(member) && seenText(member, now)

  return [zone, member.role ?? 'admin', presence, seen].filter(Boolean).join(', ')
}

/** Returns the CSS class and the text of a machine's badge. */
function stateOf(member, members, problems) {
  const ownProblems = problems.filter(({ peerId }) => peerId === member.peerId)
  if (ownProblems.some(({ kind }) => kind === 'absent')) return ['ill', 'Offline too long']
  if (member.trouble || ownProblems.length > 0) return ['ill', 'Needs attention']
  if (member.state === 'leaving') return ['busy', 'Leaving']
  if (isUnheard(member)) return ['busy', 'Checking']
  if (!isAway(member)) return ['well', 'Online']
  return [isMissed(member, members) ? 'care' : 'calm', 'Offline']
}

function Presence({ member, members, problems }) {
  const [kind, text] = stateOf(member, members, problems)
  return html`<span class=${`state ${kind}`}>${text}</span>`
}
