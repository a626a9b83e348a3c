// What the page says of a pin's copies. Pure.
import { counted } from '../../words.js'

/**
 * `tone` is a class of style.css. A pin is well if it has all the copies that the cluster can make, as on Home.
 * @param {Pick<import('../../../../api/overview.ts').ContentRow, 'state' | 'held' | 'copies' | 'cause' | 'uncounted' | 'onlyHere'>} pin
 * @param {{ isOpenPeer: boolean }} machine
 * @returns {{ tone: string, text: string }}
 */
export function copiesState({ state, held, copies, cause, uncounted, onlyHere }, { isOpenPeer }) {
  if (state === 'incomplete') return { tone: 'ill', text: 'Incomplete' }
  if (isOpenPeer) return { tone: 'calm', text: 'Public' }

  const proven = counted(held, 'copy', 'copies')
  if (uncounted) return { tone: 'busy', text: held > 0 ? `At least ${proven}` : 'Counting copies' }
  if (onlyHere) return { tone: 'care', text: '1 copy' }
  if (held === 0 && state === 'copying') return { tone: 'busy', text: 'Copying' }
  if (held === 0) return { tone: 'ill', text: 'No proven copy' }

  const hasAllPossible = held >= copies || cause === 'members'
  // One copy is lost with its machine.
  if (hasAllPossible) return { tone: held > 1 ? 'well' : 'care', text: proven }

  return state === 'copying' ? { tone: 'busy', text: `${proven}, copying` } : { tone: 'care', text: proven }
}
