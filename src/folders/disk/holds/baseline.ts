// Compares the files that are already in a directory with the folder, before the first scan. Without that, deleted files would
// return and old copies would displace current ones. It fills the disk's index, holds files and renames conflict copies as
// existing.ts decides. It deletes nothing, and can be repeated after a crash.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-file.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { symlinkBlock } from '../../../content/files/unixfs/unixfs.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { conflictName } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import { parseTag } from '../../map/tags.ts'
import type { Comparison, DiskOptions, HoldReason, PathVersion, SharedLookup } from '../../types.ts'
import { baselineOver, closedIndex, pendingKey, type Relocation, relocationOf, saveIndex } from '../index/closed-index.ts'
import { isUntouched } from '../decide.ts'
import { type Existing, fateOf, needsHash } from './existing-files.ts'
import { unseen } from './held-files.ts'
import { type Change, folderOf, type Known, type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { isHidden, type Looked, looksAtOnce, pathIn } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import { toBeRead } from './bit-rot.ts'
import type { Seen } from '../fs/user-files.ts'
import { groupsOf } from '../scan/walk.ts'

interface Walk extends Abortable {
  shared: SharedLookup
  closed: Memory
  /** The index from before the folder was closed describes this very directory. */
  isSameRoot: boolean
  /** Set if the user has said that the folder is here now. */
  relocation: Relocation | undefined
}

/** `cid` is undefined if it was not needed, or the file cannot be read. */
type Found = Looked & Existing & { cid: CID | undefined }

export class Baseline {
  readonly #deps: Shared
  readonly #options: DiskOptions
  #conflictCopies = 0
  /** Directories with renames that are not durable yet. */
  readonly #unsynced = new Set<string>()

  constructor(deps: Shared, options: DiskOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Records durably that a newly opened disk needs a baseline. */
  static async request({ table, files }: Pick<Shared, 'table' | 'files'>, options: DiskOptions): Promise<void> {
    if (!options.shared) return
    const isEmpty = (await files.list(options.path).catch(() => undefined))?.names.length === 0
    await table.write([{ put: pendingKey(options.id), value: Uint8Array.of(isEmpty ? 2 : 1) }])
  }

  get status(): Comparison {
    return { isPending: this.#pending?.[0] === 1, conflictCopies: this.#conflictCopies }
  }

  /** Must finish before anything is scanned. Does nothing after it has finished once. */
  async establish({ signal }: Abortable): Promise<void> {
    const { table, memory, turns } = this.#deps
    const { id, shared } = this.#options
    if (!shared || !this.#pending) return
    if (this.status.isPending) await shared.untilListed({ signal })
    await turns.run(async () => {
      if (!this.#pending) return
      await this.#deps.root.require()
      const [closed, relocation] = [closedIndex(table, shared.folderId), relocationOf(table, id)]
      const hasSameMark = Boolean(closed.opening?.mark) && closed.opening?.mark === memory.opening?.mark
      const isSameRoot = hasSameMark || relocation?.way === 'copy' || relocation?.way === 'rename'
      await this.#walk('', { shared, closed, isSameRoot, relocation, signal })
      await table.write(baselineOver(id))
      await closed.clear()
    })
  }

  /** Saves the index of a folder that is being closed, for the next time it is opened. */
  async save(): Promise<void> {
    const { id, shared } = this.#options
    if (shared) await saveIndex(this.#deps, id, shared.folderId)
    await this.#deps.table.write(baselineOver(id))
  }

  get #pending(): Uint8Array | undefined {
    return this.#deps.table.get(pendingKey(this.#options.id))
  }

  /** Returns true if everything in the directory is held or left out. */
  async #walk(directory: string, walk: Walk): Promise<boolean> {
    const { files, root, looking, leftOut, memory, held } = this.#deps
    // The scan reports directories that cannot be read.
    const { names } = await files.list(root.at(directory)).catch(() => ({ names: [] as string[] }))
    for (const some of groupsOf(names, looksAtOnce)) {
      const versions = await walk.shared.versionsIn(directory, some)
      const isFamiliar = (path: string): boolean =>
        Boolean(versions.get(nameOf(path))?.length || walk.closed.get(path) || walk.closed.hold(path))
      const changes: Change[] = []
      for (const looked of await looking.at(some.map((name) => pathIn(directory, name)).filter(isFamiliar))) {
        walk.signal?.throwIfAborted()
        if (isHidden(looked) || !looked.now || leftOut.has(looked.path, looked.now.kind === 'folder')) continue
        const isAllHeld = looked.now.kind !== 'folder' || (await this.#walk(looked.path, walk))
        if (looked.known || held.has(looked.path)) continue
        changes.push(...(await this.#changesFor(looked, versions.get(nameOf(looked.path))!, walk, isAllHeld)))
      }
      if (changes.length > 0) await memory.write(changes)
    }
    if (this.#unsynced.delete(directory)) await files.sync(root.at(directory)).catch(() => {})
    return names.every((name) => held.has(pathIn(directory, name)) || leftOut.has(pathIn(directory, name), false))
  }

  async #changesFor(looked: Looked, retained: PathVersion[], walk: Walk, isAllHeld: boolean): Promise<Change[]> {
    const { path, isMount, isJournal } = looked
    const now = looked.now!
    const last = walk.closed.get(path)
    // A write that the shared state has never seen is missing there without having been deleted.
    const closed = last?.tag !== undefined && last.seen.kind === now.kind && walk.shared.hasSeen(last.tag) && last
    const hold = walk.isSameRoot || walk.relocation ? walk.closed.hold(path) : undefined
    if (hold) return [{ hold }, ...(closed ? [{ known: closed }] : [])]
    if (closed && walk.isSameRoot && !closed.isMount && !isMount)
      return [walk.relocation && isUntouched(closed.seen, now) ? { known: closed } : this.#toBeRead(closed, now)]
    // Some disks give their directories new marks after a power cut.
    if (closed && (await this.#deps.damage.isRemnantOf(closed, now))) return [this.#toBeRead(closed)]
    if (isJournal || now.kind === 'other') return []
    const versions = closed ? [...retained, { item: closed.item, tag: closed.tag!, isCurrent: false }] : retained
    const existing = { now, versions, hasAppeared: walk.isSameRoot && !last }
    const cid = needsHash(existing)
      ? await this.#hash(path, now, walk).catch(() => void walk.signal?.throwIfAborted())
      : undefined
    const found = { ...looked, ...existing, cid }
    const fate = fateOf(existing, cid)
    if (fate.is === 'new') return []
    if (fate.is === 'different') return await this.#displace(found, 'different')
    const { item, tag } = fate.version
    const known = this.#toBeRead({ path, tag, item, seen: now, isMount })
    // A conflict copy may be stored in the row of its original, where the scan would not find it.
    if (fate.is === 'current') return parseTag(tag).row === nameOf(path) ? [] : [known]
    if (fate.is === 'deleted')
      return isAllHeld && !this.#wasMovedHere(fate.version, walk) ? this.#hold(found, 'deleted') : []
    // The file has moved with its folder, and the version that replaces it here keeps it in the history.
    const isLastSynchronized = closed && closed.item.type !== 'folder' && closed.item.cid.equals(cid)
    if (walk.relocation && isLastSynchronized && retained.includes(fate.version)) return [known]
    return await this.#displace(found, 'outdated')
  }

  /** Moving the files out of a running folder has deleted them everywhere. */
  #wasMovedHere({ ended }: PathVersion, { relocation }: Walk): boolean {
    if (relocation?.way !== 'find') return false
    const isRecent = ended !== undefined && this.#deps.clock.nowMs() - ended.atMs < diskLimits.movedOutMs
    return isRecent && ended.machine === machineOf({ writer: this.#options.id })
  }

  /** A receive-only disk lists the file as a local change. Without a writer, only the index can say what accepting replaces. */
  #hold({ path, now, cid, versions, isMount }: Found, reason: HoldReason): Change[] {
    const { mode } = this.#options
    const hold = { path, reason, seen: now, cid }
    const current = mode === 'send' ? versions.find(({ isCurrent }) => isCurrent) : undefined
    if (!current) return mode === 'receive' ? [] : [{ hold }]
    const { item, tag } = current
    return [{ hold }, { known: { path, tag, item, seen: { ...unseen, kind: item.type }, isMount } }]
  }

  /** Frees a path for the folder's version, or holds the file where it cannot be renamed safely. */
  async #displace(found: Found, reason: 'outdated' | 'different'): Promise<Change[]> {
    const { files, root, memory, looking, leftOut, clock } = this.#deps
    const { path, now, cid } = found
    // Under another name, ignore rules would not apply until they are shared.
    if (this.#options.mode === 'receive' || ruleFileNames.includes(path)) return []
    if (now.kind === 'folder') await this.#holdBelow(path)
    const name = conflictName(nameOf(path), machineOf({ writer: this.#options.id }), clock.nowMs())
    const copy = pathIn(folderOf(path), name)
    const isMovable = this.#options.mode === 'both' && now.kind !== 'folder' && found.journals.paths.length === 0
    if (!isMovable || !leftOut.tracked.has(copy) || (await looking.inUse([found])).size > 0)
      return this.#hold(found, reason)
    // The folder has an outdated file's content already. Git cannot use a conflict copy before it is shared and repaired.
    const isShared = reason === 'different' || path.split('/').includes('.git')
    if (!isShared) await memory.write([{ hold: { path: copy, reason, seen: now, cid } }])
    if (!(await files.move(root.at(path), root.at(copy)).catch(() => false)))
      return [{ released: copy }, ...this.#hold(found, reason)]
    this.#unsynced.add(folderOf(path))
    if (isShared) this.#conflictCopies++
    return []
  }

  /** Sharing anything below a directory would take its name from the folder's file. */
  async #holdBelow(directory: string): Promise<void> {
    const { files, root, looking, leftOut, memory } = this.#deps
    const { names } = await files.list(root.at(directory)).catch(() => ({ names: [] as string[] }))
    const holds: Change[] = []
    for (const looked of await looking.at(names.map((name) => pathIn(directory, name)))) {
      if (isHidden(looked) || !looked.now || leftOut.has(looked.path, looked.now.kind === 'folder')) continue
      if (looked.now.kind === 'folder') await this.#holdBelow(looked.path)
      holds.push({ hold: { path: looked.path, reason: 'different', seen: looked.now, cid: undefined } })
    }
    if (holds.length > 0) await memory.write(holds)
  }

  /** Makes the scan read a file, because its blocks may be in no store. A receive-only disk stores nothing it finds. */
  #toBeRead(known: Known, now?: Seen): Change {
    if (this.#options.mode === 'receive' || known.seen.kind === 'folder') return { known }
    return { known: { ...known, seen: toBeRead(known.seen, now) } }
  }

  async #hash(path: string, { kind }: Seen, { signal }: Abortable): Promise<CID> {
    const { files, root } = this.#deps
    if (kind === 'link') return symlinkBlock(defaultProfile, await files.readLink(root.at(path))).cid
    return (await files.add(new AddRun(discardingWriter, { profile: defaultProfile, signal }), root.at(path))).cid
  }
}
