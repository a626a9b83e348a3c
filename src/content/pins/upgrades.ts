// Tracks which features each member's version of potluck supports, as a *level*. An online member reports its level
// when asked. For an offline member, it is read from the record that the member wrote when it first ran that version. A
// member whose level is unknown counts as not upgraded, or *pending*. A member's *incarnation* changes when it
// restarts. A *form* is a version of the folder format.
//
// Known levels are cached in a local table. The synchronous queries ask nobody. The asynchronous ones first
// ask the members whose cached level is too low, since those may have been upgraded.

import { type Abortable, abortable } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import { type Member, surveyRestMs } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { PinsError, upgradeText } from './errors.ts'
import { groupTimes } from './groups/limits.ts'
import { levelOf, levelPrefix, MemberLevels, type MemberLevelsDeps } from './member-levels.ts'
import type { PinsDeps } from './ports.ts'

/** The level that each feature needs. A level includes all lower ones. */
const levels = { groups: 1, roles: 2, form3: 3, conversion: 4, form4: 5, series: 6, accessRules: 7 }
/** The level of this version of potluck. */
export const poolLevel = levels.accessRules

type UpgradesDeps = MemberLevelsDeps & Pick<PinsDeps, 'rights'>

export class Upgrades extends WakeableWorker {
  readonly name = 'releases of members'
  readonly #deps: UpgradesDeps
  readonly #known: MemberLevels
  #attempts = 0

  constructor(deps: UpgradesDeps) {
    super()
    this.#deps = deps
    this.#known = new MemberLevels(deps)
  }

