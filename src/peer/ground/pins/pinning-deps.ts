// What the operations on pins work with (pinset.ts). A holder is a member that keeps a copy.

import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { DagSizes } from '../../../content/files/read/dag-sizes.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { Store } from '../../../content/store/open.ts'
import type { Block } from '../../../core/block.ts'
import type { Member } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Components } from '../../node/assemble.ts'
import type { ServedContent } from '../../node/served/served-content.ts'
import type { DamagedPins } from './damaged-pins.ts'
import type { UnsentLinks } from './unsent-links.ts'

export interface PinningDeps {
  store: Pick<Store, 'get' | 'has' | 'sizeOf' | 'pins' | 'table' | 'whole' | 'lease' | 'writer' | 'quota'>
  servedContent: Pick<ServedContent, 'clearances'>
  /** Applies takedowns to the next value of a name or label, before a pin makes that public. */
  beforeNaming?: (name: string, value: string, options: Abortable) => Promise<void>
  sizes: DagSizes
  unsentLinks: UnsentLinks
  damagedPins: DamagedPins
  components: Components | undefined
  clock: Clock
  /** The default number of copies of a pin. */
  copies: number
}

/** The cluster's pins; undefined if this peer is offline or not a member. */
export function clusterPins({ components }: PinningDeps): Pins | undefined {
  return components?.members.standing === 'member' ? components.pins : undefined
}

/** Tells the cluster of the unsent links that imports have noted. */
export async function shareUnsentLinks({ unsentLinks, components }: PinningDeps, options: Abortable): Promise<void> {
  if (components?.members.standing === 'member') await unsentLinks.share(components.records, options)
}

/** See `UnsentLinks.noteOpened`. */
export async function noteOpened(pinning: PinningDeps, nodes: readonly Block[], options: Abortable): Promise<void> {
  if (nodes.length === 0) return

  await pinning.unsentLinks.noteOpened(clusterPins(pinning) && pinning.components?.records, nodes, options)
  await shareUnsentLinks(pinning, options)
}

/** Counts the members that can hold copies, other than `except`. */
export function holdersPossible({ components }: PinningDeps, except: PeerId | undefined): number {
  const members = components?.members.members() ?? []
  return members.filter((member) => canHold(member) && member.peer !== except).length
}

export function canHold({ state, capacity }: Member): boolean {
  return state === 'joined' && capacity > 0
}
