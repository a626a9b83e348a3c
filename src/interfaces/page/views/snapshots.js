// The snapshots of a folder: taking, comparing, restoring and removing them, and their schedule. Also the banner for a
// mass change (many files deleted or rewritten at once), which offers to restore the snapshot from before that change.

import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { nowMs } from '../clock.js'
import { useCan } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Message } from '../parts/message.js'
import { say, sayWrong } from '../parts/notice.js'
import { exactName } from '../parts/other-folders.js'
import { AdminOnly } from '../parts/roles.js'
import { ask } from '../peer.js'
import { counted, sizeText } from '../words.js'

/** @typedef {import('../../../api/folders.ts').FolderChange} FolderChange */
/** @typedef {import('../../../api/folders.ts').FolderInfo} FolderInfo */
/** @typedef {import('../../../api/folder-snapshots.ts').SnapshotInfo} SnapshotInfo */
/** @typedef {{ View: Function, snapshot: string }} OpenDialog The dialog's component, and its snapshot's label. */
/**
 * @typedef {object} Chosen The props of a dialog about one snapshot.
 * @property {string} name The folder's name.
 * @property {string} snapshot
 * @property {boolean} [deletedOnly] Restore only deleted files.
 * @property {boolean} [affectedOnly] Restore only the files that a mass change affected.
 * @property {boolean} isReadOnly
 * @property {() => void} onClose
 */

const rowsMost = 200
const timeText = (/** @type {string} */ at) =>
  new Date(at).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' })
const dayMs = 86_400_000
const isLocked = (/** @type {string | undefined} */ until) => until !== undefined && Date.parse(until) > nowMs()
const preventSubmit = (/** @type {Event} */ event) => event.preventDefault()

/** @param {(value: string) => void} set */
const onInputOf = (set) => (/** @type {{ target: HTMLInputElement }} */ event) => set(event.target.value)

/** @param {{ name: string, folder: FolderInfo | undefined, isReadOnly: boolean }} props */
export function Snapshots({ name, folder, isReadOnly }) {
  /** @type {ReturnType<typeof useAnswer<SnapshotInfo[]>>} */
  const { value: snapshots, error } = useAnswer('folder/snapshot/ls', { name }, { isLive: true })
  const [label, setLabel] = useState('')
  const [dialog, show] = useState(/** @type {OpenDialog | undefined} */ (undefined))
  const can = useCan()

  const take = async (/** @type {number | undefined} */ lockMs) => {
    const taken = await ask('folder/snapshot', { name, label: label.trim(), lockMs })
    setLabel('')
    reportTaken(taken)
  }

  const close = () => show(undefined)

  const rows = snapshots?.toReversed().map((snapshot) => snapshotRow(snapshot, { isReadOnly, can, show })) ?? []

  return html`
    ${takeForm({ label, setLabel, take, show })}
    ${error && html`<p class="banner care"><${Message} text=${error.message} /></p>`}
    ${snapshots?.length === 0 && html`<p class="quiet">This folder has no snapshots yet.</p>`}
    ${rows.length > 0 && html`<ul class="card rows list">${rows}</ul><${AdminOnly} action="remove a snapshot or lower the schedule" />`}
    ${folder && html`<${Schedule} key=${`${folder.keepMonthly} ${folder.keepYearly}`} ...${folder} />`}
    ${dialog && html`<${dialog.View} name=${name} snapshot=${dialog.snapshot} isReadOnly=${isReadOnly} take=${take} onClose=${close} />`}
  `
}

/** @param {{ label: string, lockPending?: unknown, unshared?: { message: string }[] }} taken */
function reportTaken({ label, lockPending, unshared }) {
  say(`Snapshot ${label} was taken`)
  if (lockPending) sayWrong({ message: 'Other machines do not enforce the lock yet. Keep this one running.' })
  for (const { message } of unshared ?? []) sayWrong({ message: `The snapshot lacks some changes in ${message}` })
}

/**
 * @param {object} parts
 * @param {string} parts.label
 * @param {(label: string) => void} parts.setLabel
 * @param {(lockMs: number | undefined) => Promise<void>} parts.take
 * @param {(dialog: OpenDialog) => void} parts.show
 */
