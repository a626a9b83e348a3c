// Writing out what others changed. What is to be done is put on a durable list first; then files are fetched and written beside their
// places, many at a time, and each takes its place when it is whole. One that nobody has now, or that cannot be written, waits and
// holds up no other.

import { type Abortable, abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { limits } from '../../../core/limits.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-file.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { requirePath } from '../../../content/files/write/names.ts'
import { longNamesIn } from '../../map/names.ts'
import type { Changes, DiskStatus, Wanted } from '../../types.ts'
import type { Asides } from './asides.ts'
import { ownersMode, stepTo } from '../decide.ts'
import { DirectoryMoves, type DirectoryMovesDeps } from './directory-moves.ts'
import { type Change, folderOf, versionOf } from '../index/file-index.ts'
import { inUse, isHidden } from '../fs/inspector.ts'
import { Parents } from './parents.ts'
import { PathSet } from '../holds/path-set.ts'
import { Postponed } from './postponed.ts'
import { Receiving, type ReceivingDeps } from './downloader.ts'
import { bringTogether, isSmall, type SmallWanted } from './small-files.ts'
import type { Seen } from '../fs/user-files.ts'
import { groupsOf } from '../scan/walk.ts'

export interface WritingDeps extends ReceivingDeps, DirectoryMovesDeps {
  setAside: Asides
  /** Is told of paths that somebody has changed, which must be looked at before anything can be written there. */
  onChanged: (path: string) => void
  /** Is told when there may be something to do again. */
  onFree: () => void
}

interface UnderWay {
  stop: AbortController
  ended: Promise<void>
  /** With others, which go on when this one is outdated. */
  isTogether: boolean
  isOutdated: boolean
}

export class Writing implements AsyncDisposable {
  readonly #deps: WritingDeps
  readonly #underWay = new Map<string, UnderWay>()
  /** Small files that could not be had with others. */
  readonly #alone = new Set<string>()
  /** Files that are being fetched and written; those that only wait to take their places are not among them. */
  readonly #running = { large: 0, small: 0 }
  /** Resolves when one of them is written, or in its place. */
  #nextDone = Promise.withResolvers<void>()
  readonly #postponed: Postponed
  readonly #parents: Parents
  readonly #receiving: Receiving
  readonly directoryMoves: DirectoryMoves
  /** A write has found the disk full since space was last made. */
  #needsSpace = false

  constructor(deps: WritingDeps) {
    this.#deps = deps
    this.#postponed = new Postponed(deps.clock, (path) => deps.memory.wanted(path) !== undefined)
    this.#parents = new Parents(deps)
    this.#receiving = new Receiving(deps)
    this.directoryMoves = new DirectoryMoves(deps)
    deps.memory.onWrite((change) => {
      if ('done' in change) this.#postponed.delete(change.done)
      else if ('released' in change && this.#postponed.delete(change.released)) deps.onFree()
    })
  }

  get missing(): DiskStatus['missing'] {
    const { files, bytes, others } = this.#deps.memory.missing
    return { files: files || others, bytes, why: this.#postponed.commonestReason, cause: this.#postponed.cause }
  }

  /** True while something is on the list that has not failed yet. */
  get isBusy(): boolean {
    const { files, others } = this.#deps.memory.missing
    return files + others > this.#postponed.size
  }

  /** True while a write is on its first or second attempt, or has been told to try again. Later attempts rarely end better. */
  get isTrying(): boolean {
    const isEarly = (path: string): boolean => (this.#postponed.get(path)?.failures ?? 0) < 2
    return this.#underWay.keys().some(isEarly) || this.#postponed.values().some(({ untilMs }) => untilMs === 0)
  }

  whyUnwritten(path: string): string | undefined {
    const { memory, leftOut } = this.#deps
    if (!leftOut.selected.has(path)) return undefined
    if (leftOut.ignores(path, false)) return 'an ignore rule excludes it'
    const known = memory.get(path)
    if (!known || memory.wanted(path)) return this.#postponed.get(path)?.why ?? 'it is not written yet'
    return known.losses?.includes('journal') ? 'the journal of a database is never written to a directory' : undefined
  }

  get underWay(): number {
    return this.#underWay.size
  }

  /** Puts on the list what has changed in the folder's state. */
  async takeOn({ signal }: Abortable = {}): Promise<void> {
    const { state, memory, turns, leftOut } = this.#deps
    const enters = (directory: string): boolean => leftOut.selected.has(directory)
    await turns.run(async () => {
      let listed: Changes
      do listed = state.changes({ signal, isAll: leftOut.areNew, enters })
      while (await this.#deps.selectionMoves.followFolder())
      const { root, isAll, wanted: all } = listed
      if (root === '' || (root === state.done && !isAll)) return await leftOut.settled()
      // Nearly always nothing is on the list, and of all there is nearly all is there: it is not looked for one by one.
      const hasWanted = memory.hasWanted
      let changes: Change[] = []
      for await (const wanted of isAll ? withRest(this.#deps, all, { signal }) : all) {
        const { path, item, tag } = wanted
        const old = hasWanted ? memory.wanted(path) : undefined
        // The removal of a deselected file stays on the list.
        if (old && !old.item && !leftOut.selected.has(path) && memory.get(path)) continue
        const isSettled = !leftOut.selected.has(path) || leftOut.has(path, item?.type === 'folder')
        const known = isSettled ? undefined : memory.get(path)
        const isThere = isSettled || (item ? known?.tag === tag : !known)
        // A later edit must not spread the mode that this disk happens to show.
        if (isThere && known && item && versionOf(known) !== versionOf(wanted))
          changes.push({ known: { ...known, item } })
        if (isThere && !old) continue
        changes.push(isThere ? { done: wanted.path } : { wanted })
        this.#postponed.delete(wanted.path)
        const underWay = this.#underWay.get(wanted.path)
        if (underWay?.isTogether) underWay.isOutdated = true
        else underWay?.stop.abort(new Error('there is a newer version'))
        if (changes.length < limits.folderEditsAtOnce) continue
        await memory.write(changes)
        changes = []
      }
      if (changes.length > 0) await memory.write(changes, { isDeferred: changes.every((one) => this.#replaces(one)) })
      await state.written(root)
      await leftOut.settled()
    })
  }

  /** A file is replaced only after a durable note about the old one, which commits the list too. */
  #replaces(change: Change): boolean {
    if (!('wanted' in change)) return false
    const [{ item }, old] = [change.wanted, this.#deps.memory.get(change.wanted.path)?.item]
    return this.#deps.mode === 'both' && item?.type === 'file' && old?.type === 'file' && !old.cid.equals(item.cid)
  }

  /** Begins what can begin. Resolves to when there is more to do; undefined if nothing waits for a time. */
  async work({ signal }: Abortable = {}): Promise<number | undefined> {
    const { memory, clock } = this.#deps
    let nextMs: number | undefined
    const isDue = ({ path }: Wanted) => {
      signal?.throwIfAborted()
      if (this.#underWay.has(path)) return false
      const untilMs = this.#postponed.get(path)?.untilMs ?? 0
      if (untilMs <= clock.monotonicMs()) return true
      nextMs = Math.min(nextMs ?? Number.POSITIVE_INFINITY, untilMs)
      return false
    }
    await this.#checkInUse()
    await this.directoryMoves.follow(this.#parents, (path) => this.#underWay.has(path))
    // What goes makes room for what comes.
    let hasRemoved = false
    for (const going of groupsOf(memory.allGoing().filter(isDue), limits.folderSmallEditsAtOnce)) {
      await this.#remove(going)
      if (await this.#parents.listLeftBehind(going)) this.#deps.onFree()
      hasRemoved ||= going.some(({ path }) => !this.#postponed.has(path))
    }
    if (hasRemoved) this.#postponed.retry(this.#postponed.failedWith('DISK_FULL', 'TARGET_EXISTS'))
    let small: SmallWanted[] = []
    let smallBytes = 0
    const beginSmall = async () => {
      while (this.#underWay.size + small.length > limits.folderFilesUnderWay)
        await abortable(this.#nextDone.promise, signal)
      this.#beginTogether(small)
      small = []
      smallBytes = 0
    }
    const breaks = new Breaks(clock)
    for (const wanted of memory.allComing()) {
      await breaks.due({ signal })
      const { item } = wanted
      if (!item || !isDue(wanted)) continue
      try {
        requirePath(wanted.path, platform.name)
        // Otherwise each attempt would write the whole file before the disk refuses its name.
        if (longNamesIn(wanted.path).length > 0) await this.#deps.files.look(this.#deps.root.at(wanted.path))
      } catch (error) {
        this.#postpone(wanted.path, error)
        continue
      }
      if (isSmall(wanted) && this.#comesAnew(wanted)) {
        small.push(wanted)
        smallBytes += wanted.item.sizeBytes
        if (small.length >= limits.folderSmallTogether || smallBytes >= limits.folderSmallTogetherBytes)
          await beginSmall()
        continue
      }
      const isLarge =
        item.type !== 'folder' && item.sizeBytes > limits.folderLargeFileBytes && !this.#deps.setAside.sourceOf(wanted)
      if (isLarge && this.#running.large >= limits.folderLargeFilesAtOnce) continue
      while (this.#running.small >= limits.folderFilesAtOnce || this.#underWay.size >= limits.folderFilesUnderWay)
        await abortable(this.#nextDone.promise, signal)
      const ended = this.#begin(wanted, isLarge)
      // Nothing can be written into a directory before it has replaced the file of its name.
      if (item.type === 'folder' && (memory.get(wanted.path)?.item.type ?? 'folder') !== 'folder')
        await abortable(ended, signal)
    }
    if (small.length > 0) await beginSmall()
    return nextMs === undefined ? undefined : Math.max(0, nextMs - clock.monotonicMs())
  }

  /** After `work`, which has taken the set-aside files that renames need. Returns whether there is more to try at once. */
  async tidy(options: Abortable): Promise<boolean> {
    if (this.#underWay.size === 0) await this.#parents.release()
    const needsSpace = this.#needsSpace
    this.#needsSpace = false
    const hasFreed = await this.#deps.setAside.tidy({ ...options, needsSpace })
    await this.#deps.rolledBack.afterWriting()
    return hasFreed && this.#postponed.retry(this.#postponed.failedWith('DISK_FULL'))
  }

  /** Asks first, so that a new version is not written again and again beside a file that stays open. */
  async #checkInUse(): Promise<void> {
    const { looking } = this.#deps
    const paths = this.#postponed.failedWith('FILE_IN_USE')
    if (!paths.some((path) => this.#postponed.isDue(path))) return
    const used = await looking.inUse((await looking.at(paths)).flatMap((each) => (isHidden(each) ? [] : [each])))
    for (const path of used) this.#postponed.fail(path, inUse(path))
  }

  /** The deepest first: a folder that still has something in it stays. */
  async #remove(gone: readonly Wanted[]): Promise<void> {
    const byDepth = [...Map.groupBy(gone, ({ path }) => path.split('/').length)].sort(([a], [b]) => b - a)
    for (const [, level] of byDepth)
      for (let at = 0; at < level.length; at += limits.folderEditsAtOnce)
        await Promise.all(level.slice(at, at + limits.folderEditsAtOnce).map((wanted) => this.#begin(wanted, false)))
  }

  /** What had to wait for these paths to be looked at need not wait any more; false if nothing had to. */
  looked(paths: Iterable<string>): boolean {
    return this.#postponed.retry(Array.from(paths).filter((path) => this.#postponed.get(path)?.code !== 'FILE_IN_USE'))
  }

  /** Nothing waits for its time any more. */
  retryAll(): void {
    this.#postponed.retry(this.#postponed.keys())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const all = [...this.#underWay.values()]
    for (const { stop } of all) stop.abort(new DOMException('the folder is being closed', 'AbortError'))
    await Promise.all(all.map(({ ended }) => ended))
    await this.#parents.release().catch(() => {})
  }

  #isDone(): void {
    this.#nextDone.resolve()
    this.#nextDone = Promise.withResolvers()
    if (this.#underWay.size === 0 && this.#deps.readOnly.paths.length > 0) this.#deps.onFree()
  }

  #comesAnew(wanted: Wanted): boolean {
    const { path } = wanted
    if (this.#deps.setAside.sourceOf(wanted) || this.#deps.held.has(path)) return false
    return this.#deps.mode !== 'receive' && !this.#alone.has(path) && !this.#deps.memory.get(path)
  }

  #beginTogether(all: SmallWanted[]): void {
    const stop = new AbortController()
    const deps = { ...this.#deps, needFolder: (folder: string) => this.#parents.need(folder) }
    const end = (failed: ReadonlyMap<string, unknown>) => {
      for (const { path } of all) if (!failed.has(path)) this.#postponed.delete(path)
      for (const [path, error] of failed) this.#postpone(path, error)
    }
    const ended = bringTogether(deps, all, { signal: stop.signal })
      .then(end, () => {
        for (const { path } of all) this.#alone.add(path)
        underWay.isOutdated = true
      })
      .finally(() => {
        for (const { path } of all) this.#underWay.delete(path)
        this.#isDone()
        if (underWay.isOutdated || all.some(({ path }) => this.#postponed.has(path))) this.#deps.onFree()
      })
    const underWay: UnderWay = { stop, ended, isTogether: true, isOutdated: false }
    for (const { path } of all) this.#underWay.set(path, underWay)
  }

  #begin(wanted: Wanted, isLarge: boolean): Promise<void> {
    const { path } = wanted
    const stop = new AbortController()
    const kind = isLarge ? 'large' : 'small'
    let isWritten = false
    const onWritten = () => {
      if (!isWritten) this.#running[kind]--
      isWritten = true
      this.#isDone()
    }
    this.#running[kind]++
    const ended = this.#bringAbout(wanted, stop.signal, onWritten)
      .then(
        () => {
          this.#postponed.delete(path)
          this.#alone.delete(path)
        },
        (error: unknown) => {
          if (!stop.signal.aborted) this.#postpone(path, error)
        },
      )
      .finally(() => {
        this.#underWay.delete(path)
        onWritten()
        if (isLarge || stop.signal.aborted || this.#postponed.has(path)) this.#deps.onFree()
      })
    this.#underWay.set(path, { stop, ended, isTogether: false, isOutdated: false })
    return ended
  }

  async #bringAbout(wanted: Wanted, signal: AbortSignal, onWritten: () => void): Promise<void> {
    const { files, root, memory, state, mode, held, onChanged } = this.#deps
    const { path, item } = wanted
    if (held.has(path)) await held.admit(wanted).then(() => onChanged(path))
    const known = memory.get(path)
    // Where nothing was known to be nothing is, nearly always, and it is looked at again before anything is put there.
    const now = known || mode === 'receive' ? await files.look(root.at(path)) : undefined
    // The log of a database is looked at when its turn has come.
    const step = item && stepTo(wanted, known, now && { ...now, journal: known?.seen.journal })
    const needsBytes = step === 'put' || step === 'replace'
    if (item?.type === 'file' && needsBytes && (await this.#move(wanted, { mode: ownersMode(item) }, onWritten))) return
    // What was changed here is told to nobody: it makes room, unless it is what shall be there.
    const isInTheWay = step === 'look' && mode === 'receive' && !(await this.#isThere(wanted, now))
    if (item && (needsBytes || isInTheWay)) {
      await this.#parents.need(folderOf(path))
      if (item.type === 'link') await state.bring(item.cid, { signal })
      if (item.type === 'file')
        return await this.#receiving.receive(wanted, item, { signal, onWritten, isRetry: this.#postponed.has(path) })
    }
    await this.#deps.placing.place(wanted)
  }

  /** True, and known from then on, if a file that nobody has told of has the content that shall be there. */
  async #isThere({ path, item, tag }: Wanted, now: Seen | undefined): Promise<boolean> {
    const { files, root, memory, turns, storage } = this.#deps
    if (item?.type !== 'file' || now?.kind !== 'file' || now.sizeBytes !== item.sizeBytes) return false
    const run = new AddRun(discardingWriter, { profile: defaultProfile })
    const { cid } = await files.add(run, root.at(path))
    if (!cid.equals(item.cid)) return false
    await storage.record([storage.at(path, item)])
    await turns.run(() => memory.write([{ known: { path, tag, item, seen: now, isMount: false } }]))
    return true
  }

  /** A rename arrives as a deletion and a new file. True if the deleted file has been moved to the new path. */
  #move(wanted: Wanted, attributes: { mode: number }, onWritten: () => void): Promise<boolean> {
    const { setAside, files, placing } = this.#deps
    return setAside.reuse(wanted, async (path, aside) => {
      await this.#parents.need(folderOf(wanted.path))
      await files.setAttributes(path, attributes)
      onWritten()
      // From one disk to another it has to be written.
      return await placing
        .place(wanted, { path, isSynced: true, aside })
        .catch((error: unknown) => (codeOf(error) === 'DISK_FAILED' ? false : Promise.reject(error)))
    })
  }

  #postpone(path: string, error: unknown): void {
    const { log, onChanged } = this.#deps
    this.#postponed.fail(path, error)
    if (codeOf(error) === 'DISK_FULL') this.#needsSpace = true
    log.debug(`'${path}' of a folder waits: ${sentenceOf(error)}`)
    if (codeOf(error) === 'FILE_CHANGED') onChanged(path)
  }
}

/** What does not come among all that shall be there shall go. */
async function* withRest(
  { memory, clock }: WritingDeps,
  all: AsyncIterable<Wanted>,
  options: Abortable,
): AsyncGenerator<Wanted> {
  const [listed, breaks] = [new PathSet(), new Breaks(clock)]
  for await (const wanted of all) {
    yield wanted
    listed.add(wanted.path)
  }
  for (const path of memory.paths()) {
    await breaks.due(options)
    if (!listed.has(path)) yield { path, item: undefined, tag: undefined }
  }
}
