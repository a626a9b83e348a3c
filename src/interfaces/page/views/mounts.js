// The mounts of a folder on this machine, with their states and their staged changes, and the dialog that adds one.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Field, Form } from '../parts/fields.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { counted, sentence } from '../words.js'

/** @typedef {import('../../../api/mounts.ts').MountInfo} MountInfo */

const states = {
  mounted: 'Mounted at',
  mounting: 'Being mounted at',
  failed: 'Cannot be mounted at',
  stopped: 'Will be mounted at the next start at',
  unmounted: 'Unmounted from',
}

/** @param {{ name: string }} props */
export function Mounts({ name }) {
  /** @type {MountInfo[]} */
  const all = useLive((/** @type {{ status?: { mounts?: MountInfo[] } }} */ { status }) => status?.mounts) ?? []
  return all.filter((mount) => mount.name === name).map((mount) => html`<${Row} ...${mount} />`)
}

/** @param {MountInfo} props */
function Row({ name, path, state, readOnly, why, staged, stagedWhy }) {
  const unmount = async () => {
    await ask('mount/remove', { path })
    say(`${name} is unmounted`)
  }

  const access = readOnly ? ', read-only' : ''
  const notes = [`${states[state]} ${path}${access}.`]
  if (why) notes.push(sentence(why))
  if (staged === null) notes.push('Some changes may not be shared yet.')
  else if (staged !== 0) notes.push(`${counted(staged, 'change')} not shared yet.`)
  if (stagedWhy && stagedWhy !== why) notes.push(sentence(stagedWhy))

  return html`
    <div class=${`banner mount ${why || stagedWhy ? 'care' : ''}`}>
      <span class="wraps">${notes.join(' ')}</span>
      ${state !== 'unmounted' && html`<${Act} run=${unmount}>Unmount<//>`}
    </div>
  `
}

/** @param {{ name: string }} props */
export function MountButton({ name }) {
  const [isShown, show] = useState(false)
  return html`
    <button onClick=${() => show(true)}>Mount</button>
    ${isShown && html`<${MountDialog} name=${name} onClose=${() => show(false)} />`}
  `
}

/** @param {{ name: string, onClose: () => void }} props */
export function MountDialog({ name, onClose }) {
  const [path, setPath] = useState('')
  const mount = async (/** @type {boolean} */ readOnly) => {
    await ask('mount/add', { name, path, readOnly })
    say(`${name} is mounted`)
    onClose()
  }

  return html`
    <${Dialog} title=${`Mount ${name}`} onClose=${onClose}>
      <${Form}>
        <p>All its files appear in a directory on this machine, and are fetched when you open them.</p>
        <${Field} label="Directory" hint="The full path of a new or empty directory." value=${path} onChange=${setPath} />
        <div class="buttons">
          <${Act} class="main" disabled=${path === ''} run=${() => mount(false)}>Mount it<//>
          <${Act} disabled=${path === ''} run=${() => mount(true)}>Mount read-only<//>
        </div>
      <//>
    <//>
  `
}
