// Works out which version of the folder each existing file is based on when a folder is opened over existing files. Without that,
// the first scan would report stale files as new: deleted files would return and outdated ones would become conflicts. This only
// fills the disk's index; scanning and writing then proceed as on a machine that was offline.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Turns } from '../../base/turns.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import { discardingWriter } from '../../files/add/add.ts'
import { AddRun } from '../../files/add/add-file.ts'
import { defaultProfile } from '../../files/unixfs/profiles.ts'
import { symlinkBlock } from '../../files/unixfs/unixfs.ts'
import type { DiskOptions, Item, PathVersion, SharedLookup } from '../types.ts'
import type { Damage } from './damage.ts'
import { type Known, Memory, nameOf } from './known.ts'
import type { LeftOut } from './left-out.ts'
import { isHidden, type Looked, type Looking, looksAtOnce } from './looking.ts'
import type { Root } from './root.ts'
import type { Seen, UserFiles } from './user-files.ts'

export interface BaselineDeps {
  files: UserFiles
  table: Table
  memory: Memory
  root: Root
  looking: Looking
  leftOut: LeftOut
  damage: Damage
  turns: Turns
}

interface Walk extends Abortable {
  shared: SharedLookup
  closed: Memory
  /** The index from before the folder was closed describes this very directory. */
  isSameRoot: boolean
}

const pendingKey = (diskId: string): string => `baseline/${diskId}`

/** The index that a folder had on this machine when it was closed. */
export function closedIndex(table: Table, folderId: string): Memory {
  return new Memory(table, `closed.${folderId}`)
}

/** Keeps the index of a disk for the next baseline. One whose own baseline is unfinished leaves the earlier index in place. */
export async function saveIndex(
  { table, memory }: Pick<BaselineDeps, 'table' | 'memory'>,
  diskId: string,
  folderId: string,
): Promise<void> {
  if (table.get(pendingKey(diskId))) return await table.write([{ delete: pendingKey(diskId) }])
  if (!memory.opening) return
  const closed = closedIndex(table, folderId)
  await closed.clear()
  const batch: { known: Known }[] = []
  for (const known of memory.all())
    if (batch.push({ known }) >= limits.folderSmallEditsAtOnce) await closed.write(batch.splice(0))
  await closed.write([...batch, { opening: memory.opening }])
}

export class Baseline {
  readonly #deps: BaselineDeps
  readonly #options: DiskOptions

