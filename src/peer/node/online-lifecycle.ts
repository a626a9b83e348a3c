// Owns the online part of a peer (its network, members and folders) and its settings.
//
// Joining, leaving, replacing the secret and changing a setting run one at a time, through `#inTurn`. A join or a leave
// closes the online part, changes the home directory, and opens the online part again. If a join fails to open it, the
// change is rolled back. If the peer still cannot go online, it keeps retrying in the background.

import * as commands from '../../advice/commands.ts'
import type { Joined, JoinPreview, Left, Visible } from '../../api/cluster.ts'
import { type Abortable, linkedController } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { handledElsewhere, logged } from '../../base/failures.ts'
import type { Listeners } from '../../base/listeners.ts'
import { advise } from '../../base/suggestions.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { disclosureOf } from '../../core/rendezvous.ts'
import { times } from '../../core/times.ts'
import { inviteLine } from '../../network/p2p/secrets/secrets.ts'
import { changeHome, finishChange, inverseChange, journalChange } from '../home/change.ts'
import { type Config, type ConfigKey, readSettings } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { requireMayLeave } from './access/role-checks.ts'
import { addressesOfOtherMembers, askStanding, withArrivalDetails } from './after-join.ts'
import { visibleAfterJoin } from './arriving.ts'
import { type Attach, Attachments } from './attachments.ts'
import { confirmRights } from './confirm-rights.ts'
import { connectToAny } from './first-contact.ts'
import { withFormerRights } from './former-rights.ts'
import { originOf, planJoin, planLeave, readInvite, rejoinRow, rejoinTable } from './join.ts'
import { type LeaveOptions, leaveCluster } from './leave-cluster.ts'
import { nodeTimes } from './limits.ts'
import { findHub, LiveSettings, withDefaults } from './live-settings.ts'
import { rotateSecret } from './member-removal.ts'
import { requireMember } from './membership.ts'
import type { Online, OnlineDeps } from './online.ts'
import { withFormerMembers } from './open-network.ts'
import { unpinnedData } from './unpinned.ts'

export class OnlineLifecycle implements AsyncDisposable {
  /** Reports the settings in force after the user has changed one. */
  readonly changes: Listeners<Config>
  readonly #deps: OnlineDeps
  readonly #stop = new AbortController()
  readonly #settings: LiveSettings
  readonly #attachments = new Attachments()
  #online: Online | undefined
  /** Aborted when the online part closes. */
  #session = new AbortController()
  /** Settles when the last queued operation has ended. `#inTurn` queues the next one behind it. */
  #lastTurn: Promise<unknown> = Promise.resolve()
  /** Set while going online keeps failing: the function to retry. */
  #pendingReopen: (() => Promise<void>) | undefined
  /** Why the last attempt to go online failed. */
  #reopenFailure: string | undefined

  constructor(deps: OnlineDeps, config: Config) {
    this.#deps = deps
    this.#settings = new LiveSettings(deps, config, () => this.#online)
    this.changes = this.#settings.changes

    this.onSetting('log.level', (changed) => deps.setLogLevel?.(changed['log.level']))
    // Listen for changes to the disks, because the removal of a disk can finish later, in the background.
    deps.store.disks.changes.add(() => {
      this.followDisks().catch(logged(deps.log, 'apply a change of disks'))
    })
  }

  /** The settings in force. */
  get config(): Config {
    return this.#settings.config
  }

  /** Calls `apply` when this setting is changed. If it throws, the setting keeps its value. */
  onSetting(key: ConfigKey, apply: (config: Config) => unknown): void {
    this.#settings.onSetting(key, apply)
  }

  /**
   * Calls `attach` with the online part, now and whenever it is opened again, until the returned function is called.
   */
  follow(attach: Attach): () => void {
    return this.#attachments.add(attach, this.#online)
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
    const { rendezvous } = this.config
    const isChosen = rendezvous !== 'off' || this.#deps.flags?.rendezvous !== undefined

    return isChosen ? rendezvous : undefined
  }

