// What folders and streaming adds use of the groups, in one object.
// It adds no logic of its own beyond ending, restoring and forgetting the set of a folder.
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Gate, HolderWorker } from '../holder.ts'
import { type GroupPin, isTrash, isWanted, type Pin } from '../pin.ts'
import { removed, restored } from '../trash.ts'
import type { Groups } from './groups.ts'
import { coveredRow, LiveSet, type LiveSetDeps } from './live-set.ts'
import type { PinSets } from './pin-sets.ts'
import { changePlacement, type Placement, prefixOfSet, sortedPeers } from './record.ts'
import type { Sealing } from './sealing.ts'
import type { SetBuilder, SetOptions } from './set-builder.ts'
import type { Upgrades } from './upgrades.ts'

export interface PoolDeps extends LiveSetDeps {
  upgrades: Upgrades
  holder: HolderWorker
  pinSets: PinSets
  trashMs: number
}

/** How a machine takes part in holding a folder. */
export type Role = 'preferred' | 'excluded' | 'ordinary'

export class Pool {
  readonly groups: Groups
  readonly upgrades: Upgrades
  readonly #deps: PoolDeps

  constructor(deps: PoolDeps) {
    this.#deps = deps
    this.groups = deps.groups
    this.upgrades = deps.upgrades
  }

  /** The pool as the readers of one private folder use it. */
  sealed(sealing: Sealing): Pool {
    const { store } = sealing
    return new Pool({ ...this.#deps, sealing, store, readable: store.readable, groups: this.groups.sealed(sealing) })
  }

  open(set: string): LiveSet {
    return new LiveSet(this.#deps, set)
  }

  builder(options: SetOptions): SetBuilder {
    return this.#deps.pinSets.builder(options)
  }

  gate(set: string, gate: Gate): Disposable {
    return this.#deps.holder.gate(set, gate)
  }

  /** Moves the groups of a folder to the trash. */
  async remove(set: string, options: Abortable): Promise<void> {
    const { time, trashMs } = this.#deps
    await this.#change(set, (pin) => (isWanted(pin) ? removed(pin, time.nowMs(), trashMs) : pin), options)
  }

  async restore(set: string, options: Abortable): Promise<void> {
    await this.#change(set, (pin) => (isTrash(pin) ? restored(pin, this.#deps.time.nowMs()) : pin), options)
  }

  /** This machine has closed the folder, and is a member like any other for it. */
  async resign(set: string, options: Abortable): Promise<void> {
    await this.#change(
      set,
      (pin) => withPlacement(pin, roleChange(pin.group.placement, this.#deps.self, 'ordinary')),
      options,
    )
  }

  /** Drops the manifests of a folder, and what was kept with them. */
  async forget(set: string): Promise<void> {
    const { local, table } = this.#deps
    await table.write([{ delete: coveredRow(set) }])
    for (const key of local.keys(prefixOfSet(set))) await local.drop(key)
  }

  async #change(set: string, change: (pin: GroupPin) => Pin, options: Abortable): Promise<void> {
    const all = await this.groups.list(set, options)
    const keys = [...all].flatMap(([key, pin]) => (pin.wishes.length === 0 || change(pin) === pin ? [] : [key]))
    await this.groups.updateAll(keys, change, options)
  }
}

/** The same object if nothing changes. */
export function withPlacement(pin: GroupPin, changes: Partial<Placement>): GroupPin {
  const placement = changePlacement(pin.group.placement, changes)
  return placement === pin.group.placement ? pin : { ...pin, group: { ...pin.group, placement } }
}

/** Each machine sets only its own role, so that none needs to know all the others. */
export function roleChange(placement: Placement, peer: PeerId, role: Role): Pick<Placement, 'preferred' | 'excluded'> {
  const listed = (name: 'preferred' | 'excluded'): PeerId[] =>
    sortedPeers([...placement[name].filter((other) => other !== peer), ...(role === name ? [peer] : [])])
  return { preferred: listed('preferred'), excluded: listed('excluded') }
}