  onMembersChanged(): void {
    if (this.pending().length === 0 && this.#possiblyUpgraded().length === 0) return
    this.#attempts = 0
    this.wake()
  }

  restMs(): number {
    return surveyRestMs(this.#deps.membership.members())
  }

  status(): string {
    const pending = this.pending()
    return pending.length === 0 ? 'all members support groups' : `not known to be upgraded: ${pending.join(', ')}`
  }

  /** True only if the member has answered without a level, and so does not support groups. */
  isOutdated(peer: PeerId): boolean {
    return this.#known.outdated.has(peer)
  }

  get outdatedCount(): number {
    return this.#known.outdated.size
  }

  /** Members that are not known to support groups. */
  pending(): PeerId[] {
    return this.#known.below(levels.groups).map(({ peer }) => peer)
  }

  /**
   * Like `pending`, but also trusts a member's description of itself: every version that states its presence supports
   * groups. A new member that is slow, or fails before it has answered, then holds up no request.
   */
  get mayLackGroups(): boolean {
    return this.#known.below(levels.groups).some(({ peer, knowsPresence }) => !knowsPresence || this.isOutdated(peer))
  }

  /**
   * True if all members support series of pins. An older one would mistake each such pin for the state of a folder, and
   * leave it out of its reports.
   */
  get haveSeries(): boolean {
    return this.#known.below(levels.series).length === 0
  }

  /** Like `pending`, after asking the members that have not answered since their last start. */
  async check({ signal }: Abortable = {}): Promise<PeerId[]> {
    const unknown = this.#known
      .below(levels.groups)
      .filter(({ peer, incarnation }) => this.#known.outdated.get(peer) !== incarnation)
    await Promise.all(unknown.map((member) => this.#known.askPatiently(member, signal)))
    return this.pending()
  }

  /** Throws UPGRADE_NEEDED unless all members support groups. */
  async require(feature: string, options: Abortable = {}): Promise<void> {
    const pending = await this.check(options)
    if (this.mayLackGroups) throw this.#refusal(feature, pending)
  }

  /** Like `require`, for roles and private folders. */
  requireRoles(feature: string, options: Abortable = {}): Promise<void> {
    return this.#requireLevel(levels.roles, feature, options)
  }

  /** Like `require`, for features that need form 3 of a folder's format. */
  requireForm3(feature: string, options: Abortable = {}): Promise<void> {
    return this.#requireLevel(levels.form3, feature, options)
  }

  /** Like `require`, for making a plain folder private. */
  requireConversion(feature: string, options: Abortable = {}): Promise<void> {
    return this.#requireLevel(levels.conversion, feature, options)
  }

  /**
   * Returns an UPGRADE_NEEDED error if a member cannot read form 4 of the folder format, which allows long names. Scans
   * call this often, so it asks only online members; the worker looks up the others.
   */
  async longNamesRefusal({ signal }: Abortable = {}): Promise<Error | undefined> {
    const present = this.#possiblyUpgraded().filter(({ peer }) => this.#deps.presence.seesPeer(peer))
    await Promise.all(present.map((member) => this.#known.askPatiently(member, signal)))

    const pending = this.#mayLackForm4()
    if (pending.length === 0) return undefined
    return new PinsError('UPGRADE_NEEDED', upgradeText(`a name of more than ${limits.nameBytesMax} bytes`, pending))
  }

  /** Online members that answer that they support groups, but not form 3. */
  async withoutForm3({ signal }: Abortable = {}): Promise<PeerId[]> {
    const { presence } = this.#deps
    const present = this.#known.below(levels.form3).filter(({ peer }) => presence.seesPeer(peer))
    await Promise.all(present.map((member) => this.#known.ask(member, signal)))
    return this.knownWithoutForm3().filter((peer) => presence.seesPeer(peer))
  }

  /** Like `withoutForm3`, but from the cached levels, and including offline members. */
  knownWithoutForm3(): PeerId[] {
    const isBetween = (level: number): boolean => level >= levels.groups && level < levels.form3
    const pending = this.#known.below(levels.form3).map(({ peer }) => peer)
    return pending.filter((peer) => isBetween(this.#known.cached(peer)))
  }

  /** True unless every member is known to run a version after 0.2.0. */
  get mayLackForm3(): boolean {
    return this.#known.below(levels.form3).length > 0
  }

  /** Members that have said since their last start that they support form 3, but not form 4. */
  knownWithoutForm4(): PeerId[] {
    const unsure = new Set([...this.#possiblyUpgraded(), ...this.#known.below(levels.form3)].map(({ peer }) => peer))
    return this.#mayLackForm4().filter((peer) => !unsure.has(peer))
  }

  /** Members that are known to run a version before 0.8.0, or did when they were last online. */
  knownWithoutAccessRules(): PeerId[] {
    const pending = this.#known.below(levels.accessRules).map(({ peer }) => peer)
    return pending.filter((peer) => this.#known.cached(peer) > 0 || this.isOutdated(peer))
  }

  /** Members not known to support form 4. Storage machines are left out, because they never read a folder's map. */
  #mayLackForm4(): PeerId[] {
    const { rights } = this.#deps
    const readsMaps = (peer: PeerId): boolean => rights?.roleOf(peer) !== 'storage'

    const pending = this.#known.below(levels.form4).map(({ peer }) => peer)
    return pending.filter((peer) => readsMaps(peer) && this.#known.cachedByOtherInstance(peer) < levels.form4)
  }

  /** Members below this version's level that have not answered since their last start. */
  #possiblyUpgraded(): Member[] {
    return this.#known
      .below(poolLevel)
      .filter(({ peer, incarnation }) => this.#known.answered.get(peer) !== incarnation)
  }

  async #requireLevel(level: number, feature: string, { signal }: Abortable): Promise<void> {
    await Promise.all(this.#known.below(level).map((member) => this.#known.askPatiently(member, signal)))

    const pending = this.#known
      .below(level)
      .map(({ peer }) => peer)
      .filter((peer) => this.#known.cachedByOtherInstance(peer) < level)
    if (pending.length > 0) throw this.#refusal(feature, pending)
  }

  /** An online member that has never reported its version may only be busy, as after a join. */
  #refusal(feature: string, pending: readonly PeerId[]): PinsError {
    const { presence } = this.#deps
    const isUnheard = (peer: PeerId): boolean =>
      presence.seesPeer(peer) && !this.#known.answered.has(peer) && this.#known.cached(peer) === 0
    if (!pending.every(isUnheard)) return new PinsError('UPGRADE_NEEDED', upgradeText(feature, pending))

    const why = `${feature} needs to know each member's version of potluck, and ${pending.join(', ')} did not answer`
    return new PinsError('UPGRADE_NEEDED', `${why}; try again`)
  }

  /** Updates the cached levels of the other members, and then publishes this member's own. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { records, membership, table } = this.#deps
    const unsure = [...this.#known.below(levels.groups), ...this.#possiblyUpgraded()]
    const due = new Map(unsure.map((member) => [member.peer, member]))

    // In a large cluster (`restMs` is 0 in a small one), an online member that does not answer just after a change of
    // members is probably still connecting. Wait for it, since reading its record then takes many requests.
    const isFirstAttempt = this.#attempts === 0
    const awaitsOnline = isFirstAttempt && this.restMs() > 0
    await Promise.all(due.values().map((member) => this.#known.ask(member, signal, { awaitsOnline })))

    // Publish this member's own level once, for the times when it is offline.
    const key = levelPrefix + membership.self
    const mustPublish = levelOf(table.get(key)) < poolLevel && membership.member(membership.self) !== undefined
    // Wait while no member could store the record. A storage machine sees no such member for unencrypted records.
    const canBeStored = membership.view().members.some(({ capacity }) => capacity > 0)
    if (mustPublish && canBeStored) {
      const { siblings, context } = acceptPartial(await abortable(records.get(key, { signal }), signal))
      const level = Uint8Array.of(poolLevel)
      const isRecorded = siblings.some(({ value }) => levelOf(value) >= poolLevel)
      if (!isRecorded) await records.put(key, level, { context, signal })
      await table.write([{ put: key, value: level }])
    }

    return this.#nextStep({ isPublishingPostponed: mustPublish && !canBeStored })
  }

  /** Retries with back-off while something is left to do, and otherwise waits for the longest interval. */
  #nextStep({ isPublishingPostponed }: { isPublishingPostponed: boolean }): StepResult {
    const waits = { firstMs: groupTimes.upgradesFirstMs, mostMs: groupTimes.upgradesMostMs }
    const isWaiting = this.pending().length > 0 || isPublishingPostponed
    if (!isWaiting) return { next: 'later', delayMs: waits.mostMs }

    this.#attempts++
    return { next: 'later', delayMs: backOffMs(this.#attempts, waits) }
  }
}
