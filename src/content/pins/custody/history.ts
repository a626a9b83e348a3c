// The interface to custody, in which holders keep content for a while after it is unpinned (custody.ts). Admins publish
// retention periods and *releases*, which are records that let holders end custody, and ask the holders what they have
// kept. In a cluster without roles, only releases of locks are written, and nothing is asked.
//
// A folder's blocks are replicated in *groups*, each listed by a *manifest*. `set` is the ID of the folder's groups.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { eachOf } from '../../../base/parallel.ts'
import { acceptPartial, requireConclusive } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import { may } from '../../../core/rights.ts'
import type { GroupsContext } from '../groups/group-access.ts'
import { groupLimits } from '../groups/limits.ts'
import { lockReleasePrefix, lockReleases } from '../locks/formats.ts'
import { lastSerial } from '../locks/notices.ts'
import type { Answer, Request } from '../messages.ts'
import { type GroupPin, isOfPin, type Pin, pinKey } from '../pin.ts'
import { isReleasableMode } from '../retention.ts'
import { type Answered, mostTrustedFirst, type Snapshots, snapshotsIn } from './custody-answers.ts'
import {
  claimedPeriodKey,
  durations,
  endedKey,
  isReleasable,
  lowestRank,
  type Release,
  releasePrefix,
  releases,
  statedPeriodKey,
  wholeMs,
} from './formats.ts'
import { custodyTimes } from './limits.ts'
import { rankOf, valuesOf } from './rules.ts'

/** What to do with a record's release: write this one, remove the existing one, or leave it as it is. */
type ReleaseChange = Release | 'withdraw' | 'keep'

export class CustodyHistory {
  readonly #deps: GroupsContext

  constructor(deps: GroupsContext) {
    this.#deps = deps
  }

  /** True on an admin of a cluster that has roles. */
  get mayRelease(): boolean {
    const { rights, self } = this.#deps
    return rights.hasRoles && may(rights, self, 'releaseCustody')
  }

  /**
   * Publishes the retention period that a user chose for a folder. An admin *states* it, which is binding. Any other
   * machine can only *claim* it (see `claimPeriod`).
   */
  async statePeriod(set: string, keepMs: number, options: Abortable): Promise<void> {
    if (!this.mayRelease) return await this.claimPeriod(set, keepMs, options)
    await this.#write(statedPeriodKey(set), durations.encode({ ms: wholeMs(keepMs) }), options)
  }

  /** Tells the holders a period that applies if no admin has stated one. It can only lengthen their custody. */
  async claimPeriod(set: string, keepMs: number, options: Abortable): Promise<void> {
    const { records, rights } = this.#deps
    if (!rights.hasRoles || keepMs <= custodyTimes.folderMs) return

    const record = acceptPartial(await records.get(claimedPeriodKey(set), options))
    if (valuesOf(record, durations).some(({ ms }) => ms >= keepMs)) return

    await records.put(record.key, durations.encode({ ms: wholeMs(keepMs) }), { ...options, context: record.context })
  }

