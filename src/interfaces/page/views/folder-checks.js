// What the checks of a folder's local disk have found, with buttons to check again, and to accept or revert local
// files. A file is "held" if it is neither shared nor overwritten until the user decides which side is right.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { agoText, counted } from '../words.js'

/** @typedef {{ path: string, why: string }} Finding */
/** @typedef {import('../../../folders/types.ts').Reverted} Reverted */

const rowsMost = 50
/** A banner with more files than this starts collapsed. */
const expandedMost = 10

/** @param {{ folder: import('../../../api/folders.ts').FolderInfo }} props */
export function FolderChecks({ folder: { name, lastScan, warnings = [], localChanges = [], systemFiles = [], held } }) {
  const now = useNow()
  const [isReverting, setReverting] = useState(false)
  const [isAccepting, setAccepting] = useState(false)

  const scan = async () => {
    await ask('folder/scan', { name })
    say(`${name} was checked`)
  }

  const accept = () => setAccepting(true)
  const revert = () => setReverting(true)

  return html`
    <div class="facts secondary">
      <span class="quiet">${lastScan ? `Last checked ${agoText(Date.parse(lastScan), now)}` : 'Not checked yet'}</span>
      <${Act} class="plain" run=${scan}>Check now<//>
      ${systemFiles.length > 0 && html`<${SystemFiles} patterns=${systemFiles} />`}
    </div>
    ${held && heldBanner(held, { accept, revert })}
    ${isAccepting && html`<${AcceptDialog} name=${name} onClose=${() => setAccepting(false)} />`}
    ${localChanges.length > 0 && localChangesBanner(localChanges, revert)}
    ${warnings.length > 0 && warningsBanner(warnings)}
    ${isReverting && html`<${RevertDialog} name=${name} onClose=${() => setReverting(false)} />`}
  `
}

/**
 * @param {import('../../../api/folder-held.ts').HeldInfo} held
 * @param {{ accept: () => void, revert: () => void }} actions
 */
const heldBanner = (held, { accept, revert }) => html`
  <details class="banner care" open=${held.files <= expandedMost}>
    <summary>${counted(held.files, 'held file')}: not shared, overwritten or removed until you decide</summary>
    <${Findings} findings=${heldFindings(held)} total=${held.files} />
    <p class="buttons">
      <button onClick=${accept}>Accept this disk's files …</button>
      <button onClick=${revert}>Revert to the folder …</button>
    </p>
  </details>
`

/**
 * @param {readonly { path: string, change: string }[]} changes
 * @param {() => void} revert
 */
const localChangesBanner = (changes, revert) => html`
  <details class="banner care" open=${changes.length <= expandedMost}>
    <summary>${counted(changes.length, 'local change')} in this receive-only folder</summary>
    <${Findings} findings=${changes.map(({ path, change }) => ({ path, why: change }))} />
    <button onClick=${revert}>Revert local changes …</button>
  </details>
`

/** @param {readonly { losses: readonly string[] }[]} warnings */
const warningsBanner = (warnings) => html`
  <details class="banner">
    <summary>${warningsTitle(warnings)}</summary>
    <${Findings} findings=${warnings} />
  </details>
`

/** The losses that leave out whole files, not only their attributes. */
const fileLosses = ['syncthing rules', 'evicted', 'left behind', 'ignored before', 'stopped']

/** @param {readonly { losses: readonly string[] }[]} warnings */
function warningsTitle(warnings) {
  const lacksFiles = warnings.some(({ losses }) => fileLosses.some((loss) => losses.includes(loss)))
  if (lacksFiles) return 'Some files or attributes are not shared'
  return `Some attributes of ${counted(warnings.length, 'file')} are not synchronized`
}

/** @param {{ patterns: readonly string[] }} props */
function SystemFiles({ patterns }) {
  const [isShown, setShown] = useState(false)
  return html`
    <button class="plain" onClick=${() => setShown(true)}>System files</button>
    ${
      isShown &&
      html`<${Dialog} title="System files are left out" onClose=${() => setShown(false)}>
        <p class="wraps">${patterns.join(', ')}</p>
        <p>To share one, put a line such as <code>!Thumbs.db</code> in the folder's <code>.potluckignore</code>.</p>
      <//>`
    }`
}

/** @param {import('../../../api/folder-held.ts').HeldInfo} held */
function heldFindings({ paths, reasons }) {
  return paths.map(({ path, reason }) => ({ path, why: reasons.find((listed) => listed.reason === reason)?.why }))
}

/** @param {{ name: string, onClose: () => void }} props */
function AcceptDialog({ name, onClose }) {
  const accept = async () => {
    const { files } = await ask('folder/accept', { name })
    say(`${counted(files, 'held file')} accepted`)
    onClose()
  }

  return html`<${Dialog} title="Accept this disk's files?" onClose=${onClose}>
    <p>Every machine gets the held files as they are on this disk, and deletes those that are missing here. What they replace stays as an earlier version.</p>
    <div class="buttons">
      <${Act} class="main" run=${accept}>Accept<//>
      <button onClick=${onClose}>Cancel</button>
    </div>
  <//>`
}

/** @param {{ findings: Finding[], total?: number }} props */
export function Findings({ findings, total = findings.length }) {
  return html`<ul class="findings">
    ${findings.slice(0, rowsMost).map(({ path, why }) => html`<li key=${path}><bdi>${path}</bdi>: ${why}</li>`)}
    ${total > rowsMost && html`<li>and ${total - rowsMost} more</li>`}
  </ul>`
}

/**
 * Confirms a revert. The dialog then shows the result until it is closed, because nothing else says where the local
 * files were moved.
 * @param {{ name: string, onClose: () => void }} props
 */
function RevertDialog({ name, onClose }) {
  const [result, setResult] = useState(/** @type {Reverted | undefined} */ (undefined))
  const revert = async () => setResult(await ask('folder/revert', { name }))

  if (!result)
    return html`<${Dialog} title="Revert local changes?" onClose=${onClose}>
      <p>The shared versions are restored. Files that are held, or were changed or added on this machine, are moved out of the folder and kept.</p>
      <div class="buttons">
        <${Act} class="main" run=${revert}>Revert<//>
        <button onClick=${onClose}>Cancel</button>
      </div>
    <//>`

  const { files, savedIn, skipped } = result
  return html`<${Dialog} title=${`${counted(files, 'change')} reverted`} onClose=${onClose}>
    ${savedIn.map((directory) => html`<p key=${directory} class="findings">The local files are kept in <bdi>${directory}</bdi></p>`)}
    ${skipped.length > 0 && html`<div class="banner care">Not reverted:<${Findings} findings=${skipped} /></div>`}
    <div class="buttons"><button onClick=${onClose}>Done</button></div>
  <//>`
}
