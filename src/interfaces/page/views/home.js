// The Home view: a headline on whether everything is safe, with remedies if it is not, then the machines, the
// folders and the current transfers.

import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { useCan, useLive, useNow } from '../live.js'
import { useAnswer } from '../parts/answer.js'
import { Chart } from '../parts/chart.js'
import { FolderState } from '../parts/folder-state.js'
import { HiddenFolders } from '../parts/hidden-folders.js'
import { Icon } from '../parts/icon.js'
import { Dot, DotLegend, isAway, nameOf, SpaceBar, spaceText, zonesOf } from '../parts/members.js'
import { useOtherFolders } from '../parts/other-folders.js'
import { seenText } from '../parts/presence.js'
import { useRole } from '../parts/roles.js'
import { ask } from '../peer.js'
import { go, to } from '../place.js'
import { compareNames, counted, rateText, sentence, sizeText, spanText } from '../words.js'
import { FirstRun } from './first-run.js'
import { MakePrivateDialog, useKindText } from './folder-private.js'
import { Kits } from './kits.js'
import { OffSite } from './off-site.js'
import { OutsideHome } from './outside-home.js'
import { Risk } from './risk.js'
import { Safety } from './safety.js'

/**
 * `subject`, the second name in the address, is a folder for `private`, a zone for `zone`, and a machine for `risk`.
 */
export function Home({ names: [part, subject] }) {
  const can = useCan()
  const isOutside = useLive(({ usable }) => usable.isOpen || usable.isHub)
  if (isOutside) return html`<${OutsideHome} />`
  if (!can('risk')) return html`<${Summary} />`

  if (part === 'kits' && can('kit/ls')) return html`<${Kits} />`
  if (part === 'private') return html`<${Summary} /><${MakePrivateDialog} name=${subject} onClose=${() => go(to())} />`
  if (part === 'zone') return html`<${Risk} key=${subject} zone=${subject} />`
  return part === 'risk' ? html`<${Risk} key=${subject} machine=${subject} />` : html`<${Summary} />`
}

function Summary() {
  const setup = useAnswer('setup')
  const { role } = useRole()
  const can = useCan()
  const status = useLive((live) => live.status)
  const members = useLive((live) => live.members)
  const folders = useLive((live) => live.folders)
  const elsewhere = useOtherFolders()
  // The peer IDs of the machines to highlight: the holders of the folder under the pointer.
  const [chosen, choose] = useState()

  const step = setup.error ? 'done' : setup.value?.step
  const isLoaded = status && members && folders && step
  if (!isLoaded) return html`<p class="quiet" role="status">Loading your machines …</p>`
  if (step !== 'done')
    return html`<${FirstRun} step=${step} status=${status} members=${members} onChange=${setup.reload} />`

  const presentMembers = members.filter(({ state }) => state !== 'left')
  const hasOtherFolders = elsewhere ? elsewhere.length > 0 : presentMembers.length > 1
  const isEmpty = folders.length === 0 && status.store.pins === 0 && !status.replicas?.heldBytes
  // Do not welcome a machine as new if it reports that it is not safe. It may only look empty, because it has lost its
  // catalog or has not reached its cluster yet.
  const isNew = role !== 'storage' && isEmpty && !hasOtherFolders && status.safety?.ok !== false

  return html`
    <${Safety} status=${status} members=${presentMembers} folders=${folders} isNew=${isNew} />
    ${role !== 'storage' && folders.length === 0 && !hasOtherFolders && html`<${HiddenFolders} />`}
    ${isNew && can('folder/share') && html`<${Begin} isAlone=${presentMembers.length < 2 && can('invite')} />`}
    <div class="columns">
      <div class="stack">
        <${Machines} members=${presentMembers} chosen=${chosen} />
        <${Space} />
      </div>
      <div class="stack">
        ${folders.length > 0 && html`<${FolderList} folders=${folders} members=${presentMembers} choose=${choose} />`}
        ${role !== 'storage' && elsewhere?.length > 0 && html`<${OtherFolders} folders=${elsewhere} />`}
        ${status.offSite && html`<${OffSite} offSite=${status.offSite} self=${status.peerId} />`}
        <${Transfers} folders=${folders} members=${presentMembers} />
      </div>
    </div>
  `
}

