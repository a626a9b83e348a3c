// Finding what somebody has done on this disk, and telling the folder. Whatever may have changed is looked at again just before it is
// read, alone: nothing is written out meanwhile. A file that is being written waits. Missing means deleted only where the folder above
// can be read and nothing else hides it.

import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Turns } from '../../base/turns.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { AddRun } from '../../files/add-file.ts'
import { Lanes } from '../../files/lanes.ts'
import { defaultProfile } from '../../files/profiles.ts'
import { isTemporary } from '../../files/temporary.ts'
import { type Part, partOf, symlinkBlock } from '../../files/unixfs.ts'
import { inTreeOrder } from '../map/nodes.ts'
import type { Edit, FolderState, Item } from '../types.ts'
import { isSameItem, isUntouched, itemOf } from './decide.ts'
import { Growing } from './growing.ts'
import { type Change, folderOf, type Known, type Memory, nameOf } from './known.ts'
import type { LeftOut } from './left-out.ts'
import { isHidden, type Looked, type Looking, looksAtOnce } from './looking.ts'
import type { Root } from './root.ts'
import type { Seen, UserFiles } from './user-files.ts'

export interface FindingDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  state: FolderState
  store: BlockStore
  /** Looking and writing take turns. */
  turns: Turns
  leftOut: LeftOut
  clock: Clock
  log: Log
}

/** Something that lay in the folder. */
interface Lain {
  path: string
  isFolder: boolean
}

const lainOf = ({ path, item }: Known): Lain => ({ path, isFolder: item.type === 'folder' })

export class Finding {
  readonly #deps: FindingDeps
  readonly #growing = new Growing()
  /** By path, why it is not shared. */
  readonly problems = new Map<string, string>()

  constructor(deps: FindingDeps) {
    this.#deps = deps
  }

  /** Looks at everything in a folder. Resolves to the paths that have to wait, since somebody is writing there. */
  async lookBelow(folder: string, options: Abortable = {}): Promise<string[]> {
    if (folder === '') this.problems.clear()
    return await this.#takeAll(this.#differingIn(folder, { isDeep: true }), options)
  }

  /** The same for single paths at which something may have happened. */
  async lookAt(paths: Iterable<string>, options: Abortable = {}): Promise<string[]> {
    return await this.#takeAll(this.#differingAt(paths), options)
  }

