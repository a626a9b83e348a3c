// Names that keep their content. A write pins its content with a request of its own, and then sets the name by
// compare-and-set. It is stored before either, so that the requests that it leaves obsolete are ended even after a
// crash: the previous content's if it has won, and its own if it has not (name-release.ts).
//
// Outside a cluster, pins have no requests. A root is marked instead as kept only for names, and any other pinning
// removes that mark.
import { CID } from 'multiformats/cid'
import { option } from '../../../../advice/option.ts'
import type { NameInfo } from '../../../../api/names.ts'
import type { LongOptions } from '../../../../api/operation.ts'
import type { PinInfo } from '../../../../api/pins.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { codeOf } from '../../../../base/errors.ts'
import { logged } from '../../../../base/failures.ts'
import type { Random } from '../../../../base/random.ts'
import { advise, type Sentence } from '../../../../base/suggestions.ts'
import { TurnsByKey } from '../../../../base/turns.ts'
import { nameLabelPrefix, newNameTag, tagsOfName } from '../../../../content/pins/name-tags.ts'
import { fileTreeName } from '../../../../content/records/name-keys.ts'
import { targetsOf } from '../../../../content/records/name-targets.ts'
import { requireName, type SetOptions } from '../../../../content/records/names.ts'
import type { BlockWriter } from '../../../../core/ports.ts'
import type { Ref } from '../../../../core/ref.ts'
import { counted } from '../../../../core/units.ts'
import { NodeError } from '../../../home/errors.ts'
import { requireRecords } from '../../../node/membership.ts'
import { missingPath, pathsNamedIn } from '../../../node/named-content.ts'
import { operationLimits } from '../../limits.ts'
import { contentOf } from '../../reading/content.ts'
import type { KeyOptions } from '../../reading/reading.ts'
import { removeLocalRoot } from '../local-pins.ts'
import { withNote } from '../pin-notes.ts'
import type { PinRequestOptions } from '../pin-request.ts'
import { copiesAdded } from '../pin-results.ts'
import { keepParents, resolveWithParents } from '../pinned-path.ts'
import { clusterPins } from '../pinning-deps.ts'
import { pinContent } from '../pins.ts'
import { waitForCopies } from '../wait-for-copies.ts'
import { type NameWrite, nameWriteRows } from './jobs.ts'
import { NameRelease } from './name-release.ts'
import { namedPartInTheWay, type Replacing } from './named-parts.ts'
import { type Obstacle, obstacleOf, Retries } from './retries.ts'
import { nameInTheWay, type SuccessorDeps, statusIfPinned, waitBriefly } from './successor.ts'

interface NamingOptions {
  name?: string | undefined
  ifVersion?: string | undefined
  w?: SetOptions['w']
  merge?: boolean | undefined
  /** For a name that changes all the time: its previous content ends at once, and does not go to the trash. */
  skipsTrash?: boolean | undefined
}

type WriteOptions = PinRequestOptions & KeyOptions & LongOptions & NamingOptions

interface Named {
  written: NameInfo
  pinned: PinInfo
  /** Why the previous content is still pinned. */
  note?: string | undefined
}

type Kept = ReturnType<typeof copiesAdded> & { cid: string; version?: string }

type PinnedWrite = NameWrite & { request: NonNullable<NameWrite['request']> }

/** Throws KEY_INVALID and REQUEST_INVALID, before any work is done. */
export function requireValidNaming(options: WriteOptions & { pin?: boolean | undefined }): void {
  const refusal = (why: Sentence): NodeError => new NodeError('REQUEST_INVALID', why)

  if (options.name === undefined) {
    if (options.ifVersion !== undefined)
      throw refusal(advise`${option('ifVersion')} applies only together with ${option('name')}`)
    return
  }

  requireName(options.name)
  if (options.pin === false) throw refusal(advise`${option('name')} always pins the content`)
  if (options.expiresMs !== undefined)
    throw refusal(advise`content with ${option('name')} cannot expire: it is kept until the name changes`)
}

function unknownIfUnanswered(error: unknown): 'unknown' {
  if (codeOf(error) !== 'PINS_UNREACHED') throw error
  return 'unknown'
}

export class NamedPins {
  readonly pending: Retries<NameWrite>
  readonly #deps: SuccessorDeps & { random: Random }
  /** Outside a cluster: keeps a release from coming between the pinning of a root and its naming. */
  readonly #rootTurns = new TurnsByKey<string>()

