// The work for one followed IPNS name: looks the name up, and replaces the kept version once a newer one is complete.
// Whatever fails before that leaves the last good version, and is reported.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { FollowInfo } from '../../../api/tickets.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { handledElsewhere, keepFirstError, loggedUnlessAborted } from '../../../base/failures.ts'
import { dayMs } from '../../../base/quantities.ts'
import type { Setback } from '../../../base/setbacks.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { IncompleteError } from '../../../content/files/write/missing.ts'
import type { SignedName } from '../../../core/ipns-record.ts'
import type { FetchReport } from '../../../core/ports.ts'
import { formatRef } from '../../../core/ref.ts'
import { timeOf } from '../../../core/units.ts'
import { RoutingError } from '../../../network/routing/errors.ts'
import { pollBounds } from '../../../network/routing/ipns-watch.ts'
import type { MatchedRef } from '../../ground/reading/refs.ts'
import { requireWithin } from '../../ground/reading/size-limit.ts'
import { throughDnslink } from '../../home/dnslinks.ts'
import { NodeError } from '../../home/errors.ts'
import { withBase } from '../../sharing/tickets/follow/followed.ts'
import { FollowedDirectory, type Updated } from '../../sharing/tickets/follow/from-store.ts'
import { reportOf } from '../../sharing/tickets/follow/local-edits.ts'
import { denyInVersion } from '../deny/later-versions.ts'
import type { PublicReadingDeps } from '../outside/public-reading.ts'
import type { KeptVersions } from './kept-versions.ts'
import { ReserveWatch } from './reserve.ts'
import { isRollback, type NameFollow, subjectOf, withMarks } from './row.ts'
import { VersionSource } from './source.ts'
import { StoredVersion } from './stored-version.ts'

/** A lookup from a cluster starts a host, and so follows a longer TTL than other lookups do. */
const outsidePollMostMs = 300_000
/** The first lookup after a start often finds no other peer yet. */
const retryFirstMs = 2_000
/** A version that has failed here would probably be fetched in vain again. The name is still looked up as usual. */
const afterRefusal = { firstMs: 60_000, mostMs: dayMs }

/** The codes of errors that another machine's return would end. */
const absenceCodes = ['IPNS_NOT_FOUND', 'IPNS_EXPIRED', 'NO_PROVIDERS', 'TIMED_OUT']
const roomCodes = ['NO_ROOM', 'STORE_FULL', 'DISK_FULL']
const refusalCodes = [
  ...roomCodes,
  ...[
    'DAG_TOO_LARGE',
    'DAG_INVALID',
    'CODEC_UNSUPPORTED',
    'NAME_INVALID',
    'NOT_DIRECTORY',
    'NOT_FILE',
    'PATH_NOT_FOUND',
  ],
]

export interface NameFollowerDeps extends PublicReadingDeps {
  versions: KeptVersions
  save: (follow: NameFollow) => Promise<void>
}

type Options = LongOptions & { signal: AbortSignal }
type Standing = Pick<FollowInfo, 'state' | 'checked' | 'why' | 'edited'>

/** What a check has done. */
export interface Checked extends Partial<Updated> {
  pinned?: PinInfo | undefined
  sources?: FetchReport['sources']
}

const unanswered = (): RoutingError =>
  new RoutingError('IPNS_NOT_FOUND', 'no other peer could be asked for a newer record of the name', { retryable: true })

export class NameFollower extends WakeableWorker {
  readonly name = 'following a name'
  follow: NameFollow
  standing: Standing = { state: 'unchecked' }
  readonly directory: FollowedDirectory | undefined
  readonly #deps: NameFollowerDeps
  #setback: Setback | undefined
  #pollMs = pollBounds.mostMs
  #failures = 0
  /** The time of the last lookup that another DHT server has answered. */
  #checked: string | undefined
  #refusal: { source: string; error: unknown; count: number; untilMs: number } | undefined

  constructor(deps: NameFollowerDeps, follow: NameFollow, checked?: string) {
    super()
    this.#checked = checked
    this.#deps = deps
    this.follow = follow
    this.directory = follow.directory === undefined ? undefined : new FollowedDirectory(deps.ports, follow.directory)
  }

  status(): string {
    return `${subjectOf(this.follow)}: ${this.standing.state}`
  }

  setbacks(): Setback[] {
    return this.#setback ? [this.#setback] : []
  }