  async #takeAll(paths: AsyncIterable<string>, options: Abortable): Promise<string[]> {
    const waiting: string[] = []
    let some: string[] = []
    let most: number = limits.folderEditsAtOnce
    const take = async () => {
      const batch = some
      some = []
      if (batch.length === 0) return
      // A rule may have been added since these paths were listed.
      await this.#deps.leftOut.read(options)
      const taken = await this.#deps.turns.run(() => this.#take(batch, options))
      waiting.push(...taken.waiting)
      // Each batch writes anew the blocks of the map in which its names are. Of small files there are more in one.
      const isSmall = taken.bytes <= limits.folderEditsBytes
      most = isSmall ? Math.min(2 * most, limits.folderSmallEditsAtOnce) : limits.folderEditsAtOnce
    }
    for await (const path of paths) {
      options.signal?.throwIfAborted()
      some.push(path)
      if (some.length >= most) await take()
    }
    await take()
    return waiting
  }

  async *#differingAt(paths: Iterable<string>): AsyncGenerator<string> {
    const { files, root } = this.#deps
    const all = [...paths]
    for (let at = 0; at < all.length; at += looksAtOnce) {
      const some = all.slice(at, at + looksAtOnce)
      const seen = await files.lookAll(some.map((path) => root.at(path)))
      for (const [at, path] of some.entries()) {
        const now = seen[at]
        this.problems.delete(path)
        yield* this.#differingFrom(path, now instanceof Error ? undefined : now)
      }
    }
  }

  async *#differingFrom(path: string, now: Seen | undefined): AsyncGenerator<string> {
    const { memory, leftOut } = this.#deps
    if (path !== '' && (isTemporary(path) || leftOut.has(path, now?.kind === 'folder'))) return
    const known = path === '' ? undefined : memory.get(path)
    if (now?.kind === 'folder') {
      // What happens in a folder that is known is told by itself.
      if (path !== '' && known?.tag !== undefined && isUntouched(known.seen, now)) return
      if (path !== '') yield path
      yield* this.#differingIn(path, { isDeep: path !== '' && !known })
    } else if (known?.item.type === 'folder') yield* this.#allKnown(lainOf(known))
    else if (!(known?.tag !== undefined && now && isUntouched(known.seen, now))) yield path
  }

  /** What is not as it was, in a folder and, if `isDeep`, in all below; new folders are always looked through. */
  async *#differingIn(folder: string, { isDeep }: { isDeep: boolean }): AsyncGenerator<string> {
    const { files, memory, root, leftOut } = this.#deps
    const listed = await files.list(root.at(folder)).catch((error: unknown) => {
      // Gone since it was seen in the folder above; or it cannot be read, and then nothing in it is taken for deleted.
      if (codeOf(error) !== 'NOT_FOUND_PATH') this.problems.set(folder, sentenceOf(error))
    })
    if (!listed) return
    const { names, misnamed } = listed
    this.problems.delete(folder)
    for (const name of misnamed) this.problems.set(pathIn(folder, name), 'its name is not UTF-8: give it another one')
    if (names.some(isTemporary)) await files.removeLeftovers(root.at(folder)).catch(() => {})
    // Of what is as it was nothing is kept: a folder may have very many files.
    const unknown = new Set(names)
    const gone: Lain[] = []
    for (const some of groupsOf(memory.in(folder), looksAtOnce)) {
      const there = some.filter(({ path }) => unknown.delete(nameOf(path)))
      if (there.length < some.length) gone.push(...some.filter((known) => !there.includes(known)).map(lainOf))
      yield* this.#differingAmong(there, { isDeep })
    }
    // In any order, each batch of a large folder would write nearly all of its map anew.
    const added = unknown.size > limits.folderEditsAtOnce ? inTreeOrder(unknown) : [...unknown]
    const paths = added.values().map((name) => ({ path: pathIn(folder, name) }))
    for (const some of groupsOf(paths, looksAtOnce)) yield* this.#differingAmong(some, { isDeep })
    for (const lain of gone) if (!leftOut.has(lain.path, lain.isFolder)) yield* this.#allKnown(lain)
  }

  /** The same of some that are in the folder now. */
  async *#differingAmong(
    some: readonly (Known | { path: string; item?: undefined })[],
    { isDeep }: { isDeep: boolean },
  ): AsyncGenerator<string> {
    const { files, root, leftOut } = this.#deps
    const seen = await files.lookAll(some.map(({ path }) => root.at(path)))
    for (const [at, each] of some.entries()) {
      const [{ path }, now] = [each, seen[at]]
      const known = each.item && each
      if (now instanceof Error || isTemporary(path) || leftOut.has(path, now?.kind === 'folder')) continue
      if (now?.kind === 'other') this.problems.set(path, 'it is neither a file, nor a folder, nor a link')
      if (now?.kind === 'folder') {
        if (!(known?.tag && isUntouched(known.seen, now)) && (known?.tag || (await this.#isWorthIt(path)))) yield path
        if (isDeep || !known) yield* this.#differingIn(path, { isDeep: true })
      } else if (known?.item.type === 'folder') yield* this.#allKnown(lainOf(known))
      else if (now && now.kind !== 'other' && known && isUntouched(known.seen, now)) continue
      else if (known || (now && now.kind !== 'other')) yield path
    }
  }

  /** A folder in which there is only what is left out is none of the folder's: it stayed because of that. */
  async #isWorthIt(folder: string): Promise<boolean> {
    const { files, root, leftOut } = this.#deps
    const { names } = await files.list(root.at(folder)).catch(() => ({ names: [] }))
    return names.length === 0 || names.some((name) => !leftOut.has(`${folder}/${name}`, false) && !isTemporary(name))
  }

  /** What lay at and below a path, the deepest first: who forgets a folder must have forgotten what was in it. */
  async *#allKnown({ path, isFolder }: Lain): AsyncGenerator<string> {
    if (isFolder) for (const below of this.#deps.memory.in(path)) yield* this.#allKnown(lainOf(below))
    yield path
  }

  /** Gives the paths that have to wait, and how much has been read. */
  async #take(paths: string[], { signal }: Abortable): Promise<{ waiting: string[]; bytes: number }> {
    const { root, clock } = this.#deps
    await root.require()
    let changed = (await this.#look(paths)).filter(differs)
    if (changed.length === 0) return { waiting: [], bytes: 0 }
    const waiting: string[] = []
    const quietSinceMs = clock.nowMs() - times.folderQuietMs
    // What is missing may be on a disk that is being taken away.
    if (changed.some(({ now }) => !now || now.changedMs > quietSinceMs)) {
      await sleep(clock, times.folderQuietMs, signal)
      const before = new Map(changed.map(({ path, now }) => [path, now]))
      const again = await this.#look([...before.keys()])
      const isQuiet = ({ path, now }: Looked) => isSameLook(before.get(path), now)
      waiting.push(...again.filter((each) => !isQuiet(each)).map(({ path }) => path))
      changed = again.filter(isQuiet)
    }
    const { growing = [], resting = [] } = Object.groupBy(changed, (each) =>
      this.#growing.waits(each, clock.nowMs()) ? 'growing' : 'resting',
    )
    waiting.push(...growing.map(({ path }) => path))
    if (resting.length > 0) waiting.push(...(await this.#tell(resting, { signal })))
    return { waiting, bytes: resting.reduce((sum, { now }) => sum + (now?.sizeBytes ?? 0), 0) }
  }

  async #tell(changed: Looked[], { signal }: Abortable): Promise<string[]> {
    const { store, state, memory, root, files } = this.#deps
    using lease = store.lease('changes in a folder')
    await using writer = store.writer(lease)
    const waiting: string[] = []
    const edits: (Edit & { looked: Looked })[] = []
    const changes: Change[] = []
    {
      await using lanes = new Lanes(limits.filesInFlightMax, { signal })
      const run = new AddRun(writer, { profile: defaultProfile, signal: lanes.signal })
      const small = await this.#addSmall(run, changed)
      for (const looked of changed) {
        const { path, known, now, isMount } = looked
        if (!now || now.kind === 'other') edits.push({ path, before: known?.tag, now: undefined, looked })
        else
          await lanes.start(async () => {
            const part = small.get(path)
            const item = part ? contentOf(known, now, part) : await this.#read(run, looked, now, waiting)
            if (!item) return
            if (known?.tag !== undefined && isSameItem(known.item, item))
              changes.push({ known: { ...known, seen: now, isMount } })
            else edits.push({ path, before: known?.tag, now: item, looked })
          })
      }
      await lanes.idle()
    }
    await writer.flush({ signal })
    // What seemed to be gone may have been on a disk that was just taken away.
    await root.require()
    const tags = edits.length > 0 ? await state.edit(edits, { signal }) : []
    for (const [at, { path, now, looked }] of edits.entries()) {
      if (!now) changes.push({ forget: path })
      else changes.push({ known: { path, tag: tags[at], item: now, seen: looked.now!, isMount: looked.isMount } })
    }
    // A file that came back empty after a loss of power would seem to have been emptied by somebody.
    await this.#sync(changes, files)
    await memory.write(changes)
    return waiting
  }

  /** Small files are read together, as far as nobody is writing to them. */
  async #addSmall(run: AddRun, changed: readonly Looked[]): Promise<Map<string, Part>> {
    const { files, root } = this.#deps
    const small = changed.filter(({ now }) => now?.kind === 'file' && now.sizeBytes <= limits.inlineBytesMax)
    const found = new Map<string, Part>()
    if (small.length === 1) return found
    for (let from = 0; from < small.length; from += limits.folderEditsAtOnce) {
      const paths = small.slice(from, from + limits.folderEditsAtOnce).map(({ path }) => path)
      const parts = await files.addAll(
        run,
        paths.map((path) => root.at(path)),
      )
      for (const [at, part] of parts.entries()) {
        if (!part) continue
        this.problems.delete(paths[at]!)
        found.set(paths[at]!, part)
      }
    }
    return found
  }

  async #read(run: AddRun, { path, known }: Looked, now: Seen, waiting: string[]): Promise<Item | undefined> {
    const { files, root } = this.#deps
    if (now.kind === 'folder') return itemOf(known, now, undefined)
    const place = root.at(path)
    try {
      this.problems.delete(path)
      if (now.kind === 'file') {
        return contentOf(known, now, await files.add(run, place))
      }
      const target = await files.readLink(place)
      const block = symlinkBlock(defaultProfile, target)
      await run.put(block)
      return itemOf(known, now, { cid: block.cid, dagBytes: partOf(block, 0).tsize, sizeBytes: target.byteLength })
    } catch (error) {
      if (codeOf(error) === 'FILE_CHANGED' || codeOf(error) === 'NOT_FOUND_PATH') waiting.push(path)
      else if (codeOf(error) === 'PERMISSION' || codeOf(error) === 'DISK_FAILED')
        this.problems.set(path, sentenceOf(error))
      else throw error
      return undefined
    }
  }

  async #look(paths: readonly string[]): Promise<Looked[]> {
    const looked = await this.#deps.looking.at(paths)
    for (const each of looked) if (isHidden(each)) this.problems.set(each.path, each.why)
    return looked.flatMap((each) =>
      isHidden(each) || this.#deps.leftOut.has(each.path, each.now?.kind === 'folder') ? [] : [each],
    )
  }

  async #sync(changes: readonly Change[], files: UserFiles): Promise<void> {
    const { root, clock } = this.#deps
    const sinceMs = clock.nowMs() - times.folderWrittenBackMs
    const isFresh = ({ seen }: Known) => seen.kind !== 'link' && seen.changedMs > sinceMs
    const fresh = changes.flatMap((change) => ('known' in change && isFresh(change.known) ? [change.known.path] : []))
    await files.syncAll(fresh.map((path) => root.at(path))).catch(() => {})
    await using lanes = new Lanes(limits.filesInFlightMax, {})
    for (const path of new Set(fresh.map(folderOf))) await lanes.start(() => files.sync(root.at(path)).catch(() => {}))
    await lanes.idle()
  }
}

function* groupsOf<T>(items: Iterable<T>, size: number): Generator<T[]> {
  let group: T[] = []
  for (const item of items) {
    group.push(item)
    if (group.length < size) continue
    yield group
    group = []
  }
  if (group.length > 0) yield group
}

function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`
}

function contentOf(known: Known | undefined, now: Seen, { cid, tsize, sizeBytes }: Part): Item {
  return itemOf(known, now, { cid, dagBytes: tsize, sizeBytes })
}

function differs({ known, now }: Looked): boolean {
  if (!now || now.kind === 'other') return known !== undefined
  return !(known?.tag !== undefined && isUntouched(known.seen, now))
}

function isSameLook(before: Seen | undefined, now: Seen | undefined): boolean {
  return now && before ? isUntouched(before, now) : now === before
}