function takeForm({ label, setLabel, take, show }) {
  const isEmpty = label.trim() === ''
  const askForLock = () => show({ View: Locking, snapshot: label.trim() })

  return html`
    <form class="retention snapshot-form" onSubmit=${preventSubmit}>
      <h2><label for="snapshot-label">Take a snapshot</label></h2>
      <p class="quiet">A snapshot keeps the folder as it is now until an admin removes it, and takes only the space of what changes later.</p>
      <div class="buttons">
        <input id="snapshot-label" type="text" placeholder="Label, such as before-cleanup" value=${label} onInput=${onInputOf(setLabel)} />
        <${Act} class="main" disabled=${isEmpty} run=${() => take(undefined)}>Take snapshot<//>
        <button type="button" disabled=${isEmpty} onClick=${askForLock}>Take and lock …</button>
      </div>
    </form>
  `
}

/**
 * @param {SnapshotInfo} snapshot
 * @param {{ isReadOnly: boolean, can: (path: string) => boolean, show: (dialog: OpenDialog) => void }} context
 */
function snapshotRow({ label, at, files, size, local, lockedUntil }, { isReadOnly, can, show }) {
  const compare = () => show({ View: Changes, snapshot: label })
  const remove = () => show({ View: Removal, snapshot: label })
  const mayRemove = can('folder/snapshot/rm') || local

  return html`
    <li key=${label}>
      <div class="snapshot">
        <span class="name">
          <bdi>${label}</bdi>
          <small>
            ${timeText(at)}, ${counted(files, 'file')}, ${sizeText(size)}
            ${local && ', only on this machine'}
            ${lockedUntil && lockText(lockedUntil)}
          </small>
        </span>
        <div class="buttons">
          <button onClick=${compare}>${isReadOnly ? 'Compare' : 'Compare and restore'} …</button>
          ${!isLocked(lockedUntil) && html`<button class="danger" disabled=${!mayRemove} onClick=${remove}>Remove …</button>`}
        </div>
      </div>
    </li>
  `
}

/** @param {string} until */
function lockText(until) {
  const state = isLocked(until) ? 'locked until' : 'lock ended'
  return `, ${state} ${timeText(until)}`
}

/** @param {FolderInfo} folder */
function Schedule({ name, keepMonthly = 0, keepYearly = 0 }) {
  const [monthly, setMonthly] = useState(String(keepMonthly))
  const [yearly, setYearly] = useState(String(keepYearly))
  const isComplete = [monthly, yearly].every((typed) => /^\d+$/.test(typed))

  const save = async () => {
    const saved = await ask('folder/set', { name, keepMonthly: Number(monthly), keepYearly: Number(yearly) })
    say(`${name}: ${saved.keepMonthly} monthly and ${saved.keepYearly} yearly snapshots are kept`)
  }

  return html`
    <form class="retention snapshot-form" onSubmit=${preventSubmit}>
      <h2>Schedule</h2>
      <p class="quiet">A snapshot is taken at the start of each month and year. Lowering a number permanently removes the older ones.</p>
      <div class="buttons">
        <label>Monthly <input type="text" inputmode="numeric" value=${monthly} onInput=${onInputOf(setMonthly)} /></label>
        <label>Yearly <input type="text" inputmode="numeric" value=${yearly} onInput=${onInputOf(setYearly)} /></label>
        <${Act} disabled=${!isComplete} run=${save}>Save<//>
      </div>
    </form>
  `
}

