// Questions that only all pins of the cluster together answer: which are called like this, and what a change of members would
// move. They are read page by page, and few of them are kept in memory.
import type { PinInfo } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import { groupPrefix } from './group-keys.ts'
import type { Parts } from './parts.ts'
import { copiesOf, isTrash, isWanted, offloadersOf, type Pin, pinOf, pinPrefix, placeOf } from './pin.ts'
import type { Change, PinRecords, Preview } from './ports.ts'
import { changedMembers, previewOf } from './preview.ts'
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

/** See `Pins.preview`. */
export async function previewAll(deps: Parts, change: Change, options: Abortable): Promise<Preview> {
  const previewed = []
  const unreached = new Set<PeerId>()
  for (const prefix of [pinPrefix, groupPrefix])
    for await (const page of pagesOf(deps, options, prefix)) {
      for (const peer of page.unreached) unreached.add(peer)
      for (const [key, pin] of page.pins) {
        if (!isWanted(pin) || pin.set) continue
        const { sizeBytes, holders } = pin
        const except = offloadersOf(pin)
        previewed.push({
          partition: placeOf(key, pin),
          sizeBytes,
          copies: copiesOf(pin),
          holders,
          except,
          key,
          group: pin.group,
          isBalanced: pin.isBalanced,
        })
      }
    }
  const members = changedMembers(deps.membership.view().members, change)
  return { ...previewOf(previewed, members), unreached: [...unreached] }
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
