// `get --since`: brings a directory that has an old version to a new one. Only the paths that differ between the two
// are examined, and all others are trusted. A file is deleted or replaced only if it still equals the old version;
// any other is the user's, and is kept. If it is in the way of the new version, the update fails after it has written
// all else. Each path is judged by what is on the disk now, so an unfinished update can be repeated.
// Symbolic links are never followed: a path is examined only below real directories.
import { basename, dirname } from 'node:path'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { platform } from '../../../base/platform.ts'
import { limits } from '../../../core/limits.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { diffTrees, type Tree, type TreeChange, type TreeEntry } from '../read/diff.ts'
import { linksIn } from '../read/list.ts'
import { describe, markAt, readFolder, remove, removeFolder } from '../system/disk.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { hasEntry } from './already-there.ts'
import type { Cleared } from './earlier.ts'
import { FolderModes } from './folder-modes.ts'
import { fileRow, hasNote, lastGetRow, noteRows } from './folder-notes.ts'
import { NameChecks } from './name-checks.ts'
import { foldedName, joinNormalized, requireEntryName } from './names.ts'
import { requireOldVersion, type Versions } from './old-version.ts'
import { PlacedFiles } from './placed.ts'
import { type Selection, type WriteDeps, type WriteOptions, type Written, writeTo } from './write.ts'

export interface UpdateDeps extends Omit<WriteDeps, 'reader'> {
  /** See folder-notes.ts. */
  table: Table
}

/** How many blocked paths an error names. */
const blockedNamedMax = 20

/** What is on the disk at a changed path. `old` and `new` are files or links that equal that version. */
type Found = 'nothing' | 'directory' | 'old' | 'new' | 'other'

interface Step extends TreeChange {
  path: string
  found: Found
  /** The fingerprint from before the file was compared. */
  mark: string | undefined
}

/**
 * Updates the directory at the absolute `path`. With `overwrite`, the user's files are replaced too, where the new
 * version has another file. Throws as `requireOldVersion`, `diffTrees` and `writeTo` do.
 */
export async function updateDirectory(
  deps: UpdateDeps,
  versions: Versions,
  path: string,
  options: WriteOptions,
): Promise<Written & Cleared> {
  const { table } = deps
  const { after, before } = versions
  const { signal } = options

  const { isResumed } = await requireOldVersion(table, versions, path, { signal })
  await using modes = new FolderModes(table)
  const steps = await examine(versions, path, { modes, signal })
  await requireDistinctNames(after, steps, { top: path, checks: new NameChecks(deps.random), signal })
  await keepMovedContent(after, steps, { signal })

  const lastGet = { root: after.root, since: before.root }
  await table.write([lastGetRow(path, { ...lastGet, isDone: false })])

  const update = new Update(steps, options)
  const placed = new PlacedFiles()
  const finished: TableOperation[] = []
  try {
    await update.deleteOld()
    const only = { ...update.selection(path), removesLeftovers: isResumed }
    const written = await writeTo({ ...deps, reader: after.reader }, after.root, path, {
      ...options,
      only,
      placed,
      modes,
    })
    update.requireNoneBlocked()

    finished.push(lastGetRow(path, { ...lastGet, isDone: true }))
    return { ...written, removed: update.removed, foreign: update.foreign }
  } finally {
    await table.write([...update.markRows(table, { placed, isResumed }), ...finished])
  }
}

/** Compares each changed path with the disk, and lifts read-only modes on the way. A directory comes before its contents. */
async function examine(
  versions: Versions,
  top: string,
  { modes, signal }: Abortable & { modes: FolderModes },
): Promise<Step[]> {
  const steps: Step[] = []
  const realDirectories = new Set([top])
  await modes.lift(top)

  for await (const change of diffTrees(versions.before, versions.after, { withParents: true, signal })) {
    if (change.names.length === 0) continue
    if (steps.length >= limits.walkItemsMax)
      throw new FilesError('DAG_TOO_LARGE', `more than ${limits.walkItemsMax} paths differ; get all of the content`)

    // The names of its parents have been checked in earlier steps.
    requireEntryName(change.names.at(-1)!, platform.name)
    const path = change.names.reduce(joinNormalized, top)

    const stats = realDirectories.has(dirname(path)) ? await describe(path).catch(absentIfTooLong) : undefined
    const mark = stats && markAt(path)?.mark
    const equals = (tree: Tree, entry: TreeEntry | undefined) =>
      entry && hasEntry(tree.reader, { ...entry, path }, stats, { signal })

    let found: Found = 'other'
    if (!stats) found = 'nothing'
    else if (stats.isDirectory()) found = 'directory'
    else if (await equals(versions.before, change.before)) found = 'old'
    else if (await equals(versions.after, change.after)) found = 'new'

    if (found === 'directory') {
      realDirectories.add(path)
      await modes.lift(path)
    }
    steps.push({ ...change, path, found, mark })
  }

  return steps
}

/**
 * Throws NAME_INVALID if what was found at an added path is another entry of the new version, as `a` is for `A` on some
 * disks. `writeTo` compares only the names that it writes.
 */
async function requireDistinctNames(
  { reader, root }: Tree,
  steps: Step[],
  { top, checks, signal }: Abortable & { top: string; checks: NameChecks },
): Promise<void> {
  const occupied = steps.filter(({ before, found }) => !before && found !== 'nothing')
  const parents = new Set(occupied.map(({ path }) => dirname(path)))

  for (const { path, after } of [{ path: top, after: { cid: root } }, ...steps]) {
    if (!after || !parents.has(path)) continue

    const seen = new Set<string>()
    for await (const { name } of linksIn(reader, await reader.get(after.cid, { signal }), { signal })) {
      if (seen.has(foldedName(name))) await checks.requireDistinct(path, name)
      seen.add(foldedName(name))
    }
  }
}

