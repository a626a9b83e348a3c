// The state of a folder as a short coloured badge for lists. The folder's own view gives the details and reasons.
import { html } from 'htm/preact'
import { useLive } from '../live.js'
import { isAway } from './members.js'
import { isAlone } from './presence.js'

const states = {
  'in step': ['well', 'Up to date'],
  syncing: ['busy', 'Copying'],
  paused: ['ill', 'Paused'],
  conflicts: ['care', 'Conflicts'],
}

/** The badge to show instead of "Copying" if only offline machines are behind, or if no other machine is online. */
function withoutTransfer({ why, behind }, members) {
  const isAbsent = ({ peerId }) => members.some((member) => member.peerId === peerId && isAway(member))
  if (!why && behind.length > 0 && behind.every(isAbsent)) return ['calm', 'Up to date here']
  return isAlone(members) ? ['calm', 'Waiting'] : undefined
}

/** `folder` is a result of `folder/status`. */
export function FolderState({ folder: { state, why, behind, unwritten, held, massChanges } }) {
  const members = useLive((live) => live.members) ?? []
  if (massChanges) return html`<span class="state ill">Mass change</span>`
  const isFull = state === 'syncing' && unwritten?.cause === 'full'
  const pending = state === 'syncing' ? withoutTransfer({ why, behind }, members) : undefined
  const usual = held && state !== 'paused' ? ['care', 'Held files'] : (pending ?? states[state] ?? ['care', state])
  const [kind, text] = isFull ? ['ill', 'Disk full'] : usual
  return html`<span class=${`state ${kind}`}>${text}</span>`
}
