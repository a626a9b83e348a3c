// What a change of members would move, before anybody makes it: pure. Every pin's holders are chosen for the members as they
// are and as they would be; what only the second choice names is what would be copied, or less: blocks that several pins share
// are copied once. How full the members are is not looked at, but nothing goes to one that gives less than it needs.
import type { RingMember } from '../core/member.ts'
import type { PeerId } from '../core/peer.ts'
import { ringOf, viewOf } from '../placement/ring.ts'
import { chooseHolders } from './choose.ts'
import { setOfKey } from './group-keys.ts'
import { spreadOrder, walkOfGroup } from './groups/placement.ts'
import type { Group } from './groups/record.ts'
import type { Change, Preview } from './ports.ts'

/** A pin, as far as it matters here. */
export interface PreviewedPin {
  partition: number
  sizeBytes: number
  copies: number
  holders: readonly PeerId[]
  /** Members that shall not hold it. */
  except: ReadonlySet<PeerId>
  /** Only of a group. The groups of one pin or folder count as one pin. */
  group?: Group | undefined
  key?: string
  isBalanced?: boolean | undefined
}

/** The members after a change. One that is not in the ring changes nothing. */
export function changedMembers(members: readonly RingMember[], change: Change): RingMember[] {
  if (change.kind !== 'zone') return members.filter(({ peer }) => peer !== change.peer)
  return members.map((member) => (member.peer === change.peer ? { ...member, zone: change.zone } : member))
}

/** What would be copied if the ring were made of `members`. */
export function previewOf(pins: Iterable<PreviewedPin>, members: readonly RingMember[]): Omit<Preview, 'unreached'> {
  const view = viewOf(members)
  const ring = ringOf(view)
  const memberOf = new Map(members.map((member) => [member.peer, member]))
  const preview = { bytes: 0, byPeer: {} as Record<PeerId, number> }
  const [moved, short] = [new Set<unknown>(), new Set<unknown>()]
  for (const pin of pins) {
    const { partition, sizeBytes, copies, holders, except, group, key = '' } = pin
    const inOrder = () =>
      pin.isBalanced
        ? spreadOrder(
            members.filter(({ capacity }) => capacity > 0),
            key,
            copies,
          )
        : ring.owners(partition, members.length).flatMap((peer) => memberOf.get(peer) ?? [])
    const walk = () => inOrder().filter(({ peer, capacity }) => !except.has(peer) && capacity >= sizeBytes)
    const order = group ? walkOfGroup(view, { key, group, copies, except }) : { walk: walk(), copies }
    const target = chooseHolders(order.walk, order.copies)
    const taking = target.filter((peer) => !holders.includes(peer))
    const counted = group ? setOfKey(key) : pin
    if (target.length < copies) short.add(counted)
    if (taking.length > 0) moved.add(counted)
    for (const peer of taking) {
      preview.bytes += sizeBytes
      preview.byPeer[peer] = (preview.byPeer[peer] ?? 0) + sizeBytes
    }
  }
  return { pins: moved.size, ...preview, short: short.size }
}
