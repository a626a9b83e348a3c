// Rotation of the cluster secret. One member creates a secret, signs it with its list of recipients, adopts it and
// offers it to the others. Every member passes it on, so a member that was offline can get it from any other. A secret
// is sent only to its recipients, over an encrypted connection that authenticates their PeerId.
//
// Of two concurrent rotations, the one with the higher "rank" wins everywhere (`outranks`). If the loser excluded a
// peer that the winner did not, the loser's author rotates again. With roles, which the "ledger" records, only admins
// rotate, and rotation-rights.ts decides which peers get the secret and which get only the network key.

import * as memberAdvice from '../../../advice/members.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { eachOf } from '../../../base/parallel.ts'
import type { Random } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import { Turns } from '../../../base/turns.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { openCalls } from '../../../core/calls/calls.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Calls, Membership, Network, Signer } from '../../../core/ports.ts'
import { type DoubtfulHub, isTooOld } from '../../../core/release.ts'
import { equalRights, may, requireRight } from '../../../core/rights.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { NetError } from '../errors.ts'
import { awaitedIn, isChangeover } from './changeover.ts'
import { rotationLimits } from './limits.ts'
import { isInForce, stillAwaiting } from './previous-secret.ts'
import { openRotation, rotationOf, signRotation } from './rotation-message.ts'
import { encodeOffer, offers, ownRank, protocol, refused } from './rotation-offers.ts'
import { isStorageForm, nextRotation, type RotationLedger, recipientsOf, signedFormFor } from './rotation-recipients.ts'
import { leftUndone, needsReplacing, type RotateRequest, refusalOf } from './rotation-rights.ts'
import { outranks, type Rank, type Rotation, rankOf, rotated, type Secrets } from './secrets.ts'

const noLedger: RotationLedger = { ...equalRights, admitted: () => [], syncWith: async () => {} }

export interface RotationDeps {
  ledger?: RotationLedger
  network: Network
  membership: Membership
  signer: Signer
  clock: Clock
  random: Random
  log: Log
  /** The hubs that this peer knows, apart from members. */
  hubs?: () => readonly PeerId[]
  /** The members that it knows to be hubs too. */
  memberHubs?: () => readonly PeerId[]
  /** The secrets in force; undefined in the open network. */
  secrets: () => Secrets | undefined
  /**
   * Stores the secrets durably, then activates them. With `only`, connections to all other peers are closed. If it
   * throws, the old secrets must still be active.
   */
  adopt: (secrets: Secrets, options: { only: readonly PeerId[] | undefined }) => Promise<void>
}

export interface Rotated {
  generation: number
  /** Members that have the new secret. */
  reached: PeerId[]
  /**
   * Members that did not answer or refused the secret. Unless a peer was excluded, they can catch up until the old
   * secret expires, and after a changeover at any time.
   */
  missed: PeerId[]
  /** This rotation has turned roles on. */
  changedOver?: true
  /** After a changeover: the hubs on which the return of the missed members may fail. */
  doubtfulHubs?: DoubtfulHub[]
}

/** Starts answering other members' offers. The returned worker offers the secret to members that come back online. */
export async function openRotations(deps: RotationDeps): Promise<Rotations> {
  const rotations = new Rotations(deps)
  await rotations.open()
  return rotations
}

export class Rotations extends WakeableWorker implements AsyncDisposable {
  readonly name = 'passing on the cluster secret'
  readonly #deps: RotationDeps
  readonly #ledger: RotationLedger
  #calls: Calls | undefined
  #stopListening = () => {}
  /** Members and hubs that are known to have the current secret. */
  readonly #upToDate = new Set<PeerId>()
  /** Set if our rotation lost to a concurrent one that lacks its exclusions or its invalidation of role invites. */
  #rotationToRepeat: RotateRequest | undefined
  /**
   * For each former admin, the generation of its rotation that we refused. Our next rotation must have a higher
   * generation, or machines that adopted the refused one would ignore ours.
   */
  readonly #refusedGenerations = new Map<PeerId, number>()
  /** Since when the secret has not matched the roles. */
  #mismatchSinceMs: number | undefined
  /** The release that each hub last reported. */
  readonly #hubReleases = new Map<PeerId, string>()
  readonly #turns = new Turns()
  #isClosed = false

