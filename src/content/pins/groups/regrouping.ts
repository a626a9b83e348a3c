// Builds a new set of groups for an existing pin (see pin-sets.ts): for a large pin that has no groups yet, or for one
// whose set is broken. `holdings.notePlacement` copies a pin's set to this machine's own copy of its record.

import { CID } from 'multiformats/cid'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { hasAllBlocks } from '../../../core/walk.ts'
import { copiesOf, isWanted, offloadersOf, type Pin, pinOf } from '../pin.ts'
import { holdersOf } from '../verdict.ts'
import { isStuck } from './manifest-rewrites.ts'
import type { PinSetsDeps, SetOperations } from './set-operations.ts'
import { hasRequests, mergeInto } from './set-records.ts'

export class Regrouping {
  readonly #deps: PinSetsDeps
  readonly #sets: SetOperations

  constructor(deps: PinSetsDeps, sets: SetOperations) {
    this.#deps = deps
    this.#sets = sets
  }

  /** Large ungrouped pins that this peer may convert: it is their first online holder, or added them. */
  convertible(): string[] {
    const { holdings, groups, presence, self } = this.#deps
    const isLargeUngrouped = (pin: Pin | undefined): boolean => {
      if (!pin) return false
      if (pin.group || pin.set || pin.series) return false
      return isWanted(pin) && pin.sizeBytes > groups.bytesMax
    }
    const isFirstOnlineHolder = ({ holders }: Pin): boolean => {
      const firstOnline = holders.find((peer) => presence.seesPeer(peer))
      return firstOnline === undefined || firstOnline === self
    }

    const held = [...holdings.all()].filter(
      ({ pin, isHeld }) => isHeld && isLargeUngrouped(pin) && isFirstOnlineHolder(pin),
    )
    const ownKeys = holdings.ownKeys().filter((key) => isLargeUngrouped(holdings.ownPin(key)))
    return [...new Set([...held.map(({ key }) => key), ...ownKeys])]
  }

  /** Divides a large ungrouped pin into groups, unless that has to wait or another machine should do it. */
  async convert(key: string, signal: AbortSignal): Promise<void> {
    const { records, groups, holdings } = this.#deps
    const pin = pinOf(acceptPartial(await records.get(key, { signal })))
    if (!pin) return

    // The pin has been converted already, and this machine only has to note its set.
    if (pin.set) {
      await holdings.notePlacement(key, pin)
      return
    }

    const needsGroups = isWanted(pin) && this.#sets.isGrouped(pin)
    if (!needsGroups) return

    // Wait until the record lists its proven holders, because only their copies count during the conversion.
    if (pin.holders.length > 0 && !pin.proven) return this.#sets.sweepSoon()

    // Wait for an offline holder. It could not prove the groups, so another member would fetch them in its place.
    if (pin.holders.some((peer) => groups.isAwaited(peer))) return

    // If this machine only added the pin, leave the conversion to a holder that is online.
    const isHolder = holdings.get(key)?.isHeld
    if (!isHolder && pin.proven?.some((peer) => !groups.isAway(peer))) return

    await this.#buildNewSet(key, pin, pin.holders, signal)
  }

  /**
   * Builds a new set from this machine's own copy of a pin, if a group has lost its record, its pin requests or its
   * manifest. The manifest is lost when all holders of the group are.
   */
  async rebuild(key: string, signal: AbortSignal): Promise<void> {
    const { records, holdings, groups, membership } = this.#deps
    const own = holdings.ownPin(key)
    if (!own?.set) return

    const states = await this.#sets.states(own.set, { signal })
    const isHealthy = states.every((state) => !isStuck(state) && hasRequests(state))
    if (isHealthy) return

    const pin = pinOf(acceptPartial(await records.get(key, { signal })))
    if (pin) await holdings.notePlacement(key, pin)

    // A group without a record or pin request counts as lost only if all members are online. Otherwise its record may
    // just be out of reach.
    const isAnyAway = membership.members().some(({ peer }) => groups.isAway(peer))
    let isBroken = !isAnyAway && !states.every(hasRequests)

    // A group is stuck if its holders fail to fetch it. It needs a new set only if its manifest is lost, because the
    // holders can get any other block from this machine.
    for (const state of states.filter(isStuck)) {
      if (isBroken) break
      isBroken = await groups.isManifestLost(state.pin!, { signal })
    }
    if (!isBroken) return

    const isSetInUse = pin?.set?.id === own.set.id && isWanted(pin)
    if (isSetInUse) await this.#buildNewSet(key, pin, states.flatMap(holdersOf), signal)
  }

  async #buildNewSet(key: string, pin: Pin, holders: readonly PeerId[], signal: AbortSignal): Promise<void> {
    const { groups, holdings, self } = this.#deps

    // Check for all blocks first. Building publishes groups as it goes, so a failed attempt would leave records behind.
    if (!(await hasAllBlocks(this.#deps, CID.parse(pin.cid), { signal }))) return

    const buildOptions = {
      sizeBytes: pin.sizeBytes,
      holders,
      copies: copiesOf(pin),
      offload: offloadersOf(pin).has(self),
      offloaders: offloadersOf(pin),
      signal,
    }
    const builder = await this.#sets.build(CID.parse(pin.cid), buildOptions)

    // Of two sets, a merge keeps the one with the higher stamp. So the new set replaces the old, but not a later one.
    const stamp = pin.set ? pin.set.stamp + 1 : 0
    const set = { ...builder.set, stamp }
    const withNewSet = (stored: Pin | undefined) => stored && mergeInto(stored, { set })

    const updated = await groups.update(key, withNewSet, { signal })
    if (!updated) return

    await holdings.notePlacement(key, updated)
    await this.#sets.align(updated, set, { signal })
  }
}
