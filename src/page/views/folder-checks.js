// What the checks of a folder's local disk have found, with buttons to check again and to revert a receive-only folder.
import { html } from 'htm/preact'
import { Act } from '../parts/act.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { counted } from '../words.js'

const rowsMost = 50

/** @param {{ folder: import('../../api/folders.ts').FolderInfo }} props */
export function FolderChecks({ folder: { name, lastScan, warnings = [], localChanges = [] } }) {
  const scan = async () => {
    await ask('folder/scan', { name })
    say(`Every file in ${name} was checked`)
  }
  const revert = async () => {
    const { files, savedIn, skipped } = await ask('folder/revert', { name })
    const kept = savedIn.length > 0 ? `. The local files are kept in ${savedIn.join(', ')}` : ''
    say(
      `${counted(files, 'change')} reverted${skipped.length > 0 ? `, ${skipped.length} not: ${skipped[0].why}` : ''}${kept}`,
    )
  }
  return html`
    <p class="facts">
      <span class="quiet">${lastScan ? `Last checked ${new Date(lastScan).toLocaleString()}` : 'Not checked yet'}</span>
      <${Act} run=${scan}>Check now<//>
    </p>
    ${
      localChanges.length > 0 &&
      html`<details class="banner care" open>
        <summary>${counted(localChanges.length, 'local change')} in this receive-only folder</summary>
        <ul>${localChanges.slice(0, rowsMost).map(({ path, change }) => html`<li key=${path}>${path}: ${change}</li>`)}</ul>
        <${Act} run=${revert}>Revert local changes<//>
      </details>`
    }
    ${
      warnings.length > 0 &&
      html`<details class="banner">
        <summary>Some attributes of ${counted(warnings.length, 'file')} are not carried over</summary>
        <ul>${warnings.slice(0, rowsMost).map(({ path, why }) => html`<li key=${path}>${path}: ${why}</li>`)}</ul>
      </details>`
    }
  `
}
