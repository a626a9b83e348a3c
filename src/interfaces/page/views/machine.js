// The dialog of one machine: its state, its connection, and the actions that remove it from the cluster. Each action
// first shows how much data would be copied.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { problemHeadline } from '../headlines.js'
import { useCan } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Advice, useViewer } from '../parts/headline.js'
import { isAway, nameOf, spaceText } from '../parts/members.js'
import { say, sayWrong } from '../parts/notice.js'
import { presenceText } from '../parts/presence.js'
import { AdminOnly } from '../parts/roles.js'
import { useUnconfirmedWarning } from '../parts/unconfirmed.js'
import { ask, follow } from '../peer.js'
import { to } from '../place.js'
import { capital, counted, momentText, sentence, sizeText } from '../words.js'
import { RoleDialog } from './machine-role.js'

export function Machine({ member, problems, isLost, onClose }) {
  const [connections, setConnections] = useState()
  const [way, choose] = useState(isLost ? 'forget' : undefined)
  useEffect(() => {
    ask('peers').then(setConnections, sayWrong)
  }, [])
  const viewer = useViewer()
  const can = useCan()

  if (way === 'role') return html`<${RoleDialog} member=${member} onClose=${() => choose(undefined)} />`
  if (way) return html`<${RemovalDialog} ...${removals[way](member)} onClose=${onClose} />`

  const ownProblems = problems.filter(({ peerId }) => peerId === member.peerId)
  const headlines = ownProblems.map((problem) => problemHeadline(problem, viewer))

  return html`
    <${Dialog} title=${nameOf(member)} onClose=${onClose}>
      ${member.trouble && html`<p class="banner care">${sentence(member.trouble)}</p>`}
      ${!member.trouble && headlines.map(problemBanner)}
      ${details(member, connections)}
      ${buttons(member, can, choose)}
      <${AdminOnly} action="change roles or remove machines" />
    <//>
  `
}

function details(member, connections) {
  const { self, zone, role = 'admin', addresses, presence } = member
  const availability = presence ? capital(presenceText(member)) : 'Not set; choose it in the settings of that machine'
  const connection = self ? 'This is the machine that shows this page' : reachedText(member, connections)
  const addressLines = addresses.slice(0, 4).map((address) => html`<div>${address}</div>`)

  return html`
    <dl class="about">
      <div><dt>Role</dt><dd>${capital(role)}</dd></div>
      <div><dt>Availability</dt><dd>${availability}</dd></div>
      <div><dt>Last seen</dt><dd>${lastSeenText(member)}</dd></div>
      <div><dt>Zone</dt><dd>${zone}</dd></div>
      <div><dt>Space</dt><dd>${spaceText(member)}</dd></div>
      <div><dt>Connection</dt><dd>${connection}</dd></div>
      ${addresses.length > 0 && html`<div><dt>Address</dt><dd class="key">${addressLines}</dd></div>`}
      <div><dt>Peer ID</dt><dd class="key">${member.peerId}</dd></div>
    </dl>
  `
}

/** `choose` replaces this dialog by the one for 'role', or for a key of `removals`. */
function buttons(member, can, choose) {
  const forThisMachine = html`
    <a class="button" href=${to('settings')}>Name, zone and space</a>
    <button onClick=${() => choose('leave')}>Leave the cluster</button>
  `
  const forOtherMachine = html`
    ${can('forget') && html`<button onClick=${() => choose('forget')}>Forget (lost) …</button>`}
    ${can('rotate') && html`<button onClick=${() => choose('exclude')}>Exclude (stolen) …</button>`}
  `

  return html`
    <div class="buttons">
      <a class="button" href=${to('home', 'risk', member.peerId)}>What if it died?</a>
      ${can('role') && html`<button onClick=${() => choose('role')}>Change role</button>`}
      ${member.self ? forThisMachine : forOtherMachine}
    </div>
  `
}

const problemBanner = (headline) => html`
  <div class="banner care problem"><h3>${headline.title}</h3><${Advice} ...${headline} way=${undefined} /></div>
`

function lastSeenText(member) {
  if (!isAway(member)) return 'Now'
  return member.lastSeen ? momentText(member.lastSeen) : 'Not known'
}

function reachedText(member, connections) {
  if (isAway(member)) return 'It does not answer; it may be asleep or switched off'

  const ownConnections = connections?.filter(({ peerId }) => peerId === member.peerId) ?? []
  const direct = ownConnections.find(({ relayed }) => !relayed)
  if (!direct)
    return ownConnections.length > 0 ? 'Through another machine, which is slower' : 'On demand; not connected now'
  if (direct.latencyMs === undefined) return 'Directly'

  const latencyMs = Math.max(1, Math.round(direct.latencyMs))
  return `Directly, in ${latencyMs} ms`
}

