// Owns the online part of a peer (its network, members and folders) and its settings.
//
// Joining, leaving, replacing the secret and changing a setting run one at a time, through `#inTurn`. A join or a leave
// closes the online part, changes the home directory, and opens the online part again. If a join fails to open it, the
// change is rolled back. If the peer still cannot go online, it keeps retrying in the background.

import * as commands from '../../advice/commands.ts'
import type { Joined, JoinPreview, Left, Rotated, Visible } from '../../api/cluster.ts'
import { type Abortable, linkedController, withDeadline } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { handledElsewhere, logged } from '../../base/failures.ts'
import { Listeners } from '../../base/listeners.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { disclosureOf } from '../../core/rendezvous.ts'
import { times } from '../../core/times.ts'
import { storedClaims } from '../../network/members/member-list.ts'
import { parseAddress } from '../../network/p2p/addresses.ts'
import { peerIdOf } from '../../network/p2p/identity.ts'
import { inviteLine } from '../../network/p2p/secrets/secrets.ts'
import { publicBootstrap } from '../home/bootstrap.ts'
import { changeHome, finishChange, inverseChange, journalChange } from '../home/change.ts'
import {
  type Config,
  type ConfigKey,
  configKeys,
  configure,
  mergeConfig,
  parseSetting,
  readSettings,
} from '../home/config.ts'
import { withDiskDefaults } from '../home/config-disks.ts'
import { NodeError } from '../home/errors.ts'
import { clusterTables } from '../home/tables.ts'
import { ownZoneWarning, zoneWarning } from '../home/zone-warnings.ts'
import { requireMayLeave } from './access/role-checks.ts'
import { visibleAfterJoin } from './arriving.ts'
import { connectToAny } from './first-contact.ts'
import { withFormerRights } from './former-rights.ts'
import { HubList, isAddressOf } from './hub-list.ts'
import { originOf, planJoin, planLeave, readInvite, rejoinRow, rejoinTable } from './join.ts'
import { type LeaveOptions, leaveCluster } from './leave-cluster.ts'
import { nodeTimes } from './limits.ts'
import { rotateSecret } from './member-removal.ts'
import { requireMember } from './membership.ts'
import type { Online, OnlineDeps } from './online.ts'
import { requireMayBeOpen, withFormerMembers } from './open-network.ts'
import { unpinnedData } from './unpinned.ts'

/** A shorter suffix of a peer ID could match by chance. */
const idSuffixMin = 6

/** The settings whose values are network addresses. */
const addressSettings = /^(public\.)?(listen|announce|bootstrap)$/

/** Whether the cluster accepts this peer's identity. `unanswered`: no member has answered in time. */
type StandingReply = 'welcome' | 'forgotten' | 'unanswered'

export class OnlineLifecycle implements AsyncDisposable {
  /** Reports the settings in force after the user has changed one. */
  readonly changes: Listeners<Config>
  readonly #deps: OnlineDeps
  readonly #stop = new AbortController()
  readonly #appliers = new Map<ConfigKey, (config: Config) => unknown>()
  /** The callbacks given to `follow`, each with the function that detaches it from the current online part. */
  readonly #followers = new Map<(online: Online) => () => void, (() => void) | undefined>()
  #config: Config
  #online: Online | undefined
  /** Aborted when the online part closes. */
  #session = new AbortController()
  /** Settles when the last queued operation has ended. `#inTurn` queues the next one behind it. */
  #lastTurn: Promise<unknown> = Promise.resolve()
  /** Set while going online keeps failing: the function to retry. */
  #reopen: (() => Promise<void>) | undefined
  /** Why the last attempt to go online failed. */
  #reopenFailure: string | undefined
  /** The value of `capacity` if the user has not set it. */
  #defaultCapacity: number

  constructor(deps: OnlineDeps, config: Config) {
    this.changes = new Listeners(deps.log, 'settings')
    this.#deps = deps
    this.#config = config
    this.#defaultCapacity = this.#capacityOfDisks()

    this.onSetting('log.level', (changed) => deps.setLogLevel?.(changed['log.level']))
    // Listen for changes to the disks, because the removal of a disk can finish later, in the background.
    deps.store.disks.changes.add(() => {
      this.followDisks().catch(logged(deps.log, 'apply a change of disks'))
    })
  }

