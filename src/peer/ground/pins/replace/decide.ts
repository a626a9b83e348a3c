// Decides when and how a pin ends that was replaced by a newer one, its successor. `copies` is the wanted number of
// copies, and `held` the number that are proven. These are pure functions.
import type { PinInfo } from '../../../../api/pins.ts'

type Kept = Pick<PinInfo, 'copies' | 'held' | 'expires'>

export interface ReplacementFacts {
  old: Kept
  successor: Kept
  /** The members that can hold the successor, including those that are offline. */
  possibleCopies: number
  /** The successor's DAG includes the old root. */
  isContained: boolean
  maySkipTrash: boolean
  /** The old pin is one of many versions, none of which belongs in the trash. */
  skipsTrash?: boolean | undefined
}

export function copiesNeeded(wantedCopies: number, possibleCopies: number): number {
  return Math.max(1, Math.min(wantedCopies, possibleCopies))
}

const endOf = ({ expires }: Kept): number => (expires === undefined ? Number.POSITIVE_INFINITY : Date.parse(expires))

/** `end` skips the trash. Without `skipsTrash`, it needs a successor that keeps the same blocks at least as well. */
export function decideReplacement(facts: ReplacementFacts): 'wait' | 'trash' | 'end' {
  const { old, successor, possibleCopies, isContained, maySkipTrash, skipsTrash } = facts
  const neededCopies = copiesNeeded(successor.copies, possibleCopies)

  // Such a version waits for no more copies than it has itself. Otherwise all would pile up while a member is off.
  if (skipsTrash) return successor.held >= copiesNeeded(old.held, neededCopies) ? 'end' : 'wait'
  if (successor.held < neededCopies) return 'wait'

  const hasAsManyCopies = successor.copies >= old.copies && successor.held >= Math.min(old.held, old.copies)
  const lastsAsLong = endOf(successor) >= endOf(old)
  return maySkipTrash && isContained && hasAsManyCopies && lastsAsLong ? 'end' : 'trash'
}