  constructor(deps: BaselineDeps, options: DiskOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Records durably that a newly opened disk needs a baseline. */
  static async request(table: Table, { id, shared }: DiskOptions): Promise<void> {
    if (shared) await table.write([{ put: pendingKey(id), value: Uint8Array.of(1) }])
  }

  /** Must finish before anything is scanned. Does nothing after it has finished once. */
  async establish({ signal }: Abortable): Promise<void> {
    const { table, memory, turns } = this.#deps
    const { id, shared } = this.#options
    if (!shared || !this.#isPending) return
    await turns.run(async () => {
      if (!this.#isPending) return
      await this.#deps.root.require()
      const closed = closedIndex(table, shared.folderId)
      const isSameRoot = Boolean(closed.opening?.mark) && closed.opening?.mark === memory.opening?.mark
      await this.#walk('', { shared, closed, isSameRoot, signal })
      await table.write([{ delete: pendingKey(id) }])
      await closed.clear()
    })
  }

  /** Saves the index of a folder that is being closed, for the next time it is opened. */
  async save(): Promise<void> {
    const { id, shared } = this.#options
    if (shared) await saveIndex(this.#deps, id, shared.folderId)
  }

  get #isPending(): boolean {
    return this.#deps.table.get(pendingKey(this.#options.id)) !== undefined
  }

  async #walk(directory: string, walk: Walk): Promise<void> {
    const { files, root, looking, leftOut, memory } = this.#deps
    // The scan reports directories that cannot be read.
    const { names } = await files.list(root.at(directory)).catch(() => ({ names: [] as string[] }))
    for (let from = 0; from < names.length; from += looksAtOnce) {
      const some = names.slice(from, from + looksAtOnce)
      const versions = await walk.shared.versionsIn(directory, some)
      const paths = some.map((name) => (directory === '' ? name : `${directory}/${name}`))
      const familiar = paths.filter((path) => versions.get(nameOf(path))?.length || walk.closed.get(path))
      const found: { known: Known }[] = []
      const directories: string[] = []
      for (const looked of await looking.at(familiar)) {
        walk.signal?.throwIfAborted()
        if (isHidden(looked) || !looked.now || leftOut.has(looked.path, looked.now.kind === 'folder')) continue
        if (looked.now.kind === 'folder') directories.push(looked.path)
        const known = !looked.known && (await this.#baseOf(looked, versions.get(nameOf(looked.path))!, walk))
        if (known) found.push({ known: this.#toBeRead(known) })
      }
      if (found.length > 0) await memory.write(found)
      for (const path of directories) await this.#walk(path, walk)
    }
  }

  /** Makes the scan read a file, because its blocks may be in no store. A receive-only disk stores nothing it finds. */
  #toBeRead(known: Known): Known {
    if (this.#options.mode === 'receive' || known.seen.kind === 'folder') return known
    return { ...known, seen: { ...known.seen, changedMs: 0 } }
  }

  async #baseOf(looked: Looked, versions: readonly PathVersion[], walk: Walk): Promise<Known | undefined> {
    const { path, isMount } = looked
    const now = looked.now!
    const closed = walk.closed.get(path)
    const all = [...versions]
    // A write that the shared state has never seen is missing there without having been deleted.
    if (closed?.tag !== undefined && closed.seen.kind === now.kind && walk.shared.hasSeen(closed.tag)) {
      if (walk.isSameRoot && !closed.isMount && !isMount) return closed
      // Some disks give their directories new marks after a power cut.
      if (await this.#deps.damage.isRemnantOf(closed, now)) return closed
      all.push({ item: closed.item, tag: closed.tag, isCurrent: false })
    }
    const candidates = all.filter(({ item }) => mayBeCopyOf(item, now, walk.isSameRoot))
    if (candidates.every(({ isCurrent }) => isCurrent)) return undefined
    // The scan reports files that cannot be read, and one that is being written is not stale.
    const cid = await this.#hash(path, now, walk).catch(() => walk.signal?.throwIfAborted())
    const matches = candidates.filter(({ item }) => item.type === 'folder' || item.cid.equals(cid))
    if (!matches[0] || matches.some(({ isCurrent }) => isCurrent)) return undefined
    return { path, tag: matches[0].tag, item: matches[0].item, seen: now, isMount }
  }

  async #hash(path: string, { kind }: Seen, { signal }: Abortable): Promise<CID | undefined> {
    const { files, root } = this.#deps
    if (kind === 'folder') return undefined
    if (kind === 'link') return symlinkBlock(defaultProfile, await files.readLink(root.at(path))).cid
    return (await files.add(new AddRun(discardingWriter, { profile: defaultProfile, signal }), root.at(path))).cid
  }
}

/**
 * Copying often resets modification times, so equal content normally suffices. It proves nothing for an empty file, or for one
 * that is known to have appeared while the folder was closed.
 */
function mayBeCopyOf(item: Item, now: Seen, hasAppeared: boolean): boolean {
  if (item.type !== now.kind) return false
  if (item.type !== 'file') return !hasAppeared
  if (item.sizeBytes !== now.sizeBytes) return false
  if (hasAppeared) return item.mtimeMs === now.mtimeMs
  // FAT and archives round times to two seconds.
  return item.sizeBytes > 0 || Math.abs(item.mtimeMs - now.mtimeMs) < 2_000
}