/** @param {Chosen} props */
function Changes({ name, snapshot, deletedOnly = false, affectedOnly = false, isReadOnly, onClose }) {
  /** @type {ReturnType<typeof useAnswer<FolderChange[]>>} */
  const { value, error, reload } = useAnswer('folder/diff', { name, snapshot })
  const changes = value?.filter(({ change, movedTo }) => !deletedOnly || (change === 'deleted' && !movedTo))

  const restore = async (/** @type {string | undefined} */ file) => {
    const scope = file === undefined ? { affectedOnly } : { file }
    const { files } = await ask('folder/restore', { name: await exactName(name), snapshot, deletedOnly, ...scope })

    say(`${counted(files, 'file')} restored from ${snapshot}`)
    if (file === undefined) onClose()
    else reload()
  }

  const summary = (/** @type {number} */ count) => {
    if (count === 0 && deletedOnly) return 'No file of this snapshot is missing.'
    if (count === 0) return 'The folder has the same files as this snapshot.'
    const effect = isReadOnly ? '' : restoreEffectText({ deletedOnly, affectedOnly })
    return `${counted(count, 'file')}. ${effect}`
  }

  const row = (/** @type {FolderChange} */ { path, change, movedTo }) => html`
    <li key=${path}>
      <span class="name"><bdi>${path}</bdi><small>${movedTo ? `moved to ${movedTo}` : change}</small></span>
      ${!isReadOnly && change !== 'added' && !movedTo && html`<${Act} class="plain" run=${() => restore(path)}>Restore<//>`}
    </li>
  `

  return html`
    <${Dialog} title=${`Changes since ${snapshot}`} onClose=${onClose}>
      ${error && html`<p class="wrong" role="alert"><${Message} text=${error.message} /></p>`}
      ${!changes && !error && html`<p class="quiet" role="status">Comparing …</p>`}
      ${changes && html`<p>${summary(changes.length)}</p>`}
      <ul class="snapshot-changes">
        ${changes?.slice(0, rowsMost).map(row)}
        ${changes && changes.length > rowsMost && html`<li class="quiet">And ${changes.length - rowsMost} more.</li>`}
      </ul>
      <div class="buttons">
        ${!isReadOnly && html`<${Act} class="main" disabled=${!changes?.length} run=${() => restore(undefined)}>Restore all<//>`}
        <button onClick=${onClose}>Close</button>
      </div>
    <//>
  `
}

/** @param {{ deletedOnly: boolean, affectedOnly: boolean }} scope */
function restoreEffectText({ deletedOnly, affectedOnly }) {
  if (deletedOnly) return 'Restoring all brings back the files that the mass change deleted, and changes nothing else.'

  const undone = affectedOnly
    ? 'the mass change on all machines, and keeps later work on other files'
    : 'these changes on all machines'
  return `Restoring all undoes ${undone}. What it replaces or removes stays as an earlier version.`
}

/** @param {Chosen & { take: (lockMs: number) => Promise<void> }} props */
function Locking({ snapshot, take, onClose }) {
  const [days, setDays] = useState('30')
  const isValid = /^[1-9]\d{0,4}$/.test(days)
  const untilMs = () => nowMs() + Number(days) * dayMs

  const lock = async () => {
    await take(untilMs())
    onClose()
  }

  return html`
    <${Dialog} title=${`Take and lock ${snapshot}?`} onClose=${onClose}>
      <p>Nobody can remove the snapshot or its folder until the lock ends, not even an admin. The lock also keeps the folder's earlier versions, and cannot be shortened.</p>
      <label>Days<input type="text" inputmode="numeric" value=${days} onInput=${onInputOf(setDays)} /></label>
      <p class="quiet" role="status">${isValid ? `The lock ends ${timeText(new Date(untilMs()).toISOString())}.` : 'Enter a whole number of days.'}</p>
      <div class="buttons"><${Act} class="danger" disabled=${!isValid} run=${lock}>Lock it<//><button onClick=${onClose}>Cancel</button></div>
    <//>
  `
}

/** @param {Chosen} props */
function Removal({ name, snapshot, onClose }) {
  const remove = async () => {
    await ask('folder/snapshot/rm', { name, label: snapshot })
    say(`Snapshot ${snapshot} was removed`)
    onClose()
  }

  return html`
    <${Dialog} title=${`Remove ${snapshot}?`} onClose=${onClose}>
      <p>Files that only this snapshot has are deleted permanently, on all machines. The folder and its recent versions stay.</p>
      <div class="buttons"><${Act} class="danger" run=${remove}>Remove it<//><button onClick=${onClose}>Cancel</button></div>
    <//>
  `
}

/** @param {{ name: string, change: import('../../../api/folder-snapshots.ts').MassChange, isReadOnly: boolean }} props */
export function MassChange({ name, change, isReadOnly }) {
  const { snapshot, files, deleted, rewritten, machine, at, deletedOnly, undo, local } = change
  const [dialog, show] = useState(/** @type {{ View: Function } | undefined} */ (undefined))
  const can = useCan()

  const removedVerb = deletedOnly && rewritten === 0 ? 'deleted' : 'deleted or replaced'
  const verb = deleted === 0 ? 'rewritten' : removedVerb

  return html`
    <section class="banner care mass-change" role="alert">
      <div>
        <p><strong>${deleted + rewritten} of ${counted(files, 'file')} were ${verb}</strong>${machine && ` on ${machine}`}, from ${timeText(at)}.</p>
        <p>The state before that is kept${local && ' on this machine'}.</p>
        ${isReadOnly && html`<p>To undo the change, run this on a machine that can change the folder:</p><${Copy} text=${undo} what="Command" />`}
      </div>
      <div class="buttons">
        <button class="main" onClick=${() => show({ View: Changes })}>${isReadOnly ? 'Show the files' : 'Review and undo'} …</button>
        ${(can('folder/snapshot/rm') || local) && html`<button onClick=${() => show({ View: Removal })}>Dismiss …</button>`}
      </div>
    </section>
    ${dialog && html`<${dialog.View} ...${{ name, snapshot, deletedOnly, affectedOnly: true, isReadOnly }} onClose=${() => show(undefined)} />`}
  `
}
