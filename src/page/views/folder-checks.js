// What the checks of a folder's local disk have found, with buttons to check again and to revert a receive-only folder.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { agoText, counted } from '../words.js'

/** @typedef {{ path: string, why: string }} Finding */
/** @typedef {import('../../folders/types.ts').Reverted} Reverted */

const rowsMost = 50

/** @param {{ folder: import('../../api/folders.ts').FolderInfo }} props */
export function FolderChecks({ folder: { name, lastScan, warnings = [], localChanges = [] } }) {
  const now = useNow()
  const [isReverting, setReverting] = useState(false)
  const scan = async () => {
    await ask('folder/scan', { name })
    say(`${name} was checked`)
  }
  return html`
    <div class="facts">
      <span class="quiet">${lastScan ? `Last checked ${agoText(Date.parse(lastScan), now)}` : 'Not checked yet'}</span>
      <${Act} class="plain" run=${scan}>Check now<//>
    </div>
    ${
      localChanges.length > 0 &&
      html`<details class="banner care" open=${localChanges.length <= 10}>
        <summary>${counted(localChanges.length, 'local change')} in this receive-only folder</summary>
        <${Findings} findings=${localChanges.map(({ path, change }) => ({ path, why: change }))} />
        <button onClick=${() => setReverting(true)}>Revert local changes …</button>
      </details>`
    }
    ${
      warnings.length > 0 &&
      html`<details class="banner">
        <summary>Some attributes of ${counted(warnings.length, 'file')} are not carried over</summary>
        <${Findings} findings=${warnings} />
      </details>`
    }
    ${isReverting && html`<${RevertDialog} name=${name} onClose=${() => setReverting(false)} />`}
  `
}

/** @param {{ findings: Finding[] }} props */
export function Findings({ findings }) {
  return html`<ul class="findings">
    ${findings.slice(0, rowsMost).map(({ path, why }) => html`<li key=${path}><bdi>${path}</bdi>: ${why}</li>`)}
    ${findings.length > rowsMost && html`<li>and ${findings.length - rowsMost} more</li>`}
  </ul>`
}

/**
 * The result stays until it is dismissed, because nothing else says where the local files went.
 * @param {{ name: string, onClose: () => void }} props
 */
function RevertDialog({ name, onClose }) {
  const [result, setResult] = useState(/** @type {Reverted | undefined} */ (undefined))
  if (!result)
    return html`<${Dialog} title="Revert local changes?" onClose=${onClose}>
      <p>The shared versions are restored. Files that were changed or added on this machine are moved out of the folder and kept.</p>
      <div class="buttons">
        <${Act} class="main" run=${async () => setResult(await ask('folder/revert', { name }))}>Revert<//>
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
