// Questions that only all pins of the cluster together answer: which are called like this, and what a change of members would
// move. They are read page by page, and few of them are kept in memory.
import type { PinInfo } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { RingMember, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { viewOf } from '../placement/ring.ts'
import { chooseHolders } from './choose.ts'
import { walkOfPin } from './coordinator/situation.ts'
import { groupPrefix, setOfKey } from './group-keys.ts'
import { walkOfGroup } from './groups/placement.ts'
import type { Parts } from './parts.ts'
import { copiesOf, isTrash, isWanted, offloadersOf, type Pin, pinOf, pinPrefix } from './pin.ts'
import type { Change, PinRecords, Preview } from './ports.ts'
import { infoOf } from './status.ts'

/** See `Pins.called`. What is in the trash counts only where nothing else is called like this. */
export async function pinsCalled(deps: Parts, label: string, options: Abortable): Promise<PinInfo[]> {
  let [kept, removed]: [Pin[], Pin[]] = [[], []]
  for await (const { pins } of pagesOf(deps, options)) {
    const called = pins.map(([, pin]) => pin).filter((pin) => pin.label?.name === label)
    kept = newest([...kept, ...called.filter(isWanted)])
    removed = newest([...removed, ...called.filter(isTrash)])
  }
  return (kept.length > 0 ? kept : removed).map((pin) => infoOf(deps, pin, undefined))
}

function newest(pins: Pin[]): Pin[] {
  return pins.toSorted((a, b) => b.label!.atMs - a.label!.atMs).slice(0, limits.pinsCalledMost)
}

/**
 * See `Pins.preview`. A target that is no holder yet would get a copy, or less of one: blocks that several pins share are copied once.
 * How full the members are is ignored, but nothing goes to one that gives less than a pin needs.
 */
export async function previewAll(deps: Parts, change: Change, options: Abortable): Promise<Preview> {
  const view = viewOf(changedMembers(deps.membership.view().members, change))
  const preview = { bytes: 0, byPeer: {} as Record<PeerId, number> }
  const [moved, short, unreached] = [new Set<string>(), new Set<string>(), new Set<PeerId>()]
  for (const prefix of [pinPrefix, groupPrefix])
    for await (const page of pagesOf(deps, options, prefix)) {
      for (const peer of page.unreached) unreached.add(peer)
      for (const [key, pin] of page.pins.filter(([, pin]) => isWanted(pin) && !pin.set)) {
        const target = targetIn(view, key, pin)
        // The groups of one pin or folder count as one pin.
        const counted = pin.group ? setOfKey(key) : key
        if (target.length < copiesOf(pin)) short.add(counted)
        for (const peer of target.filter((peer) => !pin.holders.includes(peer))) {
          moved.add(counted)
          preview.bytes += pin.sizeBytes
          preview.byPeer[peer] = (preview.byPeer[peer] ?? 0) + pin.sizeBytes
        }
      }
    }
  return { pins: moved.size, ...preview, short: short.size, unreached: [...unreached] }
}

/** The members after a change. One that is not in the ring changes nothing. */
function changedMembers(members: readonly RingMember[], change: Change): RingMember[] {
  if (change.kind !== 'zone') return members.filter(({ peer }) => peer !== change.peer)
  return members.map((member) => (member.peer === change.peer ? { ...member, zone: change.zone } : member))
}

function targetIn(view: View, key: string, pin: Pin): PeerId[] {
  const [except, copies] = [offloadersOf(pin), copiesOf(pin)]
  const ofGroup = pin.group && walkOfGroup(view, { key, group: pin.group, copies, except })
  if (ofGroup) return chooseHolders(ofGroup.walk, ofGroup.copies)
  const mayHold = ({ peer, capacity }: RingMember): boolean => !except.has(peer) && capacity >= pin.sizeBytes
  return chooseHolders(walkOfPin(view, key, pin, view.members.length).filter(mayHold), copies)
}

async function* pagesOf(
  { records }: Parts,
  { signal }: Abortable,
  prefix: string = pinPrefix,
): AsyncGenerator<{ pins: [key: string, pin: Pin][]; unreached: PeerId[] }> {
  for (let after: string | undefined = prefix; after !== undefined; ) {
    const page: Awaited<ReturnType<PinRecords['list']>> = await records.list(prefix, { after, signal })
    const pins = page.entries.flatMap((entry): [string, Pin][] => {
      const pin = pinOf(entry)
      return pin ? [[entry.key, pin]] : []
    })
    yield { pins, unreached: page.unreached }
    after = page.next
  }
}