  /** Throws NO_PEER when this peer is offline. */
  need(): Online {
    if (this.#online) return this.#online

    if (this.#reopenFailure === undefined)
      throw new NodeError('NO_PEER', advise`no peer is running: start one with '${commands.start()}'`)
    throw new NodeError('NO_PEER', `this peer is offline, and keeps trying to go online: ${this.#reopenFailure}`, {
      retryable: true,
    })
  }

  async open(config = this.config): Promise<void> {
    this.#online = await this.#deps.environment.openOnline(this.#deps, config)
    this.#settings.config = config
    this.#session = new AbortController()
    this.#pendingReopen = undefined
    this.#reopenFailure = undefined

    this.#attachments.attachAll(this.#online)
    this.#deps.observer?.wake()
  }

  /** Throws INVITE_INVALID, INVITE_REFUSED, IN_CLUSTER, JOIN_UNREACHED, or any error from reopening the peer. */
  join(line: string, { signal }: Abortable): Promise<Joined> {
    return this.#inTurn({ signal }, async () => {
      const joined = await this.#joinOnce(line, { signal })
      const reply = joined.connected ? await this.#askStanding(joined.bootstrap, { signal }) : 'unanswered'
      if (reply !== 'forgotten') return await withArrivalDetails(this.#online, joined, { signal })

      // This peer has just learned that it was excluded or forgotten, so it joins again with a new identity.
      const rejoined = await this.#joinOnce(line, { signal })
      return await withArrivalDetails(this.#online, { ...joined, ...rejoined }, { signal })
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
      const { bootstrap } = this.config
      const reply = await this.#askStanding([...bootstrap, ...addressesOfOtherMembers(online)], { signal })

      await this.#inTurn({}, async () => {
        // Without an answer, or if the online part was reopened meanwhile, leave the decision to the next attempt.
        if (reply === 'unanswered' || online !== this.#online) return
        if (reply === 'welcome') return await table.write([{ delete: rejoinRow }])

        // This machine was forgotten: join again, with an invite made from its own secret. A join saves the invite's
        // addresses in config.json, so those from environment variables are left out.
        const { bootstrap: saved = [] } = await readSettings(this.#deps.home)
        const addresses = this.#settings.isFromEnvironment('bootstrap') ? saved : bootstrap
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

  async #joinOnce(line: string, { signal }: Abortable): Promise<Joined> {
    const plan = await planJoin(this.#deps, line, this.#online, { signal, chosen: this.#chosenRendezvous })
    const { bootstrap, change, isSame, zone, rendezvous, keptRole } = plan
    // Within its own cluster a machine may keep its role. In another one, its content becomes visible to the members.
    const details: Pick<Joined, 'keptRole' | 'visible'> = {}
    if (!isSame) details.visible = this.visible
    else if (keptRole) details.keptRole = keptRole

    // The settings that this machine takes over from the invite.
    const adopted = { ...(zone !== undefined && { zone }), ...(rendezvous !== undefined && { rendezvous }) }

    const isMeantToBeOnline = this.#online !== undefined || this.#pendingReopen !== undefined
    if (!isMeantToBeOnline) {
      await changeHome(this.#deps, change)
      return { bootstrap, connected: false, ...(plan.isBySecret && { unchecked: true }), ...adopted, ...details }
    }

    const previousConfig = this.config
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

  #askStanding(bootstrap: readonly string[], options: Abortable) {
    return askStanding({ members: this.need().components.members, clock: this.#deps.clock }, bootstrap, options)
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
    const handoff = handoffSignal(signal, session)
    try {
      await leaveCluster(components, this.#deps.clock, { ...steps, signal: handoff.signal })
    } finally {
      handoff.detach()
    }

    // The leave ends this machine's access keys. It is final by now, so cancelling must not skip the last step.
    const unconfirmed = await confirmRights(online, { clock: this.#deps.clock })

    const left = {
      peerId,
      unconfirmed,
      ...(shortPinCount > 0 && { short: shortPinCount }),
      ...(unpinned && { unpinned }),
    }
    return await this.#inTurn({}, () => this.#completeLeave(components, session, left))
  }

  /** The last step of a leave: takes the home directory out of its cluster, goes online again, and returns `left`. */
  async #completeLeave(components: Online['components'], session: AbortSignal, left: Left): Promise<Left> {
    session.throwIfAborted()
    await components.members.saved()
    const planned = withFormerMembers(this.#deps.store, await planLeave(this.#deps.home))
    const change = await withFormerRights(this.#deps, planned)

    await this.#close()
    const previousConfig = this.config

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

  rotate(exclude: readonly string[], { signal }: Abortable): ReturnType<typeof rotateSecret> {
    const { clock } = this.#deps
    return this.#inTurn({ signal }, () => rotateSecret(this.need(), exclude, { clock, signal }))
  }

  /** Shows all settings or one of them, or changes one if `value` is given. */
  configure(key?: string, value?: string, { yes = false } = {}): Promise<Partial<Config>> {
    if (value === undefined) return this.#settings.show(key)

    return this.#inTurn({}, () => this.#settings.set(key as ConfigKey, value, { yes }))
  }

  /** Stops dialing a non-member hub, given by its address, peer ID or ID suffix. Undefined if there is no such hub. */
  forgetHub(given: string): Promise<{ peerId: PeerId; hub: true }> | undefined {
    const hub = findHub(this.need(), given)
    return hub && this.#inTurn({}, () => this.#settings.forgetHub(hub))
  }

  /** Recomputes `capacity` from the store's disks, unless the user has set it. */
  followDisks(): Promise<void> {
    return this.#inTurn({}, () => this.#settings.followDisks())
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
    this.#attachments.detachAll()

    this.#session.abort(new NodeError('STOPPING', 'this peer has joined or left a cluster meanwhile'))
    await online?.[Symbol.asyncDispose]()
  }

  /** Runs `reopen`. If that fails, retries it in the background until it succeeds. */
  async #reopenOrRetry(reopen: () => Promise<void>): Promise<void> {
    try {
      await reopen()
    } catch (error) {
      const why = sentenceOf(error)
      this.#pendingReopen = reopen
      if (why !== this.#reopenFailure)
        this.#deps.log.error(`this peer is offline, and keeps trying to go online: ${why}`)
      this.#reopenFailure = why

      // Each attempt logs its own failure, so only the shutdown ends up here.
      this.#retryReopenLater().catch(handledElsewhere)
    }
  }

  async #retryReopenLater(): Promise<void> {
    const reopenAtStart = this.#pendingReopen
    await sleep(this.#deps.clock, nodeTimes.onlineRetryMs, this.#stop.signal)

    // Skip the retry if a join has brought the peer online meanwhile.
    await this.#inTurn({}, async () => {
      if (reopenAtStart && reopenAtStart === this.#pendingReopen) await this.#reopenOrRetry(reopenAtStart)
    })
  }
}

/** A signal that aborts when the caller's or the session's does. Call `detach` after the handoff. */
function handoffSignal(callerSignal: AbortSignal | undefined, session: AbortSignal) {
  const { controller, detach: detachFromCaller } = linkedController(callerSignal)
  const onClose = () => controller.abort(session.reason)
  session.addEventListener('abort', onClose, { once: true })

  const detach = (): void => {
    detachFromCaller()
    session.removeEventListener('abort', onClose)
  }
  return { signal: controller.signal, detach }
}