/** `writeTo` reports a name that is too long for the disk, after it has written all else. */
function absentIfTooLong(error: unknown): undefined {
  if (codeOf(error) !== 'NAME_INVALID') throw error
}

/** Copies moved files into the store, because the file that is about to be deleted may be their only source. */
async function keepMovedContent({ reader }: Tree, steps: Step[], { signal }: Abortable): Promise<void> {
  const leaving = new Set(steps.filter(({ found }) => found === 'old').map(({ before }) => `${before!.cid}`))
  const needed = steps.flatMap(({ after }) => (after?.type === 'file' ? [after.cid] : []))

  const moved = needed.filter((cid) => leaving.has(`${cid}`))
  if (moved.length > 0) await reader.fetchAll?.(moved, { signal, copiesReferences: true })
}

class Update {
  removed = 0
  readonly foreign: string[] = []
  readonly #steps: Step[]
  readonly #options: WriteOptions
  /** The paths at which something of the user's stays. */
  readonly #kept = new Set<string>()

  constructor(steps: Step[], options: WriteOptions) {
    this.#steps = steps
    this.#options = options
  }

  /** Deletes what the new version lacks or has with another type, the contents of a directory first. */
  async deleteOld(): Promise<void> {
    for (const step of this.#steps.toReversed()) {
      this.#options.signal?.throwIfAborted()
      const { found, before, after } = step
      if (!before || before.type === after?.type) continue

      if (found === 'directory' && before.type === 'directory') await this.#deleteDirectory(step)
      if (found === 'old') await this.#deleteFile(step)
    }

    // Where names ignore case, what was in the way may have just been deleted under its old spelling.
    for (const step of this.#steps) if (this.#isUsers(step) && markAt(step.path)) this.#keep(step.path)
  }

  /** True if what was found belongs to neither version, and may not be replaced. */
  #isUsers({ found, before, after }: Step): boolean {
    if (found === 'directory') return before?.type !== 'directory' && after?.type !== 'directory'

    const isReplaced = this.#options.overwrite && after !== undefined && after.type !== 'directory'
    return found === 'other' && !isReplaced
  }

  async #deleteFile({ path, mark }: Step): Promise<void> {
    if (markAt(path)?.mark !== mark) return this.#keep(path)

    await remove(path)
    this.removed++
  }

  async #deleteDirectory({ path, after }: Step): Promise<void> {
    if (await removeFolder(path)) return

    for (const { name } of (await readFolder(path)).entries) this.#keep(joinNormalized(path, name))
    // The directory itself is reported only if it is in the way of a file.
    if (after) this.#keep(path)
    else this.#kept.add(path)
  }

  #keep(path: string): void {
    const isReported = !this.#kept.has(path) && this.foreign.length < fileIoLimits.foreignFilesReportedMax
    if (isReported) this.foreign.push(path)
    this.#kept.add(path)
  }

  /** Throws TARGET_EXISTS if something of the user's has stayed where the new version has an entry. */
  requireNoneBlocked(): void {
    const blocked = this.#steps.filter(({ path, after }) => after && this.#kept.has(path))
    if (blocked.length === 0) return

    const named = blocked.slice(0, blockedNamedMax).map(({ path }) => `'${path}'`)
    const others = blocked.length > named.length ? ` and ${blocked.length - named.length} more` : ''
    const canReplace = blocked.some(({ found, after }) => found === 'other' && after!.type !== 'directory')
    const alternative = canReplace ? `, or replace files by files with ${option('overwrite')}` : ''
    throw new FilesError(
      'TARGET_EXISTS',
      `what you have added or changed is in the way at ${named.join(', ')}${others}; everything else was written. ` +
        `Move it away and repeat${alternative}`,
    )
  }

  /** What is left to write after `deleteOld`. */
  selection(top: string): Omit<Selection, 'removesLeftovers'> {
    const links = new Map<string, Link[]>([[top, []]])
    const oldMarks = new Map<string, string | undefined>()
    let sizeBytes = 0

    for (const { path, after, found, mark } of this.#steps) {
      const siblings = links.get(dirname(path))
      if (!after || !siblings || this.#kept.has(path)) continue

      siblings.push(after)
      sizeBytes += after.sizeBytes ?? 0
      if (after.type === 'directory') links.set(path, [])
      if (found === 'old') oldMarks.set(path, mark)
    }

    // The user may edit a file while its new content is fetched.
    const mayReplace = (path: string): boolean => oldMarks.has(path) && markAt(path)?.mark === oldMarks.get(path)
    return { links, sizeBytes, mayReplace }
  }

  /** The rows that let a later `get --delete` recognize what this update has written. */
  *markRows(table: Table, run: { placed: PlacedFiles; isResumed: boolean }): Generator<TableOperation> {
    const { placed, isResumed } = run

    for (const { path, before, after, found, mark } of this.#steps) {
      if (this.#kept.has(path)) continue

      if (after?.type === 'directory') {
        if (!hasNote(table, path)) yield* noteRows(table, path, [])
      } else if (before?.type === 'directory') {
        yield* noteRows(table, path, undefined)
      }

      const current = after && after.type !== 'directory' ? markIfReachable(path) : undefined
      const wasOurs = found === 'old' || (found === 'new' && isResumed)
      const isOurs = current && placed.isOwn(current, wasOurs ? mark : undefined)
      if (isOurs || !current) yield fileRow(dirname(path), basename(path), current?.mark)
    }
  }
}

function markIfReachable(path: string): ReturnType<typeof markAt> {
  try {
    return markAt(path)
  } catch {
    // The path was not written, as below a file of the user's. Without a mark nothing is ever deleted there.
    return undefined
  }
}
