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

/** Returns the badge's CSS class and its text. */
function badgeOf(folder, members) {
  const { state, unwritten, held } = folder
  if (state === 'syncing' && unwritten?.cause === 'full') return ['ill', 'Disk full']
  if (held && state !== 'paused') return ['care', 'Held files']
  if (state === 'syncing') return withoutTransfer(folder, members) ?? states.syncing
  return states[state] ?? ['care', state]
}

/** `folder` is a result of `folder/status`. */
export function FolderState({ folder }) {
  const members = useLive((live) => live.members) ?? []
  if (folder.massChanges) return html`<span class="state ill">Mass change</span>`

  const [kind, text] = badgeOf(folder, members)
  return html`<span class=${`state ${kind}`}>${text}</span>`
}
