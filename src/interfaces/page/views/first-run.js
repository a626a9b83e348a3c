// The first-run guide, which takes the place of Home on a new machine: the machine's name and presence, its cluster, a
// folder, and starting automatically. The peer stores the step, so a reload continues there. Every step can be done
// later elsewhere in the page.

import { html } from 'htm/preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useLive, useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Autostart } from '../parts/autostart.js'
import { Choice, Field, Form } from '../parts/fields.js'
import { HiddenFolders } from '../parts/hidden-folders.js'
import { Icon } from '../parts/icon.js'
import { nameOf } from '../parts/members.js'
import { presenceChoices } from '../parts/presence.js'
import { useRole } from '../parts/roles.js'
import { ask } from '../peer.js'
import { counted } from '../words.js'
import { Disks } from './disks.js'
import { OpenHere, RecoverDialog, ShareDialog } from './folder-chooser.js'
import { JoinForm } from './join.js'
import { RestoreKitDialog } from './kit-dialogs.js'
import { AlertAddress } from './settings.js'

/** @typedef {import('../../../api/overview.ts').SetupStep} SetupStep */
/** @typedef {{ status: import('../../../api/peer.ts').Status, members: import('../../../api/cluster.ts').MemberInfo[] }} Live */
/** @typedef {Live & { next: () => Promise<void> }} StepProps */

const steps = [
  { step: 'name', label: 'Name', title: 'Welcome to potluck', View: NameStep },
  { step: 'cluster', label: 'Cluster', title: 'Is this your first machine?', View: ClusterStep },
  { step: 'folder', label: 'Folder', title: 'Choose a folder', View: FolderStep },
  { step: 'login', label: 'Start', title: 'Keep it running', View: LoginStep },
]

/** @param {Live & { step: SetupStep, onChange: () => void }} props */
export function FirstRun({ step, onChange, ...live }) {
  const at = steps.findIndex((candidate) => candidate.step === step)
  const { title, View } = /** @type {(typeof steps)[number]} */ (steps[at])

  const heading = useRef(/** @type {HTMLElement | null} */ (null))
  useLayoutEffect(() => heading.current?.focus(), [step])

  const goTo = (/** @type {number} */ index) => async () => {
    await ask('setup', { step: steps[index]?.step ?? 'done' })
    onChange()
  }

  /** @type {(step: { label: string }, index: number) => unknown} */
  const marker = ({ label }, index) => html`
    <li class=${index <= at ? 'reached' : ''} aria-current=${index === at ? 'step' : undefined}>${label}</li>
  `
  return html`
    <div class="guide">
      <ol class="progress" aria-label="Steps">${steps.map(marker)}</ol>
      <h1 tabindex="-1" ref=${heading}>${title}</h1>
      <${View} ...${live} next=${goTo(at + 1)} />
      <footer class="buttons">
        ${at > 0 && html`<${Act} class="bare" run=${goTo(at - 1)}>Back<//>`}
        ${at < steps.length - 1 && html`<${Act} class="bare" run=${goTo(steps.length)}>Skip the setup<//>`}
      </footer>
    </div>
  `
}

/** @param {StepProps} props */
function NameStep({ status, members, next }) {
  // Presence has no default, so that only the user's own choice is saved.
  const [presence, setPresence] = useState(/** @type {string} */ (members.find(({ self }) => self)?.presence ?? ''))
  const [name, setName] = useState(status.name ?? '')

  const save = async () => {
    await ask('config', { key: 'name', value: name.trim() })
    if (presence !== '') await ask('config', { key: 'presence', value: presence })
    await next()
  }

  return html`
    <p class="quiet">potluck keeps your folders on several of your own machines, with their earlier versions.</p>
    <${Form}>
      <${Field} label="Name of this machine" hint="Your other machines show this name." value=${name} onChange=${setName} />
      <${Choice} legend="Is this machine always on?" options=${presenceChoices} value=${presence} onChange=${setPresence} />
      <${Act} class="main" run=${save}>Continue<//>
    <//>
    <details class="extras"><summary>Store the copies on a data disk</summary><${Disks} /></details>
  `
}

/** @param {{ icon: string, title: string, hint: string, run: () => unknown }} props */
const Way = ({ icon, title, hint, run }) => html`
  <${Act} class="way" run=${run}>
    <${Icon} name=${icon} size=${24} /><span class="name">${title}<small>${hint}</small></span><${Icon} name="right" size=${16} />
  <//>
`

const createChoice = {
  icon: 'plus',
  title: 'Create a cluster',
  hint: 'This is my first machine. I will invite others later.',
}
const waitChoice = {
  icon: 'clock',
  title: 'Wait for the cluster',
  hint: 'The invite was accepted. This machine connects when the others answer.',
}

/** @param {StepProps} props */
function ClusterStep({ members, next }) {
  const [way, setWay] = useState('')
  /** @type {ReturnType<typeof useAnswer<{ bootstrap: string[] }>>} */
  const { value: settings, reload } = useAnswer('config', { key: 'bootstrap' })

  const others = members.filter(({ self, state }) => !self && state !== 'left')
  if (others.length > 0 && way !== 'join') {
    const otherMachinesText = others.length > 3 ? counted(others.length, 'machine') : others.map(nameOf).join(', ')
    return html`
      <p>This machine is in a cluster with ${otherMachinesText}.</p>
      <${Act} class="main" run=${next}>Continue<//>`
  }

  if (way === 'join')
    return html`
      <${JoinForm} onTried=${reload} onJoined=${next}>
        <button type="button" onClick=${() => setWay('')}>I have no invite</button>
      <//>`

  // Bootstrap addresses without other members mean that an invite was accepted, but its machines have not responded.
  const firstChoice = settings?.bootstrap.length ? waitChoice : createChoice

  return html`
    <div class="form">
      <${Way} ...${firstChoice} run=${next} />
      <${Way} icon="machine" title="Join a cluster" hint="I have an invite from another machine." run=${() => setWay('join')} />
      <${Way} icon="download" title="Restore from a kit" hint="My machines are lost, and I have the printed page." run=${() => setWay('kit')} />
      <${Way} icon="download" title="Recover a private folder" hint="My machine is lost, and I have a recovery key." run=${() => setWay('recover')} />
    </div>
    ${way === 'kit' && html`<${RestoreKitDialog} onDone=${next} onClose=${() => setWay('')} />`}
    ${way === 'recover' && html`<${RecoverDialog} onDone=${next} onClose=${() => setWay('')} />`}
  `
}

