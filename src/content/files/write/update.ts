// `get --since`: brings a directory that has an old version to a new one. Only the paths that differ between the two
// are examined, and all others are trusted. A file is deleted or replaced only if it is potluck's (ownership.ts); any
// other is kept. If it is in the way of the new version, the update fails after it has written all else. Each path is
// judged by what is on the disk now, so an unfinished update can be repeated.
// Symbolic links are never followed: a path is examined only below real directories.

import { existsSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { keepFirstError } from '../../../base/failures.ts'
import { bytesOfName } from '../../../base/name-bytes.ts'
import { platform } from '../../../base/platform.ts'
import { advise } from '../../../base/suggestions.ts'
import { limits } from '../../../core/limits.ts'
import type { TableOperation } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { diffTrees, type Tree, type TreeChange } from '../read/diff.ts'
import { linksIn } from '../read/list.ts'
import { describe, markAt, readFolder, remove, removeFolder } from '../system/disk.ts'
import type { Link } from '../unixfs/dag-pb.ts'
import { isOnDisk, requireOverwritable } from './already-there.ts'
import { type Cleared, clearEntry } from './earlier.ts'
import { FolderModes } from './folder-modes.ts'
import type { ClaimsByName } from './folder-notes.ts'
import { Mirror, type MirrorDeps } from './mirror.ts'
import { NameChecks } from './name-checks.ts'
import { foldedName, joinNormalized, requireEntryName } from './names.ts'
import { requireOldVersion, type Versions } from './old-version.ts'
import { PlacedFiles } from './placed.ts'
import { type Selection, type WriteDeps, type WriteOptions, type Written, writeTo } from './write.ts'

/** How many blocked paths an error names. */
const blockedNamedMax = 20

/**
 * What is on the disk at a changed path. `own` is a file or link of potluck's. `new` is another that equals the new
 * version, which matters only without `overwrite`.
 */
type Found = 'nothing' | 'directory' | 'own' | 'new' | 'other'

interface Step extends TreeChange {
  path: string
  found: Found
  /** The fingerprint from before the file was compared. */
  mark: string | undefined
  isLink: boolean
}

/**
 * Updates the directory at the absolute `path`. With `overwrite`, the user's files are replaced too, where the new
 * version has another file. Throws as `requireOldVersion`, `diffTrees` and `writeTo` do.
 */
export async function updateDirectory(
  deps: MirrorDeps & Omit<WriteDeps, 'reader'>,
  versions: Versions,
  path: string,
  options: WriteOptions,
): Promise<Written & Cleared> {
  const { after, before } = versions
  const { signal } = options

  const mirror = await Mirror.at(deps, path)
  const { isResumed } = await requireOldVersion(mirror, versions, { signal })
  await using modes = new FolderModes(mirror)
  const steps = await examine(versions, mirror, { ...options, modes })
  await requireDistinctNames(after, steps, { top: path, checks: new NameChecks(deps.random), signal })
  await keepMovedContent(after, steps, { signal })

  const lastGet = { root: after.root, since: before.root }
  await mirror.recordRun({ ...lastGet, isDone: false })

  const placed = new PlacedFiles()
  const clear = (entry: string) => clearEntry({ reader: after.reader, mirror }, entry, { placed, modes, signal })
  const update = new Update(steps, options, clear)
  await update.deleteOld()

  const only = { ...update.selection(path), removesLeftovers: isResumed }
  const writing = { ...options, only, mirror, placed, modes }
  const written = await writeTo({ ...deps, reader: after.reader }, after.root, path, writing).catch(async (error) => {
    await mirror.saveIntents().catch(keepFirstError)
    throw error
  })

  await mirror.write(update.settledRows(mirror, placed))
  update.requireNoneBlocked()

  await mirror.recordRun({ ...lastGet, isDone: true }, options)
  return { ...written, removed: update.removed, foreign: update.foreign }
}

/** Compares each changed path with the disk, and lifts read-only modes on the way. A directory comes before its contents. */
async function examine(
  versions: Versions,
  mirror: Mirror,
  { modes, overwrite, signal }: WriteOptions & { modes: FolderModes },
): Promise<Step[]> {
  const { top } = mirror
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

    // Node.js would look up a name that is not UTF-8 with replacement characters, and so find another entry.
    const isReachable = realDirectories.has(dirname(path)) && path.isWellFormed()
    const stats = isReachable ? await describe(path).catch(absentIfTooLong) : undefined
    const mark = stats && markAt(path)?.mark
    const { before, after } = change
    const old = before && before.type !== 'directory' ? { cid: before.cid, reader: versions.before.reader } : undefined

    let found: Found = 'other'
    if (!stats) found = 'nothing'
    else if (stats.isDirectory()) found = 'directory'
    else if (mark && mark === (await mirror.ownMarkAt(path, { old, signal }))) found = 'own'
    else if (after && !overwrite && (await isOnDisk(versions.after.reader, after.cid, path, { signal }))) found = 'new'

    const isReplaced = overwrite && found === 'other' && after !== undefined && after.type !== 'directory'
    if (stats && isReplaced) await requireOverwritable(path, stats, { overwrite })

    if (found === 'directory') {
      realDirectories.add(path)
      await modes.lift(path)
    }
    steps.push({ ...change, path, found, mark, isLink: stats?.isSymbolicLink() === true })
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
  const leaving = new Set(steps.filter(({ found }) => found === 'own').map(({ before }) => `${before?.cid}`))
  const needed = steps.flatMap(({ after }) => (after?.type === 'file' ? [after.cid] : []))

  const moved = needed.filter((cid) => leaving.has(`${cid}`))
  if (moved.length > 0) await reader.fetchAll?.(moved, { signal, copiesReferences: true })
}

class Update {
  removed = 0
  readonly foreign: string[] = []
  readonly #steps: Step[]
  readonly #options: WriteOptions
  readonly #clear: (path: string) => Promise<Cleared>
  /** The paths at which something of the user's stays. */
  readonly #kept = new Set<string>()

  constructor(steps: Step[], options: WriteOptions, clear: (path: string) => Promise<Cleared>) {
    this.#steps = steps
    this.#clear = clear
    this.#options = options
  }

  /** Deletes what the new version lacks or has with another type, the contents of a directory first. */
  async deleteOld(): Promise<void> {
    for (const step of this.#steps.toReversed()) {
      this.#options.signal?.throwIfAborted()
      const { found, after, isLink } = step
      const fileType = isLink ? 'symlink' : 'file'

      if (found === 'directory' && after?.type !== 'directory') await this.#deleteDirectory(step)
      if (found === 'own' && after?.type !== fileType) await this.#deleteFile(step)
    }

    // Where names ignore case, what was in the way may have just been deleted under its old spelling.
    for (const step of this.#steps) if (this.#isUsers(step) && markAt(step.path)) this.#keep(step.path)

    // Another program may have written a name that is not UTF-8, or an earlier release with replacement characters.
    for (const { path } of this.#steps.filter(({ path, after }) => !after && !path.isWellFormed())) {
      if (existsSync(bytesOfName(path)) || existsSync(path)) this.#keep(path)
    }
  }

  /** True if a file or link of the user's was found, and may not be replaced. */
  #isUsers({ found, after }: Step): boolean {
    const isReplaced = this.#options.overwrite && after !== undefined && after.type !== 'directory'
    return found === 'other' && !isReplaced
  }

  async #deleteFile({ path, mark }: Step): Promise<void> {
    if (markAt(path)?.mark !== mark) return this.#keep(path)

    await remove(path)
    this.removed++
  }

  async #deleteDirectory({ path, before, after }: Step): Promise<void> {
    const wasDirectory = before?.type === 'directory'
    if (wasDirectory && (await removeFolder(path))) return

    // Another run may have written files here that the old version lacks.
    this.removed += (await this.#clear(path)).removed
    if (!markAt(path)) return
    if (!wasDirectory) return this.#keep(path)

    const { entries, misnamed } = await readFolder(path)
    for (const name of [...entries.map((entry) => entry.name), ...misnamed]) this.#keep(joinNormalized(path, name))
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
    const alternative = canReplace ? advise`, or replace files by files with ${option('overwrite')}` : ''
    throw new FilesError(
      'TARGET_EXISTS',
      advise`what you have added or changed is in the way at ${named.join(', ')}${others}; everything else was written. Move it away and repeat${alternative}`,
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
      if (found === 'own') oldMarks.set(path, mark)
    }

    // The user may edit a file while its new content is fetched.
    const mayReplace = (path: string): boolean => oldMarks.has(path) && markAt(path)?.mark === oldMarks.get(path)
    return { links, sizeBytes, mayReplace }
  }

  /** The rows that let a later run recognize what this update has written. */
  settledRows(mirror: Mirror, placed: PlacedFiles): TableOperation[] {
    const settled = new Map<string, ClaimsByName>([[mirror.top, new Map()]])
    const rows: TableOperation[][] = []

    for (const { path, before, after, found, mark } of this.#steps) {
      if (this.#kept.has(path) || !path.isWellFormed()) continue

      if (after?.type === 'directory') settled.set(path, new Map())
      else if (before?.type === 'directory') rows.push(mirror.noteRows(path, undefined))

      const current = after && after.type !== 'directory' ? markIfReachable(path) : undefined
      const earlier = found === 'own' ? [{ mark }] : []
      const claims = after && current ? placed.claimsAfterRun(current, after.cid, earlier) : []

      // A file that has changed since it was written keeps its intent, by which its content can still be recognized.
      const isSettled = !current || claims.some(({ cid }) => cid)
      if (isSettled) settled.get(dirname(path))?.set(basename(path), claims)
    }

    for (const [directory, claims] of settled) rows.push(mirror.fileRows(directory, claims))
    return rows.flat()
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