function Begin({ isAlone }) {
  return html`
    <ol class="steps">
      <li>
        <h2>Choose a folder</h2>
        <p>It stays where it is. What you change or delete can be restored for 30 days, or for a period that you choose.</p>
        <a class="button main" href=${to('folders')}><${Icon} name="folder" />Add a folder</a>
      </li>
      ${
        isAlone &&
        html`<li>
          <h2>Add a second machine</h2>
          <p>It gets a copy automatically. Your files then survive the loss of either machine.</p>
          <a class="button" href=${to('machines', 'add')}><${Icon} name="machine" />Add a machine</a>
        </li>`
      }
    </ol>
  `
}

/** The most rows in each list of machines or folders. */
const rowsMax = 7

function Machines({ members, chosen }) {
  const now = useNow()
  const zones = zonesOf(members)

  const sortedMembers = members.toSorted(compareMembers)

  const row = (member) => {
    const chosenClass = chosen?.has(member.peerId) ? 'chosen' : ''
    const awayClass = isAway(member) ? 'away' : ''
    const state = isAway(member) ? offlineText(member, now) : spaceText(member)

    return html`
      <li key=${member.peerId} class=${`${chosenClass} ${awayClass}`}>
        <${Dot} member=${member} zones=${zones} />
        <span class="name">${nameOf(member)}${member.self && html` <small>(this one)</small>`}</span>
        <span class="quiet">${state}</span>
        <${SpaceBar} member=${member} />
      </li>
    `
  }

  return html`
    <section class="card" aria-labelledby="machines">
      <h2 id="machines">Machines</h2>
      <ul class="machines">${sortedMembers.slice(0, rowsMax).map(row)}</ul>
      <${DotLegend} members=${members} />
      ${members.length > rowsMax && html`<a class="all" href=${to('machines')}>All ${members.length} machines</a>`}
    </section>
  `
}

/** Offline machines come first, because the list may be truncated. Then comes this machine, then the rest by name. */
function compareMembers(a, b) {
  const byAbsence = Number(isAway(b)) - Number(isAway(a))
  const bySelf = Number(b.self) - Number(a.self)
  return byAbsence || bySelf || compareNames(nameOf(a), nameOf(b))
}

const offlineText = (member, now) => ['Offline', seenText(member, now)].filter(Boolean).join(', ')

/** The chart is shown once its samples span two hours. */
const chartSpanMinMs = 7_200_000

/** How much this machine has stored over time. */
function Space() {
  const [samples, setSamples] = useState([])
  useEffect(() => {
    // Errors are ignored, because only the chart depends on these samples.
    ask('space').then(setSamples, () => {})
  }, [])

  const points = samples.map(({ at, used }) => [new Date(at).getTime(), used])
  const isShort = points.length < 3 || points.at(-1)[0] - points[0][0] < chartSpanMinMs

  return html`
    <section class="card" aria-labelledby="space">
      <h2 id="space">Space over time</h2>
      ${
        isShort
          ? html`<p class="quiet">This chart starts today. From tomorrow it shows how your data grows.</p>`
          : html`<${Chart} points=${points} text=${sizeText} label="Stored on this machine" />`
      }
    </section>
  `
}

/** Hovering over a folder highlights the machines that have proven a complete copy of it. */
function FolderList({ folders, choose }) {
  const kindText = useKindText()

  // Folders that need attention come first, because the list may be truncated.
  const calmFolders = folders.filter(({ state }) => state === 'in step')
  const otherFolders = folders.filter(({ state }) => state !== 'in step')
  const shownFolders = [...otherFolders, ...calmFolders].slice(0, rowsMax)

  return html`
    <section class="card" aria-labelledby="folders">
      <h2 id="folders">Folders</h2>
      <ul class="rows">${shownFolders.map((folder) => folderRow(folder, kindText(folder.private), choose))}</ul>
      ${folders.length > rowsMax && html`<a class="all" href=${to('folders')}>All ${folders.length} folders</a>`}
    </section>
  `
}