  /**
   * Call after a purge. For each group in `current`, releases its earlier manifests. Also releases the set's groups
   * that have no pin requests left.
   */
  async releaseEarlier(set: string, current: ReadonlyMap<string, GroupPin>, options: Abortable): Promise<void> {
    if (!this.mayRelease) return

    const listed = requireConclusive(await this.#deps.groups.list(set, options))
    const all = new Map([...listed, ...current])

    await this.#changeReleases(all.keys(), options, (key) => {
      const pin = all.get(key)!
      const hasEnded = pin.pinRequests.length === 0
      if (hasEnded) return this.#releaseOfRequests(pin, 0)

      return current.has(key) ? this.#releaseOfEarlierManifests(pin) : 'keep'
    })
  }

  /**
   * Ends the governance-mode locks and legal holds of these groups. Holders accept that only from an admin.
   * Set `isReplaced` if only some of the locks end. A later notice then tells the holders which remain.
   */
  async releaseLocks(
    groups: ReadonlyMap<string, GroupPin>,
    { isReplaced, ...options }: Abortable & { isReplaced: boolean },
  ): Promise<void> {
    await eachOf(groups, groupLimits.writesAtOnce, async ([key, { group }]) => {
      const value = lockReleases.encode({ serial: lastSerial(group.locks), isReplaced })
      if (group.locks?.some(isReleasableMode)) await this.#write(lockReleasePrefix + key, value, options)
    })
  }

  /** Like `releaseLocks`, for all groups of a folder that no longer has any locks. */
  async releaseAllLocks(set: string, options: Abortable): Promise<void> {
    const groups = requireConclusive(await this.#deps.groups.list(set, options))
    await this.releaseLocks(groups, { ...options, isReplaced: false })
  }

  /** Marks a folder as removed, and releases its groups with effect from the end of the trash period. */
  async releaseFolderCustody(set: string, options: Abortable): Promise<void> {
    if (!this.mayRelease) return

    const { groups, trashMs, clock } = this.#deps
    await this.#write(endedKey(set), durations.encode({ ms: wholeMs(clock.nowMs()) }), options)

    const all = requireConclusive(await groups.list(set, options))
    await this.#changeReleases(all.keys(), options, (key) => this.#releaseOfRequests(all.get(key)!, trashMs))
  }

  /** Withdraws the releases of a folder that was restored from the trash. */
  async withdrawFolderRelease(set: string, options: Abortable): Promise<void> {
    if (!this.mayRelease) return

    const groups = requireConclusive(await this.#deps.groups.list(set, options))
    await this.#changeReleases(groups.keys(), options, () => 'withdraw')
    await this.#write(endedKey(set), undefined, options)
  }

  /** True if an admin has removed the folder. Undefined if too few members answered to tell. */
  async isFolderReleased(set: string, options: Abortable): Promise<boolean | undefined> {
    const record = acceptPartial(await this.#deps.records.get(endedKey(set), options))
    const writtenByAdmins = valuesOf(record, durations, this.#deps.rights)
    if (writtenByAdmins.length > 0) return true

    return record.stale ? undefined : false
  }

  /** Releases a pin and its groups after a delay. */
  async releasePin(cid: CID, pin: Pin, delayMs: number, options: Abortable): Promise<void> {
    if (!this.mayRelease) return

    const keys = await this.#keysOfPin(cid, pin, options)
    await this.#changeReleases(keys, options, () => ({ ...this.#releaseOfRequests(pin, delayMs), pin: pinKey(cid) }))
  }

  /**
   * Releases a pin that somebody else has ended. False if no machine that answers has it in custody, or its record is
   * gone.
   */
  async releaseEndedPin(cid: CID, pin: Pin | undefined, options: Abortable): Promise<boolean> {
    if (!pin || !(await this.custodians(cid, options))) return false
    await this.releasePin(cid, pin, 0, options)
    return true
  }

  /** Withdraws the releases of a pin that was restored from the trash. */
  async retainPin(cid: CID, pin: Pin, options: Abortable): Promise<void> {
    if (!this.mayRelease) return

    const keys = await this.#keysOfPin(cid, pin, options)
    await this.#changeReleases(keys, options, () => 'withdraw')
  }

  /** Asks the holders which state a folder had at `atMs`. Empty unless `mayRelease` is true. */
  async snapshots(set: string, atMs: number, options: Abortable): Promise<Snapshots> {
    const answers = await this.#askAll({ kind: 'snapshots', set, atMs: wholeMs(atMs) }, 'snapshots', options)
    return snapshotsIn(answers)
  }

  /** The machines that have part of a pin in custody, with the copies and label that the most trusted one reports. */
  async custodians(
    cid: CID,
    options: Abortable,
  ): Promise<{ peers: PeerId[]; copies: number; label: string | undefined } | undefined> {
    const answers = await this.#askAll({ kind: 'custody', key: pinKey(cid) }, 'custody', options)

    const keeping = answers.filter(({ answer }) => answer.isKept)
    const mostTrusted = keeping[0]?.answer
    if (!mostTrusted) return undefined

    return { peers: keeping.map(({ peer }) => peer), copies: mostTrusted.copies, label: mostTrusted.label }
  }

  /** Asks this machine and all online members, and returns the answers that arrive, the most trusted role first. */
  async #askAll<K extends Answer['kind']>(request: Request, kind: K, { signal }: Abortable): Promise<Answered<K>[]> {
    if (!this.mayRelease) return []

    const { self, rights, groups, peers } = this.#deps
    const ask = async (peer: PeerId) => {
      const role = rights.roleOf(peer)
      const answer = await peers
        .ask(peer, request, kind, { signal, timeoutMs: custodyTimes.askMs })
        .catch(logged(this.#deps.log, 'ask a member about copies in custody', signal))
      return role && answer ? [{ peer, role, answer }] : []
    }

    const asked = [self, ...groups.here()]
    const answers = (await Promise.all(asked.map(ask))).flat()
    signal?.throwIfAborted()
    return mostTrustedFirst(answers)
  }

  async #keysOfPin(cid: CID, { set }: Pin, options: Abortable): Promise<string[]> {
    if (!set) return [pinKey(cid)]

    const groups = requireConclusive(await this.#deps.groups.list(set.id, options))
    return [pinKey(cid), ...groups.keys().filter(isOfPin)]
  }

  /** A release of everything that was held for a pin's requests, present and ended, with effect after `delayMs`. */
  #releaseOfRequests({ pinRequests, ended }: Pin, delayMs: number): Release {
    const atMs = wholeMs(this.#deps.clock.nowMs())
    const ids = [...pinRequests, ...ended].map(({ id }) => id)
    const notBeforeMs = delayMs > 0 ? atMs + delayMs : 0
    return { atMs, notBeforeMs, rank: lowestRank, root: undefined, pinRequests: ids, pin: undefined }
  }

  /** A release, with immediate effect, of a group's manifests that are older (of a lower `rank`) than its present one. */
  #releaseOfEarlierManifests(pin: GroupPin): Release {
    const atMs = wholeMs(this.#deps.clock.nowMs())
    return { atMs, notBeforeMs: 0, rank: rankOf(pin), root: pin.cid, pinRequests: undefined, pin: undefined }
  }

  /** Changes the release of each key as `changeOf` says. */
  async #changeReleases(
    keys: Iterable<string>,
    options: Abortable,
    changeOf: (key: string) => ReleaseChange,
  ): Promise<void> {
    await eachOf([...keys].filter(isReleasable), groupLimits.writesAtOnce, async (key) => {
      const change = changeOf(key)
      if (change === 'keep') return

      const value = change === 'withdraw' ? undefined : releases.encode(change)
      await this.#write(releasePrefix + key, value, options)
    })
  }

  /** Writes a record, or removes it if `value` is undefined. */
  async #write(key: string, value: Uint8Array | undefined, { signal }: Abortable): Promise<void> {
    const { records } = this.#deps
    const read = await records.get(key, { signal })
    // A removal needs a conclusive read: a release that the read has missed would stay in force.
    const { context, siblings } = value ? acceptPartial(read) : requireConclusive(read)

    if (value) await records.put(key, value, { context, signal })
    else if (siblings.some((sibling) => sibling.value)) await records.remove(key, { context, signal })
  }
}
