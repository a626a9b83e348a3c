// The disks of this machine: their states and their space, and the dialogs that add and remove one.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { after } from '../clock.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Dialog } from '../parts/dialog.js'
import { Field, Form } from '../parts/fields.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { sentence, sizeText } from '../words.js'

/** @typedef {import('../../../api/disks.ts').DiskInfo} DiskInfo */

const refreshMs = 3_000
const states = {
  ok: ['well', 'Working'],
  readonly: ['care', 'Read-only'],
  missing: ['ill', 'Missing'],
  failed: ['ill', 'Failed'],
}

const isAbsent = (/** @type {DiskInfo} */ { state }) => state === 'missing' || state === 'failed'

export function Disks() {
  /** @type {ReturnType<typeof useAnswer<DiskInfo[]>>} */
  const { value: disks, error, isLoading, reload } = useAnswer('disk/ls')
  // The open dialog. A disk stands for the dialog that removes it.
  const [dialog, setDialog] = useState(/** @type {DiskInfo | 'add' | undefined} */ (undefined))

  const hasAddedDisks = disks !== undefined && disks.length > 1
  useEffect(() => {
    const shouldRefresh = !isLoading && (hasAddedDisks || error)
    return shouldRefresh ? after(refreshMs, reload) : undefined
  }, [isLoading])

  if (error) return html`<p class="wrong" role="alert">${sentence(error.message)}</p>`
  if (!disks) return html`<p class="quiet" role="status">Checking the disks …</p>`

  const close = () => {
    setDialog(undefined)
    reload()
  }

  return html`
    <div class="form">
      <ul class="rows disks">
        ${disks.map((disk) => html`<${Row} key=${disk.path} disk=${disk} onRemove=${hasAddedDisks ? () => setDialog(disk) : undefined} />`)}
      </ul>
      <p class="quiet">Data is spread over the disks. Several disks in one machine count as one copy.</p>
      <div class="buttons"><button onClick=${() => setDialog('add')}>Add a disk</button></div>
      ${dialog === 'add' ? html`<${Add} onClose=${close} />` : dialog && html`<${Remove} disk=${dialog} onClose=${close} />`}
    </div>
  `
}

/** @param {DiskInfo} disk */
function notesText(disk) {
  const { home, inUse, size, used, free, why, sharesWith } = disk
  const limit = size === null ? '' : ` of at most ${sizeText(size)}`
  const room = isAbsent(disk) ? '' : `, ${sizeText(free)} free`

  const notes = [`${sizeText(used)}${limit} used${room}.`]
  if (home) notes.push("This is potluck's home directory.")
  if (home && !inUse) notes.push('It gets no new data, only file lists.')
  if (why) notes.push(sentence(why))
  if (inUse && sharesWith.length > 0) notes.push(`On the same file system as ${sharesWith.join(', ')}.`)

  return notes.join(' ')
}

/** @param {{ disk: DiskInfo, onRemove?: () => void }} props */
function Row({ disk, onRemove }) {
  const { path, home, removing } = disk
  const [tone, label] = removing && !isAbsent(disk) ? ['busy', 'Being removed'] : states[disk.state]

  return html`
    <li>
      <div>
        <span class="name wraps">${path}<small class="quiet">${notesText(disk)}</small></span>
        <span class="state ${tone}">${label}</span>
        ${onRemove && html`<button onClick=${onRemove}>${home ? 'Move data off' : 'Remove'}</button>`}
      </div>
    </li>
  `
}

/** @param {{ onClose: () => void }} props */
function Add({ onClose }) {
  const [path, setPath] = useState('')
  const [size, setSize] = useState('')

  const add = async () => {
    const added = await ask('disk/add', { path, size: size.trim() || undefined })
    say(`New data is stored in ${added.path}`)
    onClose()
  }

  return html`
    <${Dialog} title="Add a disk" onClose=${onClose}>
      <${Form}>
        <p>New data then no longer goes to potluck's home directory, unless you add that too.</p>
        <${Field} label="Directory" hint="The full path of an existing directory on the disk, such as /mnt/big." value=${path} onChange=${setPath} />
        <${Field} label="Store at most" hint="Such as 500GB. Leave it empty to use all free space." value=${size} onChange=${setSize} />
        <div class="buttons"><${Act} class="main" disabled=${path === ''} run=${add}>Add this disk<//></div>
      <//>
    <//>
  `
}

/** @param {{ disk: DiskInfo, onClose: () => void }} props */
function Remove({ disk, onClose }) {
  const lost = isAbsent(disk)

  const remove = async () => {
    const removed = await ask('disk/remove', { path: disk.path, lost })
    if (removed.lost > 0) say(`${sizeText(removed.lost)} could not be read from ${disk.path}`)
    else say(`${sizeText(removed.moved)} moved off ${disk.path}`)
    onClose()
  }

  const text = lost
    ? `This disk cannot be read. If you remove it as lost, the ${sizeText(disk.used)} on it are fetched from other machines, and what no other machine has is lost. If it is only unplugged, plug it in instead.`
    : 'Its data is moved to the other disks first, which can take hours. That continues if you close this page.'
  return html`
    <${Dialog} title=${disk.home ? 'Move data off the home directory' : 'Remove a disk'} onClose=${onClose}>
      <div class="form">
        <p class="wraps"><strong>${disk.path}</strong></p>
        <p class=${lost ? 'banner care' : ''}>${text}</p>
        <div class="buttons"><${Act} class=${lost ? 'danger' : 'main'} run=${remove}>${lost ? 'Remove as lost' : 'Move the data'}<//></div>
      </div>
    <//>
  `
}
