// A banner that reports private folders which this machine cannot read, and how to get access. Without the banner the
// cluster looks empty, and users add the same folder a second time.
import { html } from 'htm/preact'
import { counted } from '../words.js'
import { useAnswer } from './answer.js'

/** @typedef {import('../../../api/folder-access.ts').HiddenFolder} HiddenFolder */

/** @param {HiddenFolder[]} hidden */
export function accessAdvice(hidden) {
  const writers = [...new Set(hidden.flatMap((folder) => folder.writers))].join(' or ')
  if (writers === '') return 'No machine is left that can grant access, so restore from your recovery kit.'
  if (hidden.every(({ granted }) => granted))
    return `Access is granted, and begins once this machine reaches ${writers}.`
  return `To get access, open the folder on ${writers}, and choose “Who can read it” in its menu.`
}

export function HiddenFolders() {
  /** @type {ReturnType<typeof useAnswer<HiddenFolder[]>>} */
  const { value: hidden = [] } = useAnswer('folder/hidden', {}, { isLive: true })

  if (hidden.length === 0) return null
  return html`<p class="banner">
    Your cluster has ${counted(hidden.length, 'private folder')} that this machine cannot read. ${accessAdvice(hidden)}
  </p>`
}