  async step(stop: AbortSignal): Promise<StepResult> {
    try {
      await this.#deps.operations.run({ signal: stop }, (signal) => this.check({ signal }))
      this.#failures = 0
      return { next: 'later', delayMs: this.#pollMs }
    } catch (error) {
      stop.throwIfAborted()
      if (codeOf(error) === 'STOPPING') return { next: 'never' }

      // `check` has reported the error.
      this.#failures++
      return { next: 'later', delayMs: backOffMs(this.#failures, { firstMs: retryFirstMs, mostMs: this.#pollMs }) }
    }
  }

  /** Brings the follow up to date. With `repins`, the options of the pin may have changed. */
  async check({ repins = false, ...options }: Options & { repins?: boolean }): Promise<Checked> {
    const { versions, ports } = this.#deps

    try {
      // The current version needs no network, so it comes first. A newer one may end what keeps it from being restored.
      const restoring = this.#restoreCurrent(repins, options)
      await restoring.catch(handledElsewhere)
      const { adopted, isAnswered } = await this.#update(options)
      const checked = adopted ?? (await restoring)

      if (isAnswered) this.#noteChecked()
      else if (adopted) this.#noteFailure(unanswered())
      else throw unanswered()
      return checked
    } catch (error) {
      if (!options.signal.aborted) this.#noteFailure(error)
      throw error
    } finally {
      const releasing = versions.releaseEarlier(this.follow, options)
      await releasing.catch(loggedUnlessAborted(ports.log, 'release a version of a followed name', options.signal))
    }
  }

  /** Finishes an interrupted update, and brings back a pin or files that have been removed. */
  async #restoreCurrent(repins: boolean, options: Options): Promise<Checked> {
    const { versions, ports } = this.#deps
    const { current, isPinned, bases } = this.follow
    if (!current) return {}

    const { cid } = current
    const needsPin = isPinned && (repins || !(await versions.isPinned(this.follow, cid, options)))
    const pinned = needsPin ? await versions.pin(this.follow, { cid, parents: [] }, options) : undefined

    const isWritten = !this.directory || (bases.every((base) => cid.equals(base)) && (await this.directory.isIntact()))
    if (isWritten) return { pinned }

    const version = await StoredVersion.of(ports.store, cid, options)
    // Without its source, a version that has lost a block is fetched again.
    if (!version.has(cid)) await this.#save({ current: { ...current, source: '' } })

    return { pinned, ...(await this.#write(cid, version, async () => {}, options)) }
  }

  /** `adopted` is undefined if the name has no new version. */
  async #update(options: Options): Promise<{ adopted: Checked | undefined; isAnswered: boolean }> {
    const { ports, state } = this.#deps
    await using source = new VersionSource(this.#deps, this.follow)
    await this.#requireAllowed([], options)
    const resolved = await source.resolve(options.signal)
    await this.#requireAllowed(resolved.ipnsNames ?? [], options)
    const names = resolved.ipnsNames ?? []
    const isAnswered = await source.isAnswered(resolved, options.signal)
    if (isAnswered) this.#checked = timeOf(ports.clock.nowMs())

    const ttlMs = Math.min(...names.map(({ record }) => record.ttlMs))
    const mostMs = source.isCostly ? outsidePollMostMs : pollBounds.mostMs
    this.#pollMs = Math.min(Math.max(ttlMs, pollBounds.leastMs), mostMs)

    const isNew = formatRef(resolved) !== this.follow.current?.source
    if (isNew && isRollback(this.follow.marks, names))
      throw new RoutingError(
        'IPNS_NOT_FOUND',
        'the only record that can be found is older than that of the kept version',
      )

    const checked = isNew ? await this.#adoptUnlessRefused(source, resolved, options) : undefined

    const marks = withMarks(this.follow.marks, names)
    if (JSON.stringify(marks) !== JSON.stringify(this.follow.marks)) await this.#save({ marks })
    const { isPinned, current } = this.follow
    if (isPinned) await state.needOnline().components.ipns.keep(names, current!.cid, options)

    if (checked) ports.log.info(`${subjectOf(this.follow)} is now at ${current!.cid}`)
    return { adopted: checked, isAnswered }
  }

  /** Throws CONTENT_DENIED if the followed path is denied, or one of the names that it leads through. */
  async #requireAllowed(names: readonly SignedName[], options: Options): Promise<void> {
    const { reading } = this.#deps
    const { ref } = this.follow
    const guard = (await reading.takedowns(options))?.guard

    for (const path of [ref, throughDnslink(ref, reading.dnslinks)]) guard?.requireGiven({ ref: path })
    for (const { name } of names) guard?.requireName(name)
  }

  async #adoptUnlessRefused(source: VersionSource, resolved: MatchedRef, options: Options): Promise<Checked> {
    const { ports, state } = this.#deps
    const earlier = this.#refusal?.source === formatRef(resolved) ? this.#refusal : undefined
    if (earlier && ports.clock.monotonicMs() < earlier.untilMs) throw earlier.error

    if (this.follow.current) await this.directory?.requireMarker()

    try {
      return await this.#adopt(source, resolved, options)
    } catch (error) {
      if (options.signal.aborted || absenceCodes.includes(codeOf(error) ?? '')) throw error

      const count = (earlier?.count ?? 0) + 1
      const untilMs = ports.clock.monotonicMs() + backOffMs(count, afterRefusal)
      this.#refusal = { source: formatRef(resolved), error, count, untilMs }
      state.collectSoon()
      throw error
    }
  }

  async #adopt(source: VersionSource, resolved: MatchedRef, options: Options): Promise<Checked> {
    const { versions, ports } = this.#deps
    const { store, clock } = ports
    const before = this.follow
    this.standing = { state: 'updating' }

    const reserve = new ReserveWatch(store.room)
    const leaseOptions = { isForPin: true, isOnlyLimited: !before.isPinned, beforeWrite: reserve.guard() }
    using lease = store.lease(`follow ${before.ref}`, leaseOptions)
    const previous = await StoredVersion.of(store, before.current?.cid, options)
    const { cid, parents, sources } = await source.fetch({ ...options, resolved, previous, lease, reserve })

    const version = await StoredVersion.of(store, cid, options)
    if (!version.has(cid)) throw new NodeError('REF_NOT_FOUND', `a block of ${cid} was lost while it was fetched`)
    requireWithin(before, version.bytes())

    // The name may have been denied during the fetch. Only an open peer serves the version.
    await this.#requireAllowed(resolved.ipnsNames ?? [], options)
    const { needOnline } = this.#deps.state
    if (needOnline().components.isAlone)
      await denyInVersion({ store, needOnline, clock, log: ports.log }, before, { root: cid, path: [] }, options.signal)

    let pinned: PinInfo | undefined
    const commit = async (): Promise<void> => {
      if (before.isPinned) pinned = await versions.pin(before, { cid, parents }, options)

      const isSame = cid.equals(before.current?.cid)
      const sinceMs = isSame ? before.current!.sinceMs : Math.floor(clock.nowMs())
      await this.#save({
        current: { cid, source: formatRef(resolved), sinceMs },
        previous: isSame ? before.previous : before.current?.cid,
        bases: this.directory ? withBase(before.bases, cid) : [],
        marks: withMarks(before.marks, resolved.ipnsNames ?? []),
      })
    }