  constructor(deps: RotationDeps) {
    super()
    this.#deps = deps
    this.#ledger = deps.ledger ?? noLedger
  }

  async open(): Promise<void> {
    const answer = (request: Uint8Array, from: PeerId) => this.#answer(request, from)
    this.#calls = await openCalls(this.#deps, { protocol, answer })

    const stopPeers = this.#deps.network.onPeer(({ peer, connected }) => {
      if (!connected) return

      // Offer the secret again to a peer that reconnects: it may have been restored from a backup with an older one.
      const wasUpToDate = this.#upToDate.delete(peer)
      if (wasUpToDate || this.#ledger.hasRoles) this.wake()
    })
    const stopLedger = this.#ledger.onChange(() => this.wake())

    this.#stopListening = () => {
      stopPeers()
      stopLedger()
    }
  }

  /**
   * Creates a secret and gives it to all members except the excluded peers, which may have left already. Throws
   * NOT_A_MEMBER on a hub or in the open network, ROTATION_REFUSED if this peer excludes itself, and ROLE_REFUSED.
   */
  async rotate(request: RotateRequest, options: Abortable = {}): Promise<Rotated> {
    const { rotation, changedOver } = await this.#inTurn(() => this.#createRotation(request))

    const others = recipientsOf(this.#ledger, rotation).filter((peer) => peer !== this.#deps.network.self)
    const reached = await this.#offerAll(others, options)
    this.wake()

    const missed = others.filter((peer) => !reached.includes(peer))
    const rotated = { generation: rotation.generation, reached, missed, ...(changedOver && { changedOver }) }
    const doubtfulHubs = changedOver && missed.length > 0 ? this.doubtfulHubs() : []
    return doubtfulHubs.length > 0 ? { ...rotated, doubtfulHubs } : rotated
  }

  /** The hubs that are not known to keep the replaced key for the awaited members. An old one drops it after a week. */
  doubtfulHubs(): DoubtfulHub[] {
    const { hubs, memberHubs, network } = this.#deps
    const all = [...(hubs?.() ?? []), ...(memberHubs?.() ?? [])].filter((peer) => peer !== network.self)

    return all.flatMap((peerId): DoubtfulHub[] => {
      const release = network.releaseOf?.(peerId) ?? this.#hubReleases.get(peerId)
      if (release === undefined) return [{ peerId }]

      this.#hubReleases.set(peerId, release)
      return isTooOld(release) ? [{ peerId, release }] : []
    })
  }

  /** The members and hubs that this peer has not seen with a newer secret since the changeover. */
  awaited(): PeerId[] {
    const ownSecrets = this.#currentSecrets()
    const stored = ownSecrets ? awaitedIn(ownSecrets) : []
    if (stored.length === 0) return stored

    const hubs = this.#deps.hubs?.() ?? []
    const belongs = (peer: PeerId): boolean => this.#ledger.roleOf(peer) !== undefined || hubs.includes(peer)
    return stored.filter((peer) => belongs(peer) && !this.#upToDate.has(peer))
  }

  /** Notes that a member or hub has the current secret. */
  confirm(peer: PeerId): void {
    const isNews = this.awaited().includes(peer)
    this.#upToDate.add(peer)
    if (isNews) this.wake()
  }

  status(): string {
    const lackingCount = this.#membersLackingSecret().length
    if (lackingCount === 0) return 'the current secret does not need to be passed on'
    return `${counted(lackingCount, 'member has', 'members have')} not confirmed the new secret yet`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { membership, network } = this.#deps

    const request = this.#takeDueRequest()
    if (request && may(this.#ledger, network.self, 'replaceSecret')) await this.rotate(request, { signal })

    const lacking = this.#membersLackingSecret()
    const proven = lacking.filter((peer) => membership.proven(peer))
    // In a large cluster most members are not connected to each other, and would stay awaited for good.
    const online = this.awaited().filter((peer) => membership.member(peer)?.liveness === 'alive')
    await this.#offerAll([...new Set([...proven, ...online])], { signal })
    await this.#inTurn(() => this.#storeAwaited())

    // Check again soon if a member is connected but has not proven its membership yet.
    const isArriving = ({ peer }: { peer: PeerId }): boolean => lacking.includes(peer) && !proven.includes(peer)
    if (this.#ledger.hasRoles && network.connected().some(isArriving))
      return { next: 'later', delayMs: rotationLimits.arrivalMs }

    const isBusy = lacking.length > 0 || this.#mismatchSinceMs !== undefined
    return { next: 'later', delayMs: isBusy ? rotationLimits.offerMs : times.rotationOverlapMs }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopListening()
    await this.#calls?.[Symbol.asyncDispose]()

    // Wait for a running change and refuse new ones: the caller may install another cluster's secret next.
    this.#isClosed = true
    await this.#turns.run(async () => {})
  }

  /** Ends the old secret for the peers that have changed over or no longer belong to the cluster. */
  async #storeAwaited(): Promise<void> {
    const ownSecrets = this.#currentSecrets()
    const awaited = new Set(this.awaited())
    if (!ownSecrets || awaited.size === awaitedIn(ownSecrets).length) return

    const previous = stillAwaiting(ownSecrets.previous, (peer) => awaited.has(peer))
    await this.#deps.adopt({ ...ownSecrets, previous }, { only: undefined })
  }

  /** The rotation that this peer has to make without being asked, if any. */
  #takeDueRequest(): RotateRequest | undefined {
    const repeated = this.#rotationToRepeat
    this.#rotationToRepeat = undefined
    if (repeated) return repeated

    const isRepairDue = this.#advanceRepairTimer()
    return isRepairDue ? { exclude: [], keepsRoleInvites: true } : undefined
  }

  /**
   * Starts or clears the timer of a secret that does not match the roles. Returns true once this admin must replace it.
   * An isolated admin may just have missed the needed rotation, so the timer restarts until it reaches another member.
   */
  #advanceRepairTimer(): boolean {
    const { membership, clock } = this.#deps
    const isMismatch = this.#isMismatch()
    const nowMs = clock.monotonicMs()
    const others = this.#ledger.admitted().filter((peer) => peer !== membership.self)
    const isCutOff = others.length > 0 && !others.some((peer) => membership.proven(peer))

    if (!isMismatch) {
      this.#mismatchSinceMs = undefined
      return false
    }

    if (isCutOff || this.#mismatchSinceMs === undefined) this.#mismatchSinceMs = nowMs
    return nowMs - this.#mismatchSinceMs >= rotationLimits.repairDelayMs
  }

  /** Whether this peer may replace the secret, and either the roles or a refused rotation call for that. */
  #isMismatch(): boolean {
    const ownSecrets = this.#currentSecrets()
    if (ownSecrets?.current.kind !== 'member') return false
    if (!may(this.#ledger, this.#deps.membership.self, 'replaceSecret')) return false

    if (needsReplacing(this.#ledger, rotationOf(ownSecrets), this.#membersLackingSecret().length > 0)) return true
    return this.#refusedGenerations.values().some((generation) => generation >= ownSecrets.generation)
  }

  async #createRotation(request: RotateRequest): Promise<{ rotation: Rotation; changedOver: boolean }> {
    const { membership, signer } = this.#deps
    const ownSecrets = this.#currentSecrets()

    requireRight(this.#ledger, membership.self, 'replaceSecret')
    if (ownSecrets?.current.kind !== 'member')
      throw new NetError('NOT_A_MEMBER', 'only a member of a private cluster can replace its secret')
    if (request.exclude.includes(membership.self))
      throw refused(advise`a peer cannot exclude itself; ${memberAdvice.leave}`)

    const generation = Math.max(ownSecrets.generation, ...this.#refusedGenerations.values()) + 1
    const rotation = nextRotation(this.#deps, this.#ledger, { ownSecrets, request, generation })
    await this.#adopt(ownSecrets, rotation, signRotation(signer, rotation), request.informs)
    return { rotation, changedOver: isChangeover(ownSecrets, rotation) }
  }

  async #adopt(ownSecrets: Secrets, rotation: Rotation, signed: Uint8Array, informs?: PeerId): Promise<void> {
    const { clock, network, hubs } = this.#deps
    const recipients = recipientsOf(this.#ledger, rotation)
    const excludes = rotation.excluded.length > 0

    // After an exclusion no hub is trusted, since the excluded machine could have posed as one.
    const knownHubs = excludes ? [] : (hubs?.() ?? [])
    const others = [...recipients, ...knownHubs].filter((peer) => peer !== network.self)
    const next = rotated(ownSecrets, rotation, signed, Math.round(clock.nowMs()), {
      recipients: informs ? [...recipients, informs] : recipients,
      awaited: isChangeover(ownSecrets, rotation) ? others : [],
    })
    await this.#deps.adopt(next, { only: excludes ? recipients : undefined })

    this.#upToDate.clear()
    this.#mismatchSinceMs = undefined

    const replacedRotation = rotationOf(ownSecrets)
    if (replacedRotation?.by === this.#deps.network.self)
      this.#rotationToRepeat = leftUndone(replacedRotation, rotation) ?? this.#rotationToRepeat

    this.#deps.log.info(`the cluster has a new secret (generation ${rotation.generation}), made by ${rotation.by}`)
    this.wake()
  }

  async #answer(request: Uint8Array, from: PeerId): Promise<Uint8Array> {
    if (!this.#deps.membership.proven(from))
      throw new NetError('NOT_A_MEMBER', 'only members receive the cluster secret', { retryable: true })

    const { have: theirRank, take } = offers.decode(request)
    if (take) {
      await this.#adoptIfNewer(take)
      return encodeOffer({})
    }

    if (!theirRank) throw refused('received an invalid update of the cluster secret')
    return this.#answerRank(theirRank, from)
  }

  /** Asks for the peer's rotation if it outranks ours, or gives it ours if that outranks the peer's. */
  #answerRank(theirRank: Rank, from: PeerId): Uint8Array {
    const ownSecrets = this.#currentSecrets()
    if (!ownSecrets) return encodeOffer({})

    const ourRank = ownRank(ownSecrets)
    if (outranks(theirRank, ourRank)) return encodeOffer({ want: true })

    if (outranks(ourRank, theirRank)) {
      const signed = this.#rotationFor(from)
      return signed ? encodeOffer({ take: signed }) : encodeOffer({})
    }

    this.confirm(from)
    return encodeOffer({})
  }

  /** Adopts a rotation if it is newer, valid, and meant for this peer. Throws ROTATION_REFUSED. */
  #adoptIfNewer(signed: Uint8Array): Promise<void> {
    return this.#inTurn(async () => {
      const { membership, signer, network } = this.#deps

      const rotation = openRotation(signer, signed)
      const ownSecrets = this.#currentSecrets()
      if (!ownSecrets || ownSecrets.current.kind === 'hub')
        throw refused('this peer is not a member, so it does not accept cluster secrets')
      if (!outranks(rankOf(rotation), ownRank(ownSecrets))) return

      if (rotation.generation > ownSecrets.generation + rotationLimits.generationsAheadMax)
        throw refused("the new cluster secret was refused: it is too many generations ahead of this peer's")
      if (!this.#ledger.hasRoles && !membership.member(rotation.by))
        throw refused(`${rotation.by}, who made this secret, is not a known member`)

      this.#noteFormerAdmin(rotation, ownSecrets)
      const refusal = refusalOf(this.#ledger, rotation, network.self)
      if (refusal) throw refused(refusal)

      await this.#adopt(ownSecrets, rotation, signed)
    })
  }

  /**
   * If a former admin made this rotation, records its generation so that our next rotation outranks it. This happens
   * only once per author, who could otherwise force endless rotations, and only within `generationsSkippedMax`.
   */
  #noteFormerAdmin({ by, generation }: Rotation, ownSecrets: Secrets): void {
    const wasEverAdmin = (): boolean => this.#ledger.wasAdmin(by, 0)
    const isFormer = this.#ledger.roleOf(by) !== 'admin' && wasEverAdmin()
    const isTooFarAhead = generation > ownSecrets.generation + rotationLimits.generationsSkippedMax
    if (!isFormer || this.#refusedGenerations.has(by) || isTooFarAhead) return

    this.#refusedGenerations.set(by, generation)
    this.wake()
  }

  /** Returns the peers that have the current secret afterwards. */
  async #offerAll(peers: readonly PeerId[], options: Abortable): Promise<PeerId[]> {
    const reached: PeerId[] = []
    await eachOf(peers, rotationLimits.callsMax, async (peer) => {
      if (options.signal?.aborted) return

      const isReached = await this.#offer(peer, options)
      if (isReached) reached.push(peer)
    })
    return reached
  }

  async #offer(peer: PeerId, options: Abortable): Promise<boolean> {
    const calls = this.#calls
    if (!calls || !this.#rotationFor(peer)) return false

    try {
      // Sync the ledger first. The peer needs the roles to check the rotation's author, and to know to whom it may pass
      // the secret on.
      if (this.#ledger.hasRoles) await this.#ledger.syncWith(peer, options)

      // Read these again, since the secret or the roles may have changed during the sync.
      const ownSecrets = this.#currentSecrets()
      const signed = this.#rotationFor(peer)
      if (!ownSecrets || !signed) return false

      const answer = await calls.call(peer, encodeOffer({ have: ownRank(ownSecrets) }), options)
      const { want, take } = offers.decode(answer)
      if (take) await this.#adoptIfNewer(take)
      else if (want) await calls.call(peer, encodeOffer({ take: signed }), options)

      this.#upToDate.add(peer)
      return true
    } catch (error) {
      this.#deps.log.debug(`could not offer the new secret to ${peer}: ${sentenceOf(error)}`)
      return false
    }
  }

  /** Members that should have the current secret and may still lack it. */
  #membersLackingSecret(): PeerId[] {
    const ownSecrets = this.#currentSecrets()
    const nowMs = this.#deps.clock.nowMs()
    if (!ownSecrets?.rotation) return []

    // Once the earlier secrets have expired, a member that still has one can no longer connect to catch up.
    const isPreviousValid = ownSecrets.previous.some((secret) => isInForce(secret, nowMs))
    if (!isPreviousValid) return []

    const rotation = rotationOf(ownSecrets)
    if (!rotation) return []

    // A storage machine has only the storage form of the rotation, which is of no use to other roles.
    const canGive = (peer: PeerId): boolean => !isStorageForm(rotation) || this.#ledger.roleOf(peer) === 'storage'
    const others = recipientsOf(this.#ledger, rotation).filter((peer) => peer !== this.#deps.network.self)
    return others.filter((peer) => !this.#upToDate.has(peer) && canGive(peer))
  }

  /** The current rotation, signed, in the form that the peer may have. Undefined if this peer has none to give it. */
  #rotationFor(peer: PeerId): Uint8Array | undefined {
    const signed = this.#currentSecrets()?.rotation
    return signed && signedFormFor(this.#ledger, signed, peer)
  }

  #currentSecrets(): Secrets | undefined {
    return this.#deps.secrets()
  }

  // Serializes changes, since each depends on the result of the last. The limit on calls bounds the queue.
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(() => {
      if (this.#isClosed) throw refused('this peer is stopping')
      return work()
    })
  }
}
