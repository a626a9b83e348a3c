// Previews what a membership change would move, which needs every pin of the cluster. The records are read page by
// page, so few are in memory at a time.

import type { Abortable } from '../../base/abort.ts'
import { acceptPartial, pagesBelow } from '../../core/inconclusive.ts'
import type { RingMember, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { viewOf } from '../placement/ring.ts'
import { chooseHolders } from './choose.ts'
import { walkOfPin } from './coordinator/situation.ts'
import { walkOfGroup } from './groups/placement.ts'
import type { Parts } from './parts.ts'
import { copiesOf, groupPrefix, isWanted, offloadersOf, type Pin, pinOf, pinPrefix, setOfKey } from './pin.ts'
import type { Change, PinRecord, Preview } from './ports.ts'

/**
 * See `Pins.preview`. Each target that is not a holder yet counts with a full copy. That is an upper bound, because
 * blocks that several pins share are copied once. Used space is ignored, but no ungrouped pin goes to a member whose
 * capacity is smaller than the pin.
 */
export async function previewAll(deps: Parts, change: Change, options: Abortable): Promise<Preview> {
  const view = viewOf(changedMembers(deps.membership.view().members, change))
  const moves = new MoveCounter()
  const unreached = new Set<PeerId>()

  for (const prefix of [pinPrefix, groupPrefix]) {
    for await (const read of pagesBelow(deps.records, prefix, options)) {
      const page = acceptPartial(read)
      for (const peer of page.unreached) unreached.add(peer)
      for (const [key, pin] of pinsIn(page.entries)) {
        if (isWanted(pin) && !pin.set) moves.count(key, pin, targetIn(view, key, pin))
      }
    }
  }

  const { moved, bytes, byPeer, short } = moves
  return { pins: moved.size, bytes, byPeer, short: short.size, unreached: [...unreached] }
}

/** Adds up what would be copied. The groups of one pin or folder count as one pin. */
class MoveCounter {
  /** The pins that would get a new holder. */
  readonly moved = new Set<string>()
  /** The pins that would have fewer copies than they ask for. */
  readonly short = new Set<string>()
  readonly byPeer: Record<PeerId, number> = {}
  bytes = 0

  /** `target`: the members that would hold the pin after the change. */
  count(key: string, pin: Pin, target: readonly PeerId[]): void {
    const countedAs = pin.group ? setOfKey(key) : key
    if (target.length < copiesOf(pin)) this.short.add(countedAs)

    const newHolders = target.filter((peer) => !pin.holders.includes(peer))
    for (const peer of newHolders) {
      this.moved.add(countedAs)
      this.bytes += pin.sizeBytes
      this.byPeer[peer] = (this.byPeer[peer] ?? 0) + pin.sizeBytes
    }
  }
}

/** The members after a change. A change to a peer that is not in the ring has no effect. */
function changedMembers(members: readonly RingMember[], change: Change): RingMember[] {
  if (change.kind !== 'zone') return members.filter(({ peer }) => peer !== change.peer)
  return members.map((member) => (member.peer === change.peer ? { ...member, zone: change.zone } : member))
}

function targetIn(view: View, key: string, pin: Pin): PeerId[] {
  const except = offloadersOf(pin)
  const copies = copiesOf(pin)

  const ofGroup = pin.group && walkOfGroup(view, { key, group: pin.group, copies, except })
  if (ofGroup) return chooseHolders(ofGroup.walk, ofGroup.copies)

  const mayHold = ({ peer, capacity }: RingMember): boolean => !except.has(peer) && capacity >= pin.sizeBytes
  const walk = walkOfPin(view, key, pin, view.members.length)
  return chooseHolders(walk.filter(mayHold), copies)
}

function pinsIn(records: readonly PinRecord[]): [key: string, pin: Pin][] {
  const pins: [string, Pin][] = []
  for (const record of records) {
    const pin = pinOf(record)
    if (pin) pins.push([record.key, pin])
  }
  return pins
}