    await versions.hold(before, cid, options)
    try {
      const updated = await this.#write(cid, version, commit, options)
      return { ...updated, pinned, sources }
    } catch (error) {
      // After any other error the next attempt finds the blocks again.
      if (refusalCodes.includes(codeOf(error) ?? '')) await versions.discard(this.follow, cid).catch(keepFirstError)
      throw error
    }
  }

  async #write(cid: CID, version: StoredVersion, commit: () => Promise<void>, options: Options): Promise<Checked> {
    if (!this.directory) return await commit().then(() => ({}))

    const updated = await this.directory.update(this.follow, { ...options, cid, version, commit })
    if (this.follow.bases.length > 1) await this.#save({ bases: [cid] })

    for (const path of updated.setAside)
      this.#deps.ports.log.warn(`the author's version needed the place of yours, which is now ${JSON.stringify(path)}`)
    return updated
  }

  async #save(change: Partial<NameFollow>): Promise<void> {
    const follow = { ...this.follow, ...change }
    await this.#deps.save(follow)
    this.follow = follow
  }

  #withChecked(standing: Standing): Standing {
    return this.#checked === undefined ? standing : { ...standing, checked: this.#checked }
  }

  #noteChecked(): void {
    const missing = this.directory?.missing
    const edited = this.directory && reportOf(this.directory.edits, subjectOf(this.follow))
    if (missing?.listed.length) {
      this.#report({ ...edited?.standing, state: 'incomplete', why: sentenceOf(new IncompleteError(missing)) }, 'local')
      return
    }

    this.standing = this.#withChecked(edited?.standing ?? { state: 'current' })
    this.#setback = edited?.setback
  }

  #noteFailure(error: unknown): void {
    const code = codeOf(error) ?? ''
    if (code === 'CONTENT_DENIED') {
      // The user has asked for that, so it is no setback.
      this.standing = this.#withChecked({ state: 'refused', why: `the name is denied; see '${commands.denyLs()}'` })
      this.#setback = undefined
      return
    }

    const isRefused = refusalCodes.includes(code)
    const why = isRefused ? `a version was refused: ${sentenceOf(error)}` : sentenceOf(error)
    this.#report({ state: isRefused ? 'refused' : 'waiting', why }, absenceCodes.includes(code) ? 'stranger' : 'local')
  }

  #report(standing: Standing, cause: Setback['cause']): void {
    const subject = subjectOf(this.follow)
    const what = `${subject} does not have the newest version of its name: ${standing.why}`
    if (cause !== this.#setback?.cause) this.#deps.ports.log.warn(what)

    this.standing = this.#withChecked(standing)
    this.#setback = {
      subject: `follow ${subject}`,
      what,
      mend: `the last good version stays, and it is tried again; '${commands.followRm(subject)}' stops following`,
      summary: 'a followed name is not up to date',
      cause,
    }
  }
}
