// Pins that are only roots in the local store. They have one copy and no trash. local-pins.ts changes the roots,
// local-expiry.ts ends them, and local-repair.ts fetches what they have lost.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { endOf, isWanted } from '../../../content/pins/pin.ts'
import type { BriefPin } from '../../../content/pins/types.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { timeOf } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import { nameLookup } from '../../node/named-content.ts'
import { type DamagedPin, repairAdvice } from './damaged-pins.ts'
import { awaitedName } from './local-expiry.ts'
import { localLabelOf } from './local-labels.ts'
import {
  lastKnownPinOf,
  otherLocalVersion,
  pinLocally,
  removeLocalRoot,
  rootsIn,
  unpinOneVersion,
} from './local-pins.ts'
import { noClusterCopies, notPinned, notRemoved, stillPinned, unpinnedInfo } from './pin-info.ts'
import { overruledNote, withNote } from './pin-notes.ts'
import { expiryOf, labelsOf, type PinRequestOptions } from './pin-request.ts'
import type { PinningDeps } from './pinning-deps.ts'
import type { Pinset, Requests, StoredDag, UnpinRequest } from './pinset-types.ts'

const keptByRequests = 'is kept by a request of the Pinning Service API, and stays until that request is deleted'

export class LocalPinset implements Pinset {
  readonly needsSize = false
  readonly #pinning: PinningDeps

  constructor(pinning: PinningDeps) {
    this.#pinning = pinning
  }