/** The confirmation text, preview and operation for each way of removing a machine. */
const removals = {
  leave: () => ({
    title: 'Leave the cluster?',
    text: 'This machine first moves the copies that it keeps to other machines. Its own files stay where they are. Access keys that it made stop working.',
    preview: 'leave',
    verb: 'Leave',
    run: async () => {
      const { unshared = [], unconfirmed } = await follow('leave')
      for (const { message } of unshared) sayWrong({ message: `Only this machine has some changes in ${message}` })
      return { unconfirmed }
    },
    done: 'This machine has left the cluster',
  }),
  forget: (member) => ({
    title: `Is ${nameOf(member)} lost for good?`,
    text: 'If that machine is only offline, do nothing: it catches up when it is back. If you forget it, the other machines replace its copies, and the access keys that it made stop working. It needs a new invite to return. A private folder that no other machine can read then opens only with a recovery key or kit.',
    preview: `forget=${member.peerId}`,
    verb: 'Forget it',
    run: async () => {
      const forgotten = await ask('forget', { peer: member.peerId, acceptLoss: true })
      const message = afterForgetting(forgotten)
      if (message) sayWrong({ message })
      return forgotten
    },
    done: `${nameOf(member)} is forgotten`,
  }),
  exclude: (member) => ({
    title: `Exclude ${nameOf(member)}?`,
    text: 'Use this for a machine that was stolen or sold. All other machines get a new secret, so that the excluded one cannot connect any more. What it has on its disk stays readable to whoever has it.',
    preview: `forget=${member.peerId}`,
    verb: 'Exclude it',
    run: () => ask('rotate', { exclude: [member.peerId] }),
    done: `${nameOf(member)} is excluded`,
  }),
}

/**
 * What the forgotten machine can still use, and what has changed for the others. Empty if there is nothing to say.
 * @param {import('../../../api/cluster.ts').Forgotten} forgotten
 */
function afterForgetting({ rotated, secretAdmits, knew }) {
  const { keys = [], ipnsKeys = [], invites = [] } = knew ?? {}
  const sentences = [
    rotated?.changedOver && 'Earlier invites no longer work',
    secretAdmits && 'That machine has the cluster’s secret, which still admits any machine',
    keys.length > 0 && `It knew these access keys: ${keys.join(', ')}`,
    ipnsKeys.length > 0 && `It knew these IPNS keys: ${ipnsKeys.join(', ')}`,
    invites.length > 0 && `It knew ${counted(invites.length, 'lasting invite')}, which 'potluck rotate' ends`,
  ]
  return sentences.filter(Boolean).join('. ')
}

const strictStops = {
  waiting: 'until the other offline machines are back',
  lost: html`until you run <code>potluck recover --accept-loss</code>`,
}

function RemovalDialog({ title, text, preview, verb, run, done, onClose }) {
  const [moved, setMoved] = useState()
  useEffect(() => {
    ask('status', { preview }).then(setMoved, (error) => setMoved({ why: error.message }))
  }, [])

  const warnIfUnconfirmed = useUnconfirmedWarning()
  const confirm = async () => {
    const removed = await run()
    onClose()
    say(done)
    warnIfUnconfirmed(removed)
  }

  return html`
    <${Dialog} title=${title} onClose=${onClose}>
      <p>${text}</p>
      <p class="banner" role="status">${moved ? movedText(moved) : 'Calculating how much data would be copied …'}</p>
      ${moved?.strict && html`<p class="banner care" role="alert">S3 and strict writes then stop ${strictStops[moved.strict]}.</p>`}
      <div class="buttons"><${Act} class="danger" disabled=${!moved} run=${confirm}>${verb}<//><button onClick=${onClose}>Cancel</button></div>
    <//>
  `
}

function movedText({ why, pins, bytes, short, unreached, unpinned }) {
  if (why) return `The amount of data to copy is unknown: ${why}.`

  const moved = pins === 0 ? 'Nothing has to be copied.' : `Up to ${sizeText(bytes)} are copied to other machines.`
  const lacking = short > 0 ? ` ${counted(short, 'item')} will have fewer copies than you wanted.` : ''
  const unsure = unreached.length > 0 ? ' There may be more: not all machines answered.' : ''
  const staying = unpinned ? ` ${sizeText(unpinned.bytes)} that a program has stored without a pin stay only here.` : ''
  return moved + lacking + staying + unsure
}