  constructor(deps: SuccessorDeps & { random: Random }) {
    this.#deps = deps
    this.pending = new Retries({
      name: 'pins of names',
      table: deps.store.table('name-writes'),
      rows: nameWriteRows,
      keyOf: ({ request }) => request?.tag ?? Buffer.from(deps.random.bytes(12)).toString('base64url'),
      attempt: (write, signal) => this.#release(write, { signal }),
      statusOf: (count) => `${counted(count, 'write of a name has', 'writes of names have')} pins left to release`,
      clock: deps.clock,
      log: deps.log,
    })
  }

  /**
   * Pins a DAG whose blocks are all stored here and leased, and waits for the copies that the options ask for. With the
   * option `name`, only that name keeps it.
   */
  async pin(root: CID, options: WriteOptions, stored: { dagBytes?: number; writer?: BlockWriter } = {}): Promise<Kept> {
    const { name, signal } = options
    const cid = root.toString()

    if (name === undefined) {
      const pinning = this.#deps.pinning()
      const pinned = await pinContent(pinning, root, options, { ...stored, signal })
      const settled = await waitForCopies(pinning, root, options, { ...options, pinned })
      return { cid, ...copiesAdded(settled ?? pinned) }
    }

    await stored.writer?.flush({ signal })
    const { written, pinned, note } = await this.set(name, { root, value: cid }, options)
    return withNote<Kept>({ cid, ...copiesAdded(pinned), version: written.version }, note)
  }