  async pin(cid: CID, request: PinRequestOptions, { writer, signal, tag, isRequest }: StoredDag): Promise<PinInfo> {
    const expiry = expiryOf(request)
    const { defaultLabel, label = defaultLabel } = labelsOf(request)
    if (label !== undefined) await this.#pinning.beforeNaming?.(label, `${cid}`, { signal })

    await this.#pinning.store.quota.admit(cid, { writer, signal }, () =>
      pinLocally(this.#pinning, cid, {
        writer,
        tag,
        request: isRequest ? tag : undefined,
        expiry,
        ...labelsOf(request),
      }),
    )

    const info = this.#infoOf(cid, undefined)
    const members = this.#pinning.components?.members
    if (members?.standing === 'forgotten') return withNote(info, `only this machine keeps it: ${members.status()}`)
    if (!expiry || info.expires === timeOf(expiry.atMs)) return info

    const overruled: PinInfo = { ...info, overruled: ['expiry'] }
    return withNote(overruled, overruledNote(request, overruled))
  }

  async unpin(cid: CID, { isReplaced }: UnpinRequest = {}): Promise<PinInfo> {
    const { pins } = this.#pinning.store
    if (pins.get(cid)?.isForRequests) throw new NodeError('NOT_PINNED', `${cid} ${keptByRequests}`)

    const info = { ...unpinnedInfo(cid.toString()), final: true }

    const otherVersion = otherLocalVersion(this.#pinning, cid)
    if (otherVersion) {
      await unpinOneVersion(this.#pinning, { cid, kept: otherVersion })
      return { ...info, ...stillPinned(otherVersion.toString()) }
    }

    const wasPinned = await removeLocalRoot(this.#pinning, cid, { isReplaced })
    if (!wasPinned) throw notPinned(cid)

    return pins.get(cid)?.isForRequests ? withNote(info, `the content ${keptByRequests}`) : info
  }

  async unpinExpected(cid: CID, expected: readonly string[]): Promise<boolean> {
    const { ids } = await this.requestsOf(cid)
    const isSamePin = ids.some((id) => expected.includes(id))
    if (isSamePin) await this.unpin(cid, { isReplaced: true })

    return isSamePin
  }

  async restore(cid: CID): Promise<never> {
    if (!this.#pinning.components) throw notRemoved(cid)

    throw new NodeError('NOT_REMOVED', `${cid} cannot be restored: only a member of a cluster has a trash`)
  }

  async status(cid: CID, options: Abortable): Promise<PinInfo> {
    if (!this.#isPinned(cid)) throw notPinned(cid)

    return await this.describe(cid, options)
  }

  /** The time at which a pin was added stands in for its request: pinning it again changes that too. */
  async requestsOf(cid: CID): Promise<Requests> {
    const { store, components } = this.#pinning
    const pin = store.pins.get(cid)
    const ids = pin && !pin.isForNames && !pin.isForRequests ? [pin.addedMs.toString()] : []
    const { label } = localLabelOf(store.pins, components, cid)
    return { ids, isKeptByName: pin?.isForNames === true, copies: 0, label }
  }

  async *list({ removed, signal }: Abortable & { removed?: boolean | undefined }): AsyncGenerator<PinInfo> {
    if (removed) return yield* this.#trash({ signal })

    // One check of all pins walks the DAGs that they share only once.
    await this.#pinning.damagedPins.all({ signal })
    for await (const cid of this.#roots({ signal })) yield await this.describe(cid, { signal })
  }

  async *listBriefly(options: Abortable): AsyncGenerator<BriefPin> {
    for await (const cid of this.#roots(options)) yield this.describeBriefly(cid)
  }

  statuses(cids: readonly CID[], options: Abortable): Promise<PinInfo[]> {
    const pinned = cids.filter((cid) => this.#isPinned(cid))
    return Promise.all(pinned.map((cid) => this.describe(cid, options)))
  }

  async setLabel(cid: CID, label: string, options: Abortable): Promise<void> {
    if (this.#pinning.store.pins.get(cid)) await this.#pinning.beforeNaming?.(label, `${cid}`, options)
    if (!(await this.#pinning.store.pins.setLabel(cid, label))) throw notPinned(cid)
  }

  async findDamaged(options: Abortable): Promise<DamagedPin[]> {
    // Check even without a known loss: a release before 0.7.0 may have forgotten it.
    await this.#pinning.damagedPins.suspect()
    return await this.#pinning.damagedPins.all(options)
  }

  /** The status of a root that exists. */
  async describe(cid: CID, options: Abortable): Promise<PinInfo> {
    const { damagedPins, components } = this.#pinning
    const info = this.#infoOf(cid, await damagedPins.missingFrom(cid, options))

    const expiry = rootsIn(this.#pinning).expiryOf?.(cid)
    if (!expiry || !components) return info

    const namesAt = acceptPartial(await nameLookup(components)([cid], options))
    const waitsFor = awaitedName(expiry, namesAt(cid))
    return waitsFor === undefined ? info : { ...info, waitsFor }
  }

  describeBriefly(cid: CID): BriefPin {
    const { store, components } = this.#pinning
    const { label } = localLabelOf(store.pins, components, cid)
    return { cid, alsoAs: otherLocalVersion(this.#pinning, cid), label }
  }

  async *#roots({ signal }: Abortable): AsyncGenerator<CID> {
    const { store, clock } = this.#pinning
    const breaks = new Breaks(clock)

    for (const { cid } of store.pins.list()) {
      await breaks.due({ signal })

      // The pin may have ended since it was listed.
      if (this.#isPinned(cid)) yield cid
    }
  }

  #isPinned(cid: CID): boolean {
    const { clock, components } = this.#pinning
    if (!rootsIn(this.#pinning).has(cid)) return false
    if (components) return true

    // Only a running peer releases the root of a pin that has ended.
    const pin = lastKnownPinOf(this.#pinning, cid)
    if (pin && !isWanted(pin)) return false

    const endMs = pin ? endOf(pin) : rootsIn(this.#pinning).expiryOf?.(cid)?.atMs
    return endMs === undefined || endMs > clock.nowMs()
  }

  async *#trash({ signal }: Abortable): AsyncGenerator<PinInfo> {
    const { store, clock, components } = this.#pinning
    if (components) return

    const breaks = new Breaks(clock)
    for (const { cid } of store.pins.list()) {
      await breaks.due({ signal })
      const pin = lastKnownPinOf(this.#pinning, cid)
      const endMs = pin && !isWanted(pin) ? endOf(pin) : undefined
      if (endMs === undefined || endMs <= clock.nowMs()) continue

      yield { ...unpinnedInfo(cid.toString()), ...(pin?.label && { label: pin.label.name }), expires: timeOf(endMs) }
    }
  }

  #labelOf(cid: CID): Pick<PinInfo, 'label' | 'since'> {
    const local = localLabelOf(this.#pinning.store.pins, this.#pinning.components, cid)
    const recorded = local.label === undefined ? lastKnownPinOf(this.#pinning, cid)?.label : undefined

    return recorded?.name === undefined ? local : { label: recorded.name, since: timeOf(recorded.atMs) }
  }

  /** `missing` is a block that the pin lacks. */
  #infoOf(cid: CID, missing: CID | undefined): PinInfo {
    const { store, components } = this.#pinning
    const otherVersion = otherLocalVersion(this.#pinning, cid)
    const expiry = rootsIn(this.#pinning).expiryOf?.(cid)

    return {
      ...noClusterCopies,
      cid: cid.toString(),
      ...(otherVersion && { alsoAs: otherVersion.toString() }),
      ...this.#labelOf(cid),
      ...(store.pins.get(cid)?.isForNames && { forNames: true }),
      ...(expiry && { expires: timeOf(expiry.atMs) }),
      copies: 1,
      held: missing ? 0 : 1,
      holders: !missing && components ? [components.members.self] : [],
      state: missing ? 'incomplete' : 'held',
      ...(missing && { why: `block ${missing} is missing; ${repairAdvice(cid)}` }),
    }
  }
}
