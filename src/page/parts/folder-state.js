// How a folder is doing, in two words and a colour. What it lacks, and why, is told elsewhere: this is for lists.
import { html } from 'htm/preact'

const states = {
  'in step': ['well', 'Up to date'],
  syncing: ['busy', 'Copying'],
  paused: ['ill', 'Paused'],
  conflicts: ['care', 'Two versions'],
}

/** `folder` is a result of `folder/status`. */
export function FolderState({ folder: { state, unwritten, held, massChanges } }) {
  if (massChanges) return html`<span class="state ill">Mass change</span>`
  const isFull = state === 'syncing' && unwritten?.cause === 'full'
  const usual = held && state !== 'paused' ? ['care', 'Held files'] : (states[state] ?? ['care', state])
  const [kind, text] = isFull ? ['ill', 'Disk full'] : usual
  return html`<span class=${`state ${kind}`}>${text}</span>`
}