  /**
   * Pins a DAG whose blocks are all stored here and leased, and sets the name to `value`, which begins with its root.
   * Throws what `pinContent`, `waitForCopies` and a strict write throw.
   */
  async set(name: string, { root, value }: { root: CID; value: string }, options: WriteOptions): Promise<Named> {
    const { names } = requireRecords(this.#deps.needOnline().components)
    const { ifVersion, signal } = options
    await this.#deps.needOnline().folders?.words.requireFreeForName(name, options)
    await this.#deps.pinning().beforeNaming?.(name, value, { signal })

    for (let attempt = 1; ; attempt++) {
      const before = await names.current(name, { ifVersion, signal })

      try {
        return await this.#replace(before, { root, value }, options)
      } catch (error) {
        // The next read tells whether the caller's own condition still holds.
        const mayRepeat = codeOf(error) === 'VERSION_MISMATCH' && attempt < operationLimits.namedWriteAttemptsMax
        if (!mayRepeat) throw error
      }
    }
  }

  /**
   * Runs a write that makes no pin, and releases what the name kept before. `write` must pass its argument on as the
   * option `onReplacing`. With `waits`, the first attempt is made before this returns.
   */
  async around(
    name: string,
    { waits = false, isByKey = false, signal }: KeyOptions & Abortable & { waits?: boolean },
    write: (onReplacing: NonNullable<SetOptions['onReplacing']>) => Promise<NameInfo>,
  ): Promise<NameInfo> {
    const jobs = new Map<string, NameWrite>()

    const onReplacing = (values: string[]): void => {
      for (const cid of targetsOf({ value: null, conflicts: values }).map(String)) {
        if (jobs.has(cid)) continue

        const write = { name: name.normalize('NFC'), previous: [cid], request: undefined }
        const job = { ...write, isOffloaded: false, isByKey, skipsTrash: false }
        jobs.set(cid, job)
        this.pending.store(job).catch(logged(this.#deps.log, 'store the write of a name'))
      }
    }

    try {
      const written = await write(onReplacing)
      if (!waits) return written

      for (const job of jobs.values()) await this.#finish(job, () => this.#release(job, { written, signal }), signal)
      return written
    } finally {
      for (const job of jobs.values()) this.pending.takeOver(job)
    }
  }

  async #replace(before: NameInfo, content: { root: CID; value: string }, options: WriteOptions): Promise<Named> {
    const { name, version } = before
    const { isByKey = false, offload: isOffloaded = false, skipsTrash, signal } = options
    const cid = content.root.toV1().toString()
    const request = { cid, tag: newNameTag(name, version, this.#deps.random), version }
    const write = { name, previous: targetsOf(before).map(String), request, isOffloaded, isByKey, skipsTrash }

    const { pinOptions, keepsPrevious } = await this.#inherit(write, options)

    try {
      await this.pending.store(write)
      const { written, pinned } = await this.#pinAndSet(write, content, pinOptions)

      const obstacle = await this.#finish(
        write,
        async () => {
          const lack = keepsPrevious ? await this.#waitForCopies(write, { copies: pinned.copies, signal }) : undefined
          return lack ?? (await this.#release(write, { written, signal }))
        },
        signal,
      )

      // Once a later write has released this content too, the delay is no longer this caller's concern.
      const isDelayed = keepsPrevious && obstacle !== undefined
      const isNoteworthy = isDelayed && !(await this.#isReleased(content.root, { signal }))
      const note = isNoteworthy ? `the previous content stays pinned for now: ${obstacle}` : undefined
      return { written, pinned, note }
    } finally {
      this.pending.takeOver(write)
    }
  }

  /**
   * As with `replaces`, the new pin gets at least the copies of the previous one, and may get its holders. A pin that
   * exists already keeps its label.
   */
  async #inherit(
    { name, previous, request }: PinnedWrite,
    options: WriteOptions,
  ): Promise<{ pinOptions: WriteOptions; keepsPrevious: boolean }> {
    const pinning = this.#deps.pinning()
    const pins = clusterPins(pinning)
    const { signal } = options
    const [old] = previous

    const [existing, replaced] = await Promise.all([
      pins?.requestsOf(CID.parse(request.cid), { signal }).catch(unknownIfUnanswered),
      old === undefined ? undefined : pins?.requestsOf(CID.parse(old), { signal }),
    ])

    // The result of an operation with `name` is most likely new, while a CID that is given may well be a user's pin.
    const mayHaveLabel = existing === 'unknown' ? options.name === undefined : existing?.label !== undefined
    const defaultLabel = mayHaveLabel ? undefined : nameLabelPrefix + name
    const pinOptions = { defaultLabel, ...options, replaces: old }

    const hasPreviousRequest = replaced !== undefined && tagsOfName(replaced.ids, name).length > 0
    if (hasPreviousRequest && replaced.copies > pinning.copies) pinOptions.copies ??= replaced.copies

    return { pinOptions, keepsPrevious: hasPreviousRequest && old !== request.cid }
  }

  async #pinAndSet(
    write: PinnedWrite,
    { root, value }: { root: CID; value: string },
    options: WriteOptions,
  ): Promise<Named> {
    const { names } = this.#deps.needOnline().components
    const pinning = this.#deps.pinning()
    const { cid, tag, version } = write.request
    const { w, merge, signal } = options
    let mayHaveHappened = false

    const run = async (): Promise<Named> => {
      const first = await pinContent(pinning, root, options, { tag, signal })
      const pinned = (await waitForCopies(pinning, root, options, { ...options, pinned: first })) ?? first

      mayHaveHappened = true
      const conditions = { ifVersion: version, isExact: true, ...(w !== undefined && { w }), ...(merge && { merge }) }
      return { written: await names.set(write.name, value, { ...conditions, signal }), pinned }
    }

    try {
      return await (clusterPins(pinning) ? run() : this.#rootTurns.run(cid, run))
    } catch (error) {
      const hasLost = !mayHaveHappened || codeOf(error) === 'VERSION_MISMATCH'
      if (hasLost && !signal?.aborted) await this.#finish(write, () => this.#withdraw(write, { signal }), signal)
      throw error
    }
  }

  async #waitForCopies(write: PinnedWrite, options: Abortable & { copies: number }): Promise<Obstacle | undefined> {
    try {
      return await waitBriefly(this.#deps, CID.parse(write.request.cid), { ...write, ...options })
    } catch (error) {
      // A later write has replaced and released the content already.
      if (codeOf(error) === 'NOT_KEPT') return undefined
      throw error
    }
  }

  async #isReleased(root: CID, options: Abortable): Promise<boolean> {
    return await statusIfPinned(this.#deps, root, options).then(
      (status) => status === undefined,
      () => false,
    )
  }

  /** Makes the caller's own attempt. If that fails, the job stays for the background. */
  async #finish(
    write: NameWrite,
    attempt: () => Promise<Obstacle | undefined>,
    signal: AbortSignal | undefined,
  ): Promise<Obstacle | undefined> {
    const obstacle = await attempt().catch((error) => obstacleOf(error, signal))
    if (obstacle === undefined) await this.pending.remove(write)

    return obstacle
  }

  #withdraw(write: NameWrite, options: Abortable): Promise<Obstacle | undefined> {
    if (!clusterPins(this.#deps.pinning())) return this.#releaseRoots(write, options)

    return new NameRelease(this.#deps, write, options).withdraw()
  }

  /** `written` is the result of the write, if it is known to have happened. */
  async #release(
    write: NameWrite,
    { written, signal }: Abortable & { written?: NameInfo },
  ): Promise<Obstacle | undefined> {
    if (!clusterPins(this.#deps.pinning())) return await this.#releaseRoots(write, { signal })

    const keepPart = this.#keeperOfParts(write, { signal })
    return await new NameRelease(this.#deps, write, { madeVersion: written?.version, keepPart, signal }).run()
  }

  /**
   * An old root of the file tree must not wait for a name, since it would keep and serve all that is removed later. So
   * the tree pins a named part instead, and releases it like an earlier value, once no name points to it.
   */
  #keeperOfParts(write: NameWrite, options: Abortable): Replacing['keepPart'] {
    if (write.name !== fileTreeName) return undefined

    return (root) => this.#rootTurns.run(root.toV1().toString(), () => this.#pinPart(write, root, options))
  }

  async #pinPart({ name, isByKey }: NameWrite, root: CID, { signal }: Abortable): Promise<void> {
    const { readable, needOnline, random } = this.#deps
    const pinning = this.#deps.pinning()
    using lease = readable.lease('named part', { isForPin: true })
    await using content = contentOf({ store: readable, online: needOnline() }, { root, lease, signal })
    if (clusterPins(pinning)) await content.fetchDag(root, { signal })

    const cid = root.toV1().toString()
    const job = { name, previous: [cid], request: undefined, isOffloaded: false, isByKey, skipsTrash: false }
    // No write expects this version, so the request is obsolete from the start.
    const tag = newNameTag(name, 'part', random)

    try {
      await this.pending.store(job)
      await pinContent(pinning, root, { isOwn: true }, { tag, signal })
    } finally {
      this.pending.takeOver(job)
    }
  }

  /** Outside a cluster: pins what a name's `ROOT/path` leads to, and keeps the directories above it without their files. */
  async #keepPath(write: NameWrite, ref: Ref, options: Abortable): Promise<void> {
    const { store, readable } = this.#deps
    const target = await resolveWithParents(readable, ref, options).catch(missingPath)
    if (!target) return

    // A release finds the name only through the path, so it must not come in between.
    await this.#rootTurns.run(target.cid.toV1().toString(), async () => {
      if (!store.pins.get(target.cid)?.recursive) await this.#pinPart(write, target.cid, options)
      await keepParents(this.#deps.pinning(), target, options)
    })
  }

  /** Outside a cluster: removes the write's roots that are kept only for names, unless a name points to them. */
  async #releaseRoots(write: NameWrite, options: Abortable): Promise<Obstacle | undefined> {
    const { name, previous, request, skipsTrash } = write
    const { store } = this.#deps
    const { components } = this.#deps.needOnline()
    const { names } = requireRecords(components)
    // A home directory that also has a cluster's content serves no paths, so there a name needs its whole root.
    const mayKeepPaths = name === fileTreeName && components.servedContent.kind === 'pins'

    const release = async (cid: CID): Promise<Obstacle | undefined> => {
      if (!store.pins.get(cid)?.isForNames) return undefined

      // This read also completes a write that a crash has interrupted.
      const current = await names.current(name, options)
      const isReplaced = current.value !== null || current.conflicts.length > 0
      if (targetsOf(current).some((target) => target.equals(cid.toV1()))) return undefined

      const named = await nameInTheWay(this.#deps, cid, options)
      const paths = named !== undefined && mayKeepPaths ? await pathsNamedIn(components, cid, options) : undefined
      if (named !== undefined && !paths) {
        // The next write of that name releases the root.
        for await (const _name of names.pointingAt(cid, options)) return undefined
        return named
      }

      const successor = targetsOf(current).find((target) => store.pins.get(target)?.recursive)
      const replacing = { ...options, old: cid, successor, keepPart: this.#keeperOfParts(write, options) }
      const obstacle = await namedPartInTheWay(this.#deps, replacing)
      if (obstacle !== undefined) return obstacle

      for (const ref of paths ?? []) await this.#keepPath(write, ref, options)

      // There is no trash here, so a tree that was replaced as a whole gets the grace period of its items.
      if (name === fileTreeName && !skipsTrash) await store.spareRemoved([cid], 0)
      await removeLocalRoot(this.#deps.pinning(), cid, { isForNames: true, isReplaced })
      return undefined
    }

    for (const cid of [...previous, ...(request ? [request.cid] : [])]) {
      const obstacle = await this.#rootTurns.run(cid, () => release(CID.parse(cid)))
      if (obstacle !== undefined) return obstacle
    }
    return undefined
  }
}