  /** The settings in force. */
  get config(): Config {
    return this.#config
  }

  /** Calls `apply` when this setting is changed. If it throws, the setting keeps its value. */
  onSetting(key: ConfigKey, apply: (config: Config) => unknown): void {
    this.#appliers.set(key, apply)
  }

  /**
   * Calls `attach` with the online part, now and whenever it is opened again, until the returned function is called.
   */
  follow(attach: (online: Online) => () => void): () => void {
    this.#followers.set(attach, this.#online && attach(this.#online))

    return () => {
      this.#followers.get(attach)?.()
      this.#followers.delete(attach)
    }
  }

  get online(): Online | undefined {
    return this.#online
  }

  /** What joining another cluster would show to its members. */
  get visible(): Visible {
    return visibleAfterJoin(this.#deps.store)
  }

  /** `visible`, plus what third parties would learn if the invite turns the rendezvous on. Throws INVITE_INVALID. */
  async preview(line: string | undefined): Promise<JoinPreview> {
    if (!line) return this.visible

    const { invite, rendezvous: nodes } = await readInvite(this.#deps.home, line, this.#chosenRendezvous)
    const storage = 'role' in invite && invite.role === 'storage'
    const origin = await originOf(this.#deps, invite, this.#online)

    return { ...this.visible, origin, ...(storage && { storage }), ...(nodes && { disclosure: disclosureOf(nodes) }) }
  }

  /**
   * The `rendezvous` setting, if the user has chosen it. 'off' may be just the default, so it counts only from a flag.
   */
  get #chosenRendezvous(): string | undefined {
    const { rendezvous } = this.#config
    const isChosen = rendezvous !== 'off' || this.#deps.flags?.rendezvous !== undefined

    return isChosen ? rendezvous : undefined
  }

  /** Throws NO_PEER when this peer is offline. */
  need(): Online {
    if (this.#online) return this.#online

    if (this.#reopenFailure === undefined)
      throw new NodeError('NO_PEER', `no peer is running: start one with '${commands.start()}'`)
    throw new NodeError('NO_PEER', `this peer is offline, and keeps trying to go online: ${this.#reopenFailure}`, {
      retryable: true,
    })
  }

  async open(config = this.#config): Promise<void> {
    this.#online = await this.#deps.environment.openOnline(this.#deps, config)
    this.#config = config
    this.#session = new AbortController()
    this.#reopen = undefined
    this.#reopenFailure = undefined

    for (const attach of this.#followers.keys()) this.#followers.set(attach, attach(this.#online))
    this.#deps.observer?.wake()
  }

  /** Throws INVITE_INVALID, INVITE_REFUSED, IN_CLUSTER, JOIN_UNREACHED, or any error from reopening the peer. */
  join(line: string, { signal }: Abortable): Promise<Joined> {
    return this.#inTurn({ signal }, async () => {
      const joined = await this.#joinOnce(line, { signal })
      const reply = joined.connected ? await this.#askStanding(joined.bootstrap, { signal }) : 'unanswered'
      if (reply !== 'forgotten') return await this.#withArrivalDetails(joined, { signal })

      // This peer has just learned that it was excluded or forgotten, so it joins again with a new identity.
      const rejoined = await this.#joinOnce(line, { signal })
      return await this.#withArrivalDetails({ ...joined, ...rejoined }, { signal })
    })
  }

  /**
   * Completes a join that was made while no peer was running: asks whether this machine was forgotten, and if so joins
   * again with a new identity. Keeps trying in the background while no member answers.
   */
  async finishJoin(attempt = 1): Promise<void> {
    const { store, log } = this.#deps
    const table = store.table(rejoinTable)
    const { signal } = this.#stop
    // This row exists only while a join is unfinished. Deleting it ends the attempts.
    if (!table.get(rejoinRow)) return

    try {
      const online = this.need()
      const { bootstrap } = this.#config
      const reply = await this.#askStanding([...bootstrap, ...addressesOfOtherMembers(online)], { signal })

      await this.#inTurn({}, async () => {
        // Without an answer, or if the online part was reopened meanwhile, leave the decision to the next attempt.
        if (reply === 'unanswered' || online !== this.#online) return
        if (reply === 'welcome') return await table.write([{ delete: rejoinRow }])

        // This machine was forgotten: join again, with an invite made from its own secret. A join saves the invite's
        // addresses in config.json, so those from environment variables are left out.
        const { bootstrap: saved = [] } = await readSettings(this.#deps.home)
        const addresses = this.#isFromEnvironment('bootstrap') ? saved : bootstrap
        const invite = { hub: false, addresses: addresses.slice(-limits.inviteAddressesMax) }
        await this.#joinOnce(inviteLine(online.host.secrets()!, invite), { signal })
      })
    } catch (error) {
      if (!signal.aborted) log.warn(`the join is not finished: ${sentenceOf(error)}`)
    }

    this.#finishJoinLater(attempt)
  }

  /** Schedules the next attempt, which does nothing if the join is finished by then. */
  #finishJoinLater(attempt: number): void {
    const delayMs = backOffMs(attempt, { firstMs: times.welcomeMs, mostMs: times.idleDiscoveryMs })

    sleep(this.#deps.clock, delayMs, this.#stop.signal)
      .then(() => this.finishJoin(attempt + 1))
      // `finishJoin` logs its own failures, so only the shutdown ends up here.
      .catch(handledElsewhere)
  }

  /** Adds the other members and the renamed folders to the result. If no member answers, folders are renamed later. */
  async #withArrivalDetails(result: Joined, { signal }: Abortable): Promise<Joined> {
    const { folders, components } = this.#online ?? {}
    const warning = components && ownZoneWarning(components.members)
    const joined = { ...result, ...(warning && { warning }) }
    if (!joined.visible || !folders || !components) return joined

    const { names } = folders.plain
    const isListed = await names.relist({ signal }).catch(() => {
      signal?.throwIfAborted()
      return undefined
    })

    const others = components.members.view().members.filter(({ peer }) => peer !== components.members.self)
    const renamed = Array.from(names.renamed, ([from, to]) => ({ from, to }))
    return { ...joined, members: others.map(({ peer }) => peer), ...(isListed && { renamed }) }
  }

  async #joinOnce(line: string, { signal }: Abortable): Promise<Joined> {
    const plan = await planJoin(this.#deps, line, this.#online, { signal, chosen: this.#chosenRendezvous })
    const { bootstrap, change, isSame, zone, rendezvous, keptRole } = plan
    // Within its own cluster a machine may keep its role. In another one, its content becomes visible to the members.
    const details: Pick<Joined, 'keptRole' | 'visible'> = {}
    if (!isSame) details.visible = this.visible
    else if (keptRole) details.keptRole = keptRole

    // The settings that this machine takes over from the invite.
    const adopted = { ...(zone !== undefined && { zone }), ...(rendezvous !== undefined && { rendezvous }) }

    const isMeantToBeOnline = this.#online !== undefined || this.#reopen !== undefined
    if (!isMeantToBeOnline) {
      await changeHome(this.#deps, change)
      return { bootstrap, connected: false, ...adopted, ...details }
    }

    const previousConfig = this.#config
    await this.#close()
    const rollback = await inverseChange(this.#deps, change)

    try {
      await changeHome(this.#deps, change)
      const config = withDefaults({
        ...previousConfig,
        ...adopted,
        ...this.#deps.fromEnvironment,
        network: 'private',
        bootstrap,
      })
      await this.open(config)
    } catch (error) {
      await this.#reopenOrRetry(async () => {
        await changeHome(this.#deps, rollback)
        await this.open(previousConfig)
      })
      throw error
    }

    await connectToAny({ host: this.need().host, clock: this.#deps.clock }, bootstrap, { signal })
    return { bootstrap, connected: true, ...adopted, ...details }
  }

  /** Asks the members at these addresses whether the cluster has forgotten this peer. */
  async #askStanding(bootstrap: readonly string[], { signal }: Abortable): Promise<StandingReply> {
    const { members } = this.need().components
    const { clock } = this.#deps
    const inviters = peersIn(bootstrap)

    // Exchange member lists now, because the user's next command may run on the inviter and refer to this machine.
    const introduce = (peer: PeerId): Promise<boolean> => {
      const compare = (signal: AbortSignal) => members.compareWith(peer, { signal })
      return withDeadline(clock, times.welcomeMs, 'joining', compare, { signal }).then(
        () => true,
        () => false,
      )
    }

    const untilMs = clock.monotonicMs() + times.welcomeMs
    while (clock.monotonicMs() < untilMs && members.standing === 'member') {
      const inviter = inviters.find((peer) => members.proven(peer))
      if (inviter && (await introduce(inviter))) return members.isForgotten(members.self) ? 'forgotten' : 'welcome'

      await sleep(clock, times.proofPollMs, signal)
    }

    return members.standing === 'forgotten' ? 'forgotten' : 'unanswered'
  }

  /**
   * Hands everything off, leaves the cluster, and goes online again alone. Other operations of this class can run
   * during the handoff. Throws NO_MEMBER, NO_HEIR, ROLE_REFUSED.
   */
  async leave({ signal, ...steps }: LeaveOptions): Promise<Left> {
    const online = this.need()
    const components = requireMember(online.components)
    const peerId = components.members.self
    await requireMayLeave(
      { members: components.members, ledger: components.ledger, folders: online.folders },
      { signal },
    )

    // Count the pins that will lack copies. This is only for the result, so a failure does not prevent leaving.
    const shortPinCount = await components.pins.preview({ kind: 'leave', peer: peerId }, { signal }).then(
      ({ short }) => short,
      () => 0,
    )
    // Measure this before the handoff, which releases the roots that show what is pinned.
    const unpinned = await unpinnedData(this.#deps.store, components.pins, { signal })

    const session = this.#session.signal
    const handoff = this.#handoffSignal(signal)
    try {
      await leaveCluster(components, this.#deps.clock, { ...steps, signal: handoff.signal })
    } finally {
      handoff.detach()
    }

    const left = { peerId, ...(shortPinCount > 0 && { short: shortPinCount }), ...(unpinned && { unpinned }) }
    return await this.#inTurn({}, () => this.#reopenAlone(components, session, left))
  }

  /** A signal that aborts when the caller's does, or when the online part closes. Call `detach` after the handoff. */
  #handoffSignal(callerSignal: AbortSignal | undefined): { signal: AbortSignal; detach: () => void } {
    const { controller, detach: detachFromCaller } = linkedController(callerSignal)
    const session = this.#session.signal
    const onClose = () => controller.abort(this.#session.signal.reason)
    session.addEventListener('abort', onClose, { once: true })

    const detach = (): void => {
      detachFromCaller()
      session.removeEventListener('abort', onClose)
    }
    return { signal: controller.signal, detach }
  }

  /** The last step of a leave: takes the home directory out of its cluster, goes online again, and returns `left`. */
  async #reopenAlone(components: Online['components'], session: AbortSignal, left: Left): Promise<Left> {
    session.throwIfAborted()
    await components.members.saved()
    const planned = withFormerMembers(this.#deps.store, await planLeave(this.#deps.home))
    const change = await withFormerRights(this.#deps, planned)

    await this.#close()
    const previousConfig = this.#config

    // Once the change is on disk it is never rolled back, because the other members have taken over.
    // If it cannot be written, go online again with the previous settings, and only then report the error.
    const journalError = await journalChange(this.#deps.home, change).catch((error: Error) => error)
    await this.#reopenOrRetry(async () => {
      await finishChange(this.#deps)
      const config = journalError ? previousConfig : withDefaults({ ...previousConfig, bootstrap: [] })
      await this.open(config)
    })
    if (journalError) throw journalError

    this.#online?.collectSoon()
    return left
  }

  rotate(exclude: readonly string[], { signal }: Abortable): Promise<Rotated> {
    const { clock } = this.#deps
    return this.#inTurn({ signal }, () => rotateSecret(this.need(), exclude, { clock, signal }))
  }

  /** Shows all settings or one of them, or changes one if `value` is given. */
  configure(key?: string, value?: string): Promise<Partial<Config>> {
    if (value === undefined) return this.#show(key)

    return this.#inTurn({}, () => this.#set(key as ConfigKey, value))
  }

  async #set(key: ConfigKey, value: string): Promise<Partial<Config>> {
    const parsed = parseSetting(key, value)

    // Validate addresses now: an invalid one would make the next start fail.
    if (addressSettings.test(key)) requireAddresses(key, parsed as string[])
    if (key === 'zone' && !this.#online) await this.#warnOfStoredZones(parsed as string)
    if (key === 'network' && parsed === 'open') {
      await this.#online?.components.members.saved()
      await requireMayBeOpen(this.#deps)
    }

    if (key === 'bootstrap') return await this.#setBootstrap(parsed as string[], this.#deps.fromEnvironment?.bootstrap)

    // Apply the value before saving it, so that a rejected value is not saved.
    if (configKeys[key].atOnce && !this.#isFromEnvironment(key)) {
      const config = mergeConfig({ [key]: parsed }, this.#config)
      await this.#appliers.get(key)?.(config)
      await this.#online?.change(config)

      this.#config = config
      this.changes.emit(config)
      this.#deps.observer?.wake()
    }

    return await configure(this.#deps.home, key, value)
  }

  #isFromEnvironment(key: ConfigKey): boolean {
    return this.#deps.fromEnvironment?.[key] !== undefined
  }

  async #warnOfStoredZones(zone: string): Promise<void> {
    const { home, store, log } = this.#deps
    const claims = storedClaims(store.table(clusterTables.members))
    if (claims.length < 2) return

    const identity = await home.readSecret('identity.key')
    const self = identity && peerIdOf(identity)
    const others = claims.filter(({ peer }) => peer !== self)
    const warning = zoneWarning(zone, others)
    if (warning) log.warn(warning)
  }

  /** Stops dialing a non-member hub, given by its address, peer ID or ID suffix. Undefined if there is no such hub. */
  forgetHub(given: string): Promise<{ peerId: PeerId; hub: true }> | undefined {
    const { knownHubs, components } = this.need()
    const isMeant = ({ peer }: { peer: PeerId }): boolean => peer.endsWith(given) || given.endsWith(`/p2p/${peer}`)
    const hub = knownHubs.wanted().find((hub) => given.length >= idSuffixMin && isMeant(hub))
    if (!hub || components.members.member(hub.peer)) return undefined

    const isOther = (address: string): boolean =>
      !isAddressOf(address, hub) && !address.includes(`/${hub.peer}/p2p-circuit`)

    return this.#inTurn({}, async () => {
      const { bootstrap = [] } = await this.#show('bootstrap')
      await this.#setBootstrap(bootstrap.filter(isOther), this.#config.bootstrap.filter(isOther))
      return { peerId: hub.peer, hub: true }
    })
  }

  get #hubs(): HubList {
    return new HubList(this.#deps.store.table(clusterTables.members), this.#config.network)
  }

  /**
   * Changes the addresses that `config bootstrap` shows. These are the saved setting, followed by the hubs that this
   * peer has remembered by itself. A remembered hub stays remembered if `bootstrap` lists it, and is removed otherwise.
   * It is never copied into the setting.
   *
   * `dialed` lists the addresses that the running peer keeps dialing, which can differ if a flag has set them.
   */
  async #setBootstrap(bootstrap: readonly string[], dialed = bootstrap): Promise<Partial<Config>> {
    const { home } = this.#deps
    const { bootstrap: savedBefore = [] } = await readSettings(home)
    const shownBefore = this.#hubs.shownWith(savedBefore)
    const rememberedHubs = shownBefore.slice(savedBefore.length)
    const saved = bootstrap.filter((address) => !rememberedHubs.includes(address))

    await configure(home, 'bootstrap', saved.join(' '))
    await this.#hubs.retain(bootstrap)
    this.#online?.knownHubs.retain(dialed)

    return { bootstrap }
  }

  /** Recomputes `capacity` from the store's disks, unless the user has set it. */
  followDisks(): Promise<void> {
    return this.#inTurn({}, async () => {
      const previousDefault = this.#defaultCapacity
      const capacity = this.#capacityOfDisks()

      const hasOutdatedDefault =
        capacity !== previousDefault &&
        this.#config.capacity === previousDefault &&
        !this.#isFromEnvironment('capacity')
      if (hasOutdatedDefault && (await readSettings(this.#deps.home)).capacity === undefined) {
        const config = mergeConfig({ capacity }, this.#config)
        await this.#online?.change(config)
        this.#config = config
      }

      this.#defaultCapacity = capacity
    })
  }

  #capacityOfDisks(): number {
    return withDefaults(withDiskDefaults({}, this.#deps.store.disks)).capacity
  }

  async #show(key: string | undefined): Promise<Partial<Config>> {
    const { home, store } = this.#deps
    const stored = await configure(home, key)
    const shown = { ...stored, ...(stored.bootstrap && { bootstrap: this.#hubs.shownWith(stored.bootstrap) }) }
    if (shown.capacity === undefined || !store.disks.areUsed) return shown

    const settings = await readSettings(home)
    return { ...shown, capacity: settings.capacity ?? this.#capacityOfDisks() }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort(new NodeError('STOPPING', 'the peer is stopping', { retryable: true }))
    await this.#lastTurn
    await this.#close()
  }

  #inTurn<T>({ signal }: Abortable, work: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(() => {
      signal?.throwIfAborted()
      this.#stop.signal.throwIfAborted()
      return work()
    })

    this.#lastTurn = turn.catch(handledElsewhere)
    return turn
  }

  async #close(): Promise<void> {
    const online = this.#online
    this.#online = undefined

    for (const [attach, detach] of this.#followers) {
      detach?.()
      this.#followers.set(attach, undefined)
    }

    this.#session.abort(new NodeError('STOPPING', 'this peer has joined or left a cluster meanwhile'))
    await online?.[Symbol.asyncDispose]()
  }

  /** Runs `reopen`. If that fails, retries it in the background until it succeeds. */
  async #reopenOrRetry(reopen: () => Promise<void>): Promise<void> {
    try {
      await reopen()
    } catch (error) {
      const why = sentenceOf(error)
      this.#reopen = reopen
      if (why !== this.#reopenFailure)
        this.#deps.log.error(`this peer is offline, and keeps trying to go online: ${why}`)
      this.#reopenFailure = why

      // Each attempt logs its own failure, so only the shutdown ends up here.
      this.#tryAgain().catch(handledElsewhere)
    }
  }

  async #tryAgain(): Promise<void> {
    const reopenAtStart = this.#reopen
    await sleep(this.#deps.clock, nodeTimes.onlineRetryMs, this.#stop.signal)

    // Skip the retry if a join has brought the peer online meanwhile.
    await this.#inTurn({}, async () => {
      if (reopenAtStart && reopenAtStart === this.#reopen) await this.#reopenOrRetry(reopenAtStart)
    })
  }
}

/** Completes the settings with the default of each one that is missing. */
function withDefaults(settings: Partial<Config>): Config {
  return mergeConfig(settings, {})
}

function addressesOfOtherMembers({ components: { members } }: Online): string[] {
  const others = members.members().filter(({ peer }) => peer !== members.self)
  return others.map(({ peer }) => `/p2p/${peer}`)
}

/** The peer IDs of the addresses that end in `/p2p/PEER_ID`. */
function peersIn(addresses: readonly string[]): PeerId[] {
  const peers: PeerId[] = []
  for (const address of addresses) {
    const match = /\/p2p\/([^/]+)$/.exec(address)
    if (match) peers.push(match[1] as PeerId)
  }

  return peers
}

function requireAddresses(key: ConfigKey, addresses: readonly string[]): void {
  for (const address of addresses) {
    const isKeyword = key.endsWith('bootstrap') && address === publicBootstrap
    if (!isKeyword) parseAddress(address)
  }
}
