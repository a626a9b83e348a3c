// Merges single fields of two concurrent values of a pin's record, for `mergePins` (pin.ts). Pure. Every member gets
// the same result.

import type { PeerId } from '../../core/peer.ts'
import { pinLimits } from './limits.ts'
import type { Series } from './ports.ts'

type Provers = readonly PeerId[] | undefined

interface Label {
  name: string | undefined
  by: PeerId
  atMs: number
}

export function commonProofs(a: Provers, b: Provers): Provers {
  if (!a || !b) return a ?? b
  return a.filter((peer) => b.includes(peer))
}

/** A label with a name wins over one without; otherwise the later label wins. */
export function mergeLabels(a: Label | undefined, b: Label | undefined): Label | undefined {
  if (!a || !b) return a ?? b

  const isNamedA = a.name !== undefined
  const isNamedB = b.name !== undefined
  if (isNamedA !== isNamedB) return isNamedA ? a : b
  if (a.atMs !== b.atMs) return a.atMs > b.atMs ? a : b

  // Break a tie in the same way on every member.
  const nameA = a.name ?? ''
  const nameB = b.name ?? ''
  if (nameA !== nameB) return nameA > nameB ? a : b
  return a.by >= b.by ? a : b
}

export function mergeSeries(a: Series | undefined, b: Series | undefined): Series | undefined {
  if (!a || !b) return a ?? b

  const name = [a.name, b.name].sort()[0]!
  const others = [...new Set([...a.others, ...b.others])].sort()
  return { name, others }
}

/** Sorted by ID. Of several items with one ID, the last one stays. */
export function uniqueById<T extends { id: string }>(items: readonly T[]): T[] {
  const byId = new Map(items.map((item) => [item.id, item]))
  return [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
}

/** The ended requests that a record has room for, newest first. */
export function newestOf<T extends { id: string; atMs: number }>(ended: T[]): T[] {
  const byAge = ended.toSorted((a, b) => b.atMs - a.atMs || (a.id < b.id ? -1 : 1))
  return byAge.slice(0, pinLimits.endedRequestsMax)
}
