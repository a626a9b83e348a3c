// `wait` returns once a peer has finished its work. It catches up with the members, and then polls each folder and the
// pins until they are done or blocked. Nothing runs in the background between calls.

import { isAbsolute } from 'node:path'
import type { FindingInfo } from '../../../api/findings.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Settled, SettledFolder, WaitOptions, WaitReason } from '../../../api/wait.ts'
import { type Abortable, abortable, withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import { formatTime } from '../../../core/units.ts'
import { FoldersError } from '../../../folders/errors.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { unopenedFindings } from '../../health/findings/unshared.ts'
import { waitReasonsOf } from '../../health/findings/views.ts'
import type { Config } from '../../home/config.ts'
import { NodeError, UnsettledError } from '../../home/errors.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import { missingAdmission } from '../../node/access/give-role.ts'
import { catchUp } from '../../node/catch-up.ts'
import { requireMember } from '../../node/membership.ts'
import type { Online } from '../../node/online.ts'
import { commitPending } from '../barrier.ts'
import { requireCount, typedFolderName } from '../folders/arguments.ts'
import type { Operations } from '../in-flight.ts'
import type { PinningDeps } from '../pins.ts'
import { refuseOnStorage } from '../role-guard.ts'
import { decide, type FirstSeen, failureOf } from './decide.ts'
import { FolderWork } from './folder.ts'
import { waitLimits } from './limits.ts'
import { holdingReasons, PinWork } from './pins.ts'
import { reasonText } from './text.ts'

export interface WaitDeps extends Pick<ActivityDeps, 'activities'> {
  clock: Clock
  needOnline: () => Online
  needFolders: () => AllFolders
  operations: Operations
  mounts: () => Mounts
  pinning: () => PinningDeps
  config: () => Pick<Config, 'bootstrap'>
  findings: (options: Abortable) => Promise<FindingInfo[]>
}

/** Returns the reasons to go on waiting; none if its work is done. It may report its progress to `onStep`. */
type Check = (onStep: (reason: WaitReason) => void) => Promise<WaitReason[]>
type Subject = Pick<WaitReason, 'folder'>

/** The method throws UNSETTLED, FOLDER_UNKNOWN, NO_MEMBER and NO_PEER. */
export function peerWait(deps: WaitDeps): Peer['wait'] {
  return (options = {}) =>
    deps.operations.run(options, async (signal) => {
      const settled = await waitForWork(deps, { ...options, signal })

      // Content can be unsafe even when all possible work is done, e.g. without a second machine or an off-site copy.
      // Add those findings, but do not fail if they cannot be read.
      const all = await deps.findings({ signal }).catch(() => [])
      const isRelevant = ({ folder }: FindingInfo): boolean =>
        options.folder === undefined || folder === undefined || settled.folders.some(({ name }) => name === folder)
      const findings = all.filter((finding) => finding.level === 'unsafe' && isRelevant(finding))

      return findings.length > 0 ? { ...settled, findings } : settled
    })
}

async function waitForWork(deps: WaitDeps, { folder, timeoutMs, ...options }: WaitOptions): Promise<Settled> {
  if (timeoutMs !== undefined) requireCount('timeoutMs', timeoutMs)
  if (folder !== undefined && typeof folder !== 'string') throw new NodeError('REQUEST_INVALID', 'folder must be text')

  const { components } = deps.needOnline()
  // A hub, or a peer of an open network, has no folders and no copies.
  if (components.members.standing === 'none' && folder === undefined) return { folders: [], pins: 0 }
  requireMember(components)

  // Wake the idle membership and store workers. Leave the directory workers idle, since `wait` does its own scans.
  deps.activities?.members.note()
  deps.activities?.store.note()

  return await runUntilTimeout(deps, { ...options, folder, timeoutMs })
}

/** On a timeout, throws UNSETTLED with the reasons that remain. */
async function runUntilTimeout(deps: WaitDeps, { folder, timeoutMs, ...options }: WaitOptions): Promise<Settled> {
  const { signal: callerSignal = new AbortController().signal } = options

  // The run is created inside the deadline, whose signal it needs. It is kept here to report its reasons afterwards.
  let currentRun: WaitRun | undefined
  const run = (signal: AbortSignal): Promise<Settled> => {
    currentRun = new WaitRun(deps, signal, options.onProgress)
    return currentRun.run(folder)
  }

  try {
    if (timeoutMs === undefined) return await run(callerSignal)
    return await withDeadline(deps.clock, timeoutMs, 'waiting', run, options)
  } catch (error) {
    if (!isTimeout(error, callerSignal)) throw error

    const isOwnTimeout = timeoutMs !== undefined && !callerSignal.aborted
    const headline = isOwnTimeout ? `not done after ${formatTime(timeoutMs)}` : 'not done in time'
    throw unsettled(headline, currentRun?.reasons ?? [])
  }
}

/** A timeout comes either from the caller's `AbortSignal.timeout` or from `timeoutMs`. */
function isTimeout(error: unknown, callerSignal: AbortSignal): boolean {
  if (callerSignal.aborted) return callerSignal.reason?.name === 'TimeoutError'

  return codeOf(error) === 'TIMED_OUT'
}

/**
 * One call of `wait`. Each thing to wait for is a check, which is polled until it returns no reasons. A check that is
 * blocked stops being polled but leaves its reasons behind, and those make the whole run fail at its end.
 */
class WaitRun {
  readonly #deps: WaitDeps
  readonly #online: Online
  readonly #signal: AbortSignal
  readonly #onProgress: WaitOptions['onProgress']
  /** The latest reasons of each check that is running or blocked. */
  readonly #reasonsByCheck = new Map<Check, WaitReason[]>()

  constructor(deps: WaitDeps, signal: AbortSignal, onProgress: WaitOptions['onProgress']) {
    this.#deps = deps
    this.#online = deps.needOnline()
    this.#signal = signal
    this.#onProgress = onProgress
  }

  get reasons(): WaitReason[] {
    const all = [...this.#reasonsByCheck.values()].flat()
    return all.length > 0 ? all : [{ kind: 'asking' }]
  }

  /** Read this only while no check is being polled: the checks that still have reasons are then the blocked ones. */
  get #isBlocked(): boolean {
    return this.#reasonsByCheck.size > 0
  }

  async run(name: string | undefined): Promise<Settled> {
    const sinceMs = this.#deps.clock.monotonicMs()
    await this.#poll(() => this.#memberReasons(sinceMs))
    await this.#poll(() => this.#votingReasons())

    const settled =
      name === undefined ? await this.#awaitEverything() : { folders: await this.#awaitNamed(name), pins: 0 }
    if (this.#isBlocked) throw unsettled('cannot finish', this.reasons)

    return settled
  }

  async #memberReasons(sinceMs: number): Promise<WaitReason[]> {
    const { components, host } = this.#online
    const { members } = components
    const unreached = await catchUp(this.#online, this.#deps.clock, this.#signal)

    const trouble = missingAdmission(components) ?? members.trouble
    if (trouble) return waitReasonsOf([{ cause: 'excluded', trouble }])
    if (unreached.length > 0) return [{ kind: 'unreached', peers: unreached }]
    if (components.records.formation.isWaiting) return [{ kind: 'joining' }]

    const mayBeJoining = this.#deps.config().bootstrap.length > 0 && members.claims().length <= 1
    if (!mayBeJoining) return []

    // A `bootstrap` setting does not prove that other members exist: a cluster's first machine may list only a hub.
    const isConnected = host.network.connected().length > 0
    const isAlone = isConnected && this.#deps.clock.monotonicMs() - sinceMs >= waitLimits.aloneMs
    return isAlone ? [] : [{ kind: 'joining' }]
  }

  async #votingReasons(): Promise<WaitReason[]> {
    const peers = await this.#online.components.records.votes.followPresence({ signal: this.#signal })
    return peers ? [{ kind: 'voting', peers }] : []
  }

  async #awaitEverything(): Promise<Settled> {
    const { components, folders } = this.#online
    const isStorage = components.ledger.roleOf(components.members.self) === 'storage'

    // Apply the latest grants first, so that newly granted private folders are open.
    await folders?.private.current()
    await this.#flushMounts()
    await this.#awaitUnopenedFolders()

    const openFolders = (folders?.all() ?? []).filter(needsWaiting)
    const pins = new PinWork(this.#deps.pinning(), components.pins)
    const foldersDone = Promise.all(openFolders.map((folder) => this.#awaitFolder(folder)))
    const pinsDone = isStorage ? undefined : this.#poll(() => pins.check(this.#signal))
    const [settled] = await Promise.all([foldersDone, pinsDone])

    // Run this only if nothing else is blocked, because it would repeat the reasons of the pins.
    if (!this.#isBlocked) await this.#awaitOtherContent(openFolders, { isStorage })

    return { folders: settled.flat(), pins: pins.count }
  }

  /** Waits for the copies of the content besides the open folders, both plain and encrypted. */
  async #awaitOtherContent(openFolders: readonly OpenFolder[], { isStorage }: { isStorage: boolean }): Promise<void> {
    const { components } = this.#online
    const except = openFolders.flatMap(({ ids }) => ids)

    // A storage machine keeps no plain content. The vault has the encrypted content, and exists only with a ledger.
    const pools = isStorage ? [] : [components.pins]
    if (!components.ledger.isEmpty) {
      const vault = await components.openVault()
      pools.push(vault.pins)
    }

    const cluster = { except, membership: components.members, copies: this.#deps.pinning().copies }
    await Promise.all(pools.map((pool) => this.#poll(() => holdingReasons(pool, cluster, this.#signal))))
  }

  async #awaitNamed(typed: string): Promise<SettledFolder[]> {
    refuseOnStorage(this.#online)
    const folders = this.#deps.needFolders()
    const name = typedFolderName(typed, this.#deps.needFolders)

    const isOpened = await this.#awaitUnopenedFolders(name)
    if (!isOpened) return []

    const openFolder = folders.get(name)
    if (openFolder) {
      await this.#flushMounts(openFolder)
      return await this.#awaitFolder(openFolder)
    }

    if (isAbsolute(typed)) throw new FoldersError('FOLDER_UNKNOWN', `'${typed}' is not the directory of an open folder`)

    // The folder is not open here, so open a temporary view of it. `isKnown` stops `read` from catching up with the
    // other machines itself, which is left to the check.
    try {
      await folders.requireNotClosed(name, { signal: this.#signal })
      using view = await folders.read(name, this.#signal, { isKnown: async () => true })
      return await this.#awaitFolder(view.folder)
    } catch (error) {
      // If there are reasons to wait, report them instead: a member that did not answer may know the folder.
      if (this.#isBlocked && codeOf(error) === 'FOLDER_UNKNOWN') return []
      throw error
    }
  }

  /** Waits for the folders that could not be opened so far, or for the one named. False if any is still not open. */
  async #awaitUnopenedFolders(only?: string): Promise<boolean> {
    const reasons = (): WaitReason[] => {
      const all = waitReasonsOf(unopenedFindings(this.#online.folders?.unopened() ?? []))
      return only === undefined ? all : all.filter(({ folder }) => folder === only.normalize('NFC'))
    }

    if (reasons().length > 0) await this.#poll(async () => reasons())
    return reasons().length === 0
  }

  async #flushMounts(folder?: OpenFolder): Promise<void> {
    if (this.#deps.mounts().all(folder).length === 0) return

    await this.#poll(async (onStep) => {
      onStep({ kind: 'scanning' })

      // Flush only the mounts. Directories are scanned later, once other machines' ignore rules have been merged.
      const { findings } = await commitPending(this.#deps, {
        folders: [],
        mounts: folder ?? 'all',
        signal: this.#signal,
      })
      return waitReasonsOf(findings)
    })
  }

  /** Returns nothing for a folder that is blocked, or has been closed meanwhile. */
  async #awaitFolder(initial: OpenFolder): Promise<SettledFolder[]> {
    const folders = this.#deps.needFolders()
    const { name, id, isView } = initial.options
    const { conversions } = folders

    // The progress of the check. It is kept between rounds, and replaced if the folder has been reopened.
    let work: FolderWork | undefined

    const check: Check = async (onStep) => {
      await folders.private.current()

      // A temporary view stays as it is. Any other folder is looked up each time, because a change of its options or of
      // this machine's access reopens it.
      let folder: OpenFolder | undefined = initial
      if (!isView) {
        // A folder that is being made private first has to move to its private successor, which has another ID.
        const obstacle = await conversions.move(id, this.#signal)
        if (obstacle) return [{ kind: obstacle.waitingFor === 'access' ? 'arriving' : 'merging' }]

        const currentId = conversions.successorOf(id) ?? id
        folder = folders.all().find(({ options }) => options.id === currentId)
      }
      if (!folder) return []

      if (work?.folder !== folder) work = this.#newWork(folder, folders)
      return await work.check(this.#signal, onStep)
    }

    await this.#poll(check, { folder: name })
    if (!work?.settled) return []

    await abortable(conversions.finish(id, this.#signal), this.#signal)
    return [work.settled]
  }

  #newWork(folder: OpenFolder, folders: AllFolders): FolderWork {
    // The copies of a private folder are kept by other members than those of a plain one.
    const { vault, readable } = this.#online.components.circles
    const { membership } = folder.isPrivate ? vault : readable

    return new FolderWork(this.#deps, folder, folders, membership)
  }

  /** Repeats a check until it is done or blocked. `subject` is added to its reasons. */
  async #poll(check: Check, subject: Subject = {}): Promise<void> {
    const { clock } = this.#deps
    let firstSeen: FirstSeen = new Map()

    for (let round = 1; ; round++) {
      // Show steps only in the first round. After that, the obstacle from the last round is more informative.
      const onStep = (reason: WaitReason): void => {
        if (round === 1) this.#report(check, [reason], subject)
      }
      const reasons = await abortable(check(onStep), this.#signal).catch((error: unknown) => {
        this.#signal.throwIfAborted()
        return [failureOf(error)]
      })

      if (this.#deps.needOnline() !== this.#online)
        throw new NodeError('STOPPING', 'this peer has joined or left a cluster meanwhile', { retryable: true })

      const decision = decide(reasons, firstSeen, clock.monotonicMs())
      if (decision.outcome === 'done') {
        this.#reasonsByCheck.delete(check)
        return
      }

      this.#report(check, reasons, subject)
      if (decision.outcome === 'blocked') return

      firstSeen = decision.firstSeen
      await sleep(clock, backOffMs(round, waitLimits.poll), this.#signal)
    }
  }

  /** Stores the latest reasons of a check, and reports the first reason of all as progress. */
  #report(check: Check, reasons: readonly WaitReason[], subject: Subject): void {
    const shown = reasons.slice(0, waitLimits.reasonsMax).map((reason) => ({ ...reason, ...subject }))
    this.#reasonsByCheck.set(check, shown)

    if (this.#signal.aborted) return
    this.#onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: reasonText(this.reasons[0]!) })
  }
}

/** A folder that this machine has lost access to is skipped, unless it has a directory here that could hold changes. */
function needsWaiting({ options, access, isKnown }: OpenFolder): boolean {
  const isLost = access === 'none' || isKnown === false
  return options.path !== undefined || !isLost
}

function unsettled(headline: string, all: readonly WaitReason[]): UnsettledError {
  const reasons = all.slice(0, waitLimits.reasonsMax)
  const lines = reasons.map(reasonText)
  const separator = lines.length > 1 ? '\n  ' : ' '

  return new UnsettledError(`${headline}:${separator}${lines.join(separator)}`, reasons)
}