function folderRow(folder, kind, choose) {
  const { name, files, size, replication } = folder
  const show = () => choose(new Set(replication?.holders))
  const hide = () => choose(undefined)

  return html`
    <li key=${name}>
      <a href=${to('folders', name)} onPointerEnter=${show} onPointerLeave=${hide} onFocus=${show} onBlur=${hide}>
        <${Icon} name="folder" size=${22} />
        <span class="name">${name}<small>${kind && `${kind} · `}${counted(files, 'file')}, ${sizeText(size)}</small></span>
        <${FolderState} folder=${folder} />
      </a>
    </li>
  `
}

const OtherFolders = ({ folders }) => html`
  <section class="card" aria-labelledby="other-folders">
    <h2 id="other-folders">Other folders of the cluster</h2>
    <ul class="rows">${folders.slice(0, rowsMax).map(otherFolderRow)}</ul>
    ${folders.length > rowsMax && html`<a class="all" href=${to('folders')}>All folders</a>`}
  </section>
`

function otherFolderRow({ name, id, hasNamesake }) {
  const href = hasNamesake ? to('folders') : to('folders', name)
  const hint = hasNamesake ? 'Another folder has the same name' : 'Not synchronized to this machine'
  return html`
    <li key=${id ?? name}>
      <a href=${href}>
        <${Icon} name="folder" size=${22} />
        <span class="name">${name}<small>${hint}</small></span>
      </a>
    </li>
  `
}

/** The current transfer rates, and the files that online machines still lack. */
function Transfers({ folders, members }) {
  const traffic = useLive((live) => live.traffic) ?? { sentPerSecond: 0, receivedPerSecond: 0 }
  const backlogs = movingBacklogs(folders, members)
  const isQuiet = backlogs.length === 0 && traffic.sentPerSecond + traffic.receivedPerSecond < 1000

  return html`
    <section class="card" aria-labelledby="moving">
      <h2 id="moving">Transfers</h2>
      ${isQuiet ? html`<p class="quiet">Nothing is being transferred.</p>` : transferDetails(backlogs, traffic)}
    </section>
  `
}

/** A backlog is what one machine lacks of one folder. It can shrink only while a sender and that machine are online. */
function movingBacklogs(folders, members) {
  const awayPeerIds = new Set(members.filter(isAway).map(({ peerId }) => peerId))
  const areAllOthersAway = awayPeerIds.size > 0 && awayPeerIds.size >= members.length - 1

  const backlogs = []
  for (const { name, behind } of folders) {
    for (const backlog of behind) {
      // A backlog without a `peerId` is that of this machine.
      const isStuck = backlog.peerId ? awayPeerIds.has(backlog.peerId) : areAllOthersAway
      if (!isStuck) backlogs.push({ ...backlog, name })
    }
  }
  return backlogs
}

const transferDetails = (backlogs, traffic) => html`
  <dl class="pace">
    <div><dt>Receiving</dt><dd>${rateText(traffic.receivedPerSecond)}</dd></div>
    <div><dt>Sending</dt><dd>${rateText(traffic.sentPerSecond)}</dd></div>
  </dl>
  <ul class="rows">${backlogs.slice(0, 6).map((backlog) => backlogRow(backlog, traffic))}</ul>
`

function backlogRow({ name, machine, peerId, files, bytes, why }, { sentPerSecond, receivedPerSecond }) {
  const pace = peerId ? sentPerSecond : receivedPerSecond
  const time = bytes > 0 && pace > 1000 ? `, about ${spanText((bytes / pace) * 1000)}` : ''
  const remaining = files ? `${counted(files, 'file')} to go, ${sizeText(bytes)}${time}. ` : ''

  return html`
    <li key=${`${name} ${machine}`}>
      <div>
        <span class="name">
          ${name} to ${machine}
          <small>${remaining}${sentence(why)}</small>
        </span>
      </div>
    </li>
  `
}
