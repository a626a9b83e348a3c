// Feeds the index of pins, from the cluster's records or from the local roots, and keeps it only while it is in use.
import { Breaks } from '../../../base/breaks.ts'
import { cidsOf, endOf, isTrash, isWanted, type Pin, pinKey, pinOf, pinPrefix } from '../../../content/pins/pin.ts'
import type { Pin as Root } from '../../../content/store/gc-root-rows.ts'
import { acceptPartial, Inconclusive, pagesBelow } from '../../../core/inconclusive.ts'
import { localLabelOf } from '../../ground/pins/local-labels.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import type { Components } from '../../node/assemble.ts'
import type { OverviewDeps } from './overview-deps.ts'
import { type IndexedPin, type PinFeed, PinIndex } from './pin-index.ts'

const unusedMs = 10 * 60_000

export class PinIndexKeeper {
  readonly #deps: OverviewDeps
  #kept: { index: PinIndex; isOfCluster: boolean; stopFollowing: () => void } | undefined
  #cancelTimer: (() => void) | undefined

  constructor(deps: OverviewDeps) {
    this.#deps = deps
  }

  get(): PinIndex {
    const { pinning, follow, clock } = this.#deps
    const { components } = pinning()
    const isOfCluster = clusterPins(pinning()) !== undefined
    if (this.#kept?.isOfCluster !== isOfCluster) this.#drop()

    this.#kept ??= {
      index: new PinIndex(isOfCluster ? recordFeed(this.#deps, components!) : rootFeed(this.#deps), clock),
      isOfCluster,
      // A join or a leave replaces the records.
      stopFollowing: follow(() => () => this.#drop()),
    }

    this.#cancelTimer?.()
    this.#cancelTimer = clock.timer(unusedMs, () => this.#drop())
    return this.#kept.index
  }

  #drop(): void {
    const kept = this.#kept
    this.#kept = undefined
    this.#cancelTimer?.()

    kept?.index[Symbol.dispose]()
    kept?.stopFollowing()
  }
}

function recordFeed({ operations, clock }: OverviewDeps, { records }: Components): PinFeed {
  return {
    list: (onPin) =>
      operations.run({}, async (signal) => {
        const breaks = new Breaks(clock)
        let isComplete = true

        for await (const page of pagesBelow(records, pinPrefix, { signal })) {
          if (page instanceof Inconclusive) isComplete = false
          for (const record of acceptPartial(page).entries) onPin(record.key, indexed(pinOf(record)))
          await breaks.due({ signal })
        }
        return isComplete
      }),

    watch(onPin, onGap) {
      const stopWatching = records.watch(pinPrefix, (record) => onPin(record.key, indexed(pinOf(record))))
      const stopListening = records.onGap(onGap)
      return () => {
        stopWatching()
        stopListening()
      }
    },
  }
}

function indexed(pin: Pin | undefined): IndexedPin | undefined {
  if (!pin || !(isWanted(pin) || isTrash(pin))) return undefined

  const entry = { cid: cidsOf(pin).cid, label: pin.label?.name, atMs: pin.label?.atMs ?? 0 }
  return isTrash(pin) ? { ...entry, trash: { sizeBytes: pin.sizeBytes, endMs: endOf(pin) } } : entry
}

function rootFeed({ store: { pins }, online, operations, clock }: OverviewDeps): PinFeed {
  const indexedRoot = (pin: Root | undefined): IndexedPin | undefined => {
    if (!pin) return undefined

    const label = pins.labelOf(pin.cid) ?? localLabelOf(pins, online()?.components, pin.cid).label
    return { cid: pin.cid.toString(), label, atMs: pin.addedMs }
  }

  return {
    list: (onPin) =>
      operations.run({}, async (signal) => {
        const breaks = new Breaks(clock)
        for (const pin of pins.list()) {
          await breaks.due({ signal })
          onPin(pinKey(pin.cid), indexedRoot(pin))
        }
        return true
      }),

    watch: (onPin) =>
      pins.edited.add((name) => {
        if (typeof name !== 'string') onPin(pinKey(name), indexedRoot(pins.get(name)))
      }),
  }
}
