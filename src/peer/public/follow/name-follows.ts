// The IPNS names that this peer follows: adding, listing and removing them, and a worker for each.
import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { GetOptions, Got } from '../../../api/content.ts'
import type { LongOptions } from '../../../api/operation.ts'
import type { PinInfo, PinOptions } from '../../../api/pins.ts'
import type { FollowInfo } from '../../../api/tickets.ts'
import type { Abortable } from '../../../base/abort.ts'
import { keepFirstError, logged } from '../../../base/failures.ts'
import type { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { WorkerLoop } from '../../../base/worker.ts'
import { futurePath } from '../../../content/files/system/disk.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import { deleteRows, rowBatches } from '../../../content/store/table.ts'
import { sha256Text } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import type { Table } from '../../../core/ports.ts'
import { endingAtTotal, fetchingAndWriting } from '../../../core/progress.ts'
import { lastName } from '../../../core/ref.ts'
import { timeOf } from '../../../core/units.ts'
import { unpinnedInfo } from '../../ground/pins/pin-info.ts'
import { withNote } from '../../ground/pins/pin-notes.ts'
import { requireValidPinRequest } from '../../ground/pins/pin-request.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import { waitForCopies } from '../../ground/pins/wait-for-copies.ts'
import type { KeyOptions } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { requireNoMount } from '../../mounts/places.ts'
import { figuresTable, hasMarker, hasMoved, originalsTable } from '../../sharing/tickets/follow/from-store.ts'
import { requireApartFromHome } from '../../sharing/tickets/guest/target.ts'
import type { PublicReadingDeps } from '../outside/public-reading.ts'
import { type Checked, NameFollower, type NameFollowerDeps } from './follower.ts'
import { type Ending, KeptVersions } from './kept-versions.ts'
import { type FollowRequest, followedRefOf, requireFollowable } from './request.ts'
import { followRows, type NameFollow, subjectOf } from './row.ts'

interface NameFollowsDeps extends PublicReadingDeps {
  /** The directories that follow a ticket. */
  ticketFollows: () => AsyncIterable<FollowInfo>
}

interface Running {
  follower: NameFollower
  /** Undefined during the first update, which runs for its caller. */
  loop?: WorkerLoop
  stop(): Promise<void>
}

const keyOf = (subject: string): string => sha256Text(subject, 'hex').slice(0, 32)

export class NameFollows {
  readonly #deps: NameFollowsDeps & NameFollowerDeps
  /** By subject. */
  readonly #running = new Map<string, Running>()
  readonly #turns = new TurnsByKey<string>()
  #isStarted = false

  constructor(deps: NameFollowsDeps) {
    const { store, readable, clock, log } = deps.ports
    const { needOnline, pinning } = deps.state
    const versions = new KeptVersions({ store, readable, clock, log, needOnline, pinning, follows: () => this.#rows() })
    const save = (follow: NameFollow): Promise<void> =>
      this.#table.write([{ put: keyOf(subjectOf(follow)), value: followRows.encode(follow) }])

    this.#deps = { ...deps, versions, save }
  }

  start(scope: Scope): void {
    this.#isStarted = true
    for (const follow of this.#rows()) this.#run(new NameFollower(this.#deps, follow))

    scope.defer(async () => {
      this.#isStarted = false
      await Promise.all(this.#running.values().map(({ loop }) => loop?.stop()))
    })
  }

  /** `pin add --follow` */
  pinAdd(given: string, options: PinOptions): Promise<PinInfo> {
    const { state, operations, reading } = this.#deps

    return operations.run(options, async (signal) => {
      const request = requireFollowable(given, options, reading.dnslinks)
      requireValidPinRequest(state.pinning(), options)

      const { pinned } = await this.#add({ ...request, isPinned: true }, { signal, onProgress: options.onProgress })
      const waitOptions = { signal, onProgress: options.onProgress, pinned }
      const settled = await waitForCopies(state.pinning(), CID.parse(pinned!.cid), options, waitOptions)
      return settled ?? pinned!
    })
  }

  /** `get --follow` */
  get(given: string, options: GetOptions): Promise<Got> {
    const { ports, operations, reading } = this.#deps

    return operations.run(options, async (signal) => {
      const startMs = ports.clock.monotonicMs()
      const request = requireFollowable(given, options, reading.dnslinks)
      const path = await futurePath(options.output ?? lastName(request.ref))
      await this.#requireFree(path, request.ref)
      await this.#takeOverMoved(path, request.ref)

      const onProgress = fetchingAndWriting(options.onProgress)
      const { follower, ...checked } = await this.#add({ ...request, directory: path }, { signal, onProgress })
      follower.directory!.missing.requireNone()

      const { sizeBytes = 0, sources = {}, setAside = [] } = checked
      const foreign = [...follower.directory!.edits.paths, ...(checked.foreign ?? [])]
      const seconds = (ports.clock.monotonicMs() - startMs) / 1000
      const got = { cid: `${follower.follow.current!.cid}`, path, size: sizeBytes, seconds, sources, setAside }
      return { ...got, ...(foreign.length > 0 && { foreign }), ...(checked.pinned && { pinned: true }) }
    })
  }

  list(): FollowInfo[] {
    return this.#rows().map((follow) => ({
      path: subjectOf(follow),
      name: follow.ref,
      cid: follow.current?.cid.toString() ?? null,
      ...(follow.previous && { previous: follow.previous.toString() }),
      updated: follow.current ? timeOf(follow.current.sinceMs) : null,
      ...(this.#running.get(subjectOf(follow))?.follower.standing ?? { state: 'unchecked' }),
    }))
  }

  /** `given` is a directory, or a name that is followed as a pin or in one directory. Undefined if there is none. */
  async remove(given: string, options: Ending): Promise<{ path: string } | undefined> {
    const ref = followedRefOf(given, this.#deps.reading.dnslinks)
    const ofName = this.#rows().filter((follow) => follow.ref === ref)
    const subject = ofName.length === 1 ? subjectOf(ofName[0]!) : (ref ?? (await futurePath(given)))
    if (!this.#rowOf(subject)) return undefined

    this.#deps.state.needOnline()
    await this.#exclusively(subject, async () => {
      const follow = this.#rowOf(subject)
      if (follow) await this.#end(follow, options)
    })
    return { path: subject }
  }

  /** `pin rm` of a followed name ends the follow too. A version that is removed by its CID is pinned again. */
  async aroundUnpin(
    given: string,
    options: Omit<Ending, 'unpins'> & KeyOptions,
    unpin: (ref: string) => Promise<PinInfo>,
  ): Promise<PinInfo> {
    // An access key neither sees nor ends a follow.
    if (options.isByKey) return await unpin(given)

    const follows = this.#rows().filter(({ isPinned, current }) => isPinned && current)
    const ref = follows.length > 0 ? followedRefOf(given, this.#deps.reading.dnslinks) : undefined
    const ofName = follows.filter((follow) => follow.ref === ref)
    if (ofName.length > 0) return await this.#unpinName(ofName, options)

    const info = await unpin(given)
    const removed = parseCid(info.cid)?.toV1()
    const staying = follows.find((follow) => follow.current!.cid.toV1().equals(removed))
    if (!staying) return info

    const subject = subjectOf(staying)
    this.#running.get(subject)?.loop?.wake()
    return withNote(
      info,
      `it is pinned again, since ${staying.ref} is followed; '${commands.followRm(subject)}' ends that`,
    )
  }

  /** Ends only the follow's own pin, since the author chooses the content. Throws REQUEST_INVALID. */
  async #unpinName(ofName: NameFollow[], { now, signal }: Ending): Promise<PinInfo> {
    const { versions, state } = this.#deps
    const { ref, directory, current } = ofName.find((follow) => follow.directory === undefined) ?? ofName[0]!
    if (directory !== undefined)
      throw new NodeError(
        'REQUEST_INVALID',
        advise`'${directory}' follows ${ref} and keeps it pinned; run '${commands.followRm(directory)}' first`,
      )

    await this.remove(ref, { unpins: true, now, signal })
    const cid = `${current!.cid}`
    const note = `${ref} is no longer followed`
    const other = await versions.statusOf(current!.cid, { signal })
    if (!other) return { ...unpinnedInfo(cid), ...(!clusterPins(state.pinning()) && { final: true }), note }

    const stays = `the content has another pin or a name, and stays pinned; '${commands.pinRm(cid)}' removes it`
    return withNote({ ...other, stays: true, note }, stays)
  }

  /** Throws REQUEST_INVALID if the path overlaps a directory that follows a name, unless it is that of `ref`. */
  requireUnfollowed(path: string, ref?: string): void {
    for (const follow of this.#rows()) {
      const isSame = follow.directory === path && follow.ref === ref
      if (follow.directory !== undefined && !isSame) requireApart(path, follow.directory)
    }
  }

  async #requireFree(path: string, ref: string): Promise<void> {
    const { ports, ticketFollows } = this.#deps
    await requireApartFromHome(ports.home, path)
    await requireNoMount(ports, path, 'write it elsewhere and copy it in')

    this.requireUnfollowed(path, ref)
    for await (const followed of ticketFollows()) requireApart(path, followed.path)
  }

  /** If the directory was followed at another path, that follow continues here. */
  async #takeOverMoved(path: string, ref: string): Promise<void> {
    if (this.#rowOf(path)) return

    for (const follow of this.#rows()) {
      const from = follow.directory
      if (follow.ref !== ref || from === undefined || !(await hasMoved(follow, { from, to: path }))) continue

      return await this.#exclusively(from, async () => {
        const moved = this.#rowOf(from)
        if (!moved || this.#rowOf(path)) return

        const value = followRows.encode({ ...moved, directory: path })
        await this.#table.write([{ delete: keyOf(from) }, { put: keyOf(path), value }])
      })
    }
  }

  /** Resolves after the first update. If a new follow gets no version, nothing is followed. */
  #add(
    request: FollowRequest,
    options: LongOptions & { signal: AbortSignal },
  ): Promise<Checked & { follower: NameFollower }> {
    const subject = subjectOf(request)

    return this.#exclusively(subject, async () => {
      const follow = await this.#rowFor(request, options)
      const checked = follow.current && this.#running.get(subject)?.follower.standing.checked
      const follower = new NameFollower(this.#deps, follow, checked)
      const superseded = new AbortController()
      const stop = async (): Promise<void> =>
        superseded.abort(new NodeError('REQUEST_INVALID', `another command has changed the follow of ${subject}`))
      this.#running.set(subject, { follower, stop })

      try {
        const signal = AbortSignal.any([options.signal, superseded.signal])
        await this.#deps.save(follower.follow)
        const check = (onProgress: LongOptions['onProgress']) => follower.check({ signal, onProgress, repins: true })
        return { ...(await endingAtTotal(options.onProgress, check)), follower }
      } catch (error) {
        if (!follower.follow.current) await this.#end(follower.follow, {}).catch(keepFirstError)
        throw error
      }
    })
  }

  /** Continues an earlier follow, unless what that has written is gone. What was pinned stays so. */
  async #rowFor(request: FollowRequest, options: Abortable): Promise<NameFollow> {
    const { directory, ref, isPinned } = request
    const earlier = this.#rowOf(subjectOf(request))
    const isGone = directory !== undefined && !(await hasMarker(directory))
    if (earlier && !isGone && earlier.ref === ref)
      return { ...earlier, ...request, isPinned: isPinned || earlier.isPinned }

    if (earlier) await this.#end(earlier, options)
    const id = Buffer.from(this.#deps.ports.random.bytes(9)).toString('base64url')
    const bases = directory === undefined ? [] : [undefined]
    return { ...request, id, current: undefined, previous: undefined, bases, marks: [] }
  }

  /** Runs `work` while the subject's worker is stopped, and starts one afterwards if it is still followed. */
  async #exclusively<T>(subject: string, work: () => Promise<T>): Promise<T> {
    await this.#running.get(subject)?.stop()

    return await this.#turns.run(subject, async () => {
      await this.#running.get(subject)?.stop()
      try {
        return await work()
      } finally {
        const follower = this.#running.get(subject)?.follower
        this.#running.delete(subject)
        if (follower && this.#rowOf(subject)?.id === follower.follow.id) this.#run(follower)
      }
    })
  }

  async #end(follow: NameFollow, options: Ending): Promise<void> {
    const { versions, ports } = this.#deps
    await versions.end(follow, options)

    for (const table of [originalsTable(ports.store, follow), figuresTable(ports.store, follow)])
      await deleteRows(table, rowBatches(table))
    await this.#table.write([{ delete: keyOf(subjectOf(follow)) }])
  }

  #run(follower: NameFollower): void {
    if (!this.#isStarted) return

    const { clock, log } = this.#deps.ports
    const loop = new WorkerLoop({ worker: follower, clock, log })
    this.#running.set(subjectOf(follower.follow), { follower, loop, stop: () => loop.stop() })
    loop.start()
  }

  get #table(): Table {
    return this.#deps.ports.store.table('name-follows')
  }

  #rowOf(subject: string): NameFollow | undefined {
    return this.#rows().find((follow) => subjectOf(follow) === subject)
  }

  /** A damaged row is logged and skipped, so that it cannot keep the peer from starting. Its versions stay. */
  #rows(): NameFollow[] {
    return [...this.#table.range({})].flatMap(([, value]) => {
      try {
        return [followRows.decode(value)]
      } catch (error) {
        logged(this.#deps.ports.log, 'read a followed name')(error)
        return []
      }
    })
  }
}

function requireApart(path: string, followed: string): void {
  if (isWithin(path, followed) || isWithin(followed, path))
    throw new NodeError(
      'REQUEST_INVALID',
      advise`'${followed}' is followed already; '${commands.followRm(followed)}' ends that`,
    )
}