/** @param {StepProps} props */
function FolderStep({ next }) {
  const { role } = useRole()
  const [isSharing, setSharing] = useState(false)
  const openCount = useLive((/** @type {{ folders?: unknown[] }} */ live) => live.folders?.length)
  /** @type {ReturnType<typeof useAnswer<import('../../../api/folders.ts').ListedFolder[]>>} */
  const { value: folders = [], isLoading, reload } = useAnswer('folder/ls', { partial: true })

  // Poll, because the folders of a cluster arrive only a moment after this machine has joined it.
  const now = useNow(2_000)
  useEffect(() => {
    if (!isLoading) reload()
  }, [now, openCount])

  if (role === 'storage')
    return html`
      <p>This is a storage machine, so it needs no folder. It keeps encrypted copies for the others automatically.</p>
      <${Act} class="main" run=${next}>Continue<//>`

  const hasFolder = folders.some(({ path }) => path !== null)
  const onShared = () => {
    setSharing(false)
    reload()
  }

  return html`
    <p class="quiet">A folder stays where it is. potluck keeps its versions and copies it to your other machines.</p>
    <${HiddenFolders} />
    ${folders.length > 0 && html`<ul class="card rows list">${folders.map((folder) => folderRow(folder, reload))}</ul>`}
    <div class="form">
      <${Way} icon="plus" title="Add a folder" hint="Share a directory of this machine." run=${() => setSharing(true)} />
      <${Act} class=${hasFolder ? 'main' : ''} run=${next}>${hasFolder ? 'Continue' : 'Continue without a folder'}<//>
    </div>
    ${isSharing && html`<${ShareDialog} onDone=${onShared} onClose=${() => setSharing(false)} />`}
  `
}

/**
 * @param {import('../../../api/folders.ts').ListedFolder} folder
 * @param {() => void} onOpened
 */
function folderRow({ name, id, path }, onOpened) {
  const action =
    path === null
      ? html`<${OpenHere} name=${name} id=${id} onDone=${onOpened} />`
      : html`<span class="state well">Added</span>`

  return html`
    <li key=${id ?? name}>
      <div>
        <${Icon} name="folder" size=${24} />
        <span class="name">${name}<small>${path ?? 'In your cluster'}</small></span>
        ${action}
      </div>
    </li>
  `
}

/** @param {StepProps} props */
function LoginStep({ next }) {
  const [isUnsaved, setUnsaved] = useState(false)
  return html`<${Autostart} /><div><${AlertAddress} onEdit=${setUnsaved} /></div><${Act} disabled=${isUnsaved} run=${next}>Finish<//>`
}
