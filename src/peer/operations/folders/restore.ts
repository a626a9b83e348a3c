// Restores a folder or a path in it: plans the restore, checks that the content is available, and then changes the
// folder or writes a copy. src/folders/map/past.ts determines the content of each path at the given time.
//
// `state.restore` makes one *step* for each path, with the entries that it adds (`coming`) and those that it ends
// (`going`). It shows each step to the callback `allows`, which may refuse it. That callback is also the only way to
// see the steps, so several functions here pass one that collects them. A step has a *gap* if the history does not
// show for certain what its path had at that time.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { RestoredFolder } from '../../../api/folder-restore.ts'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { incompleteFiles } from '../../../content/files/read/incomplete.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { requireNoClash } from '../../../content/files/write/clashes.ts'
import { type WriteOptions, writeTo } from '../../../content/files/write/write.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FoldersError } from '../../../folders/errors.ts'
import type { ChangeOptions } from '../../../folders/ignore/protection.ts'
import { folderLimits } from '../../../folders/limits.ts'
import { attributesBelow } from '../../../folders/map/attributes.ts'
import type { Nodes } from '../../../folders/map/nodes.ts'
import type { RestoreOptions } from '../../../folders/map/restore.ts'
import type { RestoreStep } from '../../../folders/map/restore-types.ts'
import type { Directory, Entry } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { findVersion } from '../../../folders/versions/identity.ts'
import { writable } from '../../ground/folders/files.ts'
import { countWritten } from '../../ground/folders/left-out.ts'
import { fileLimits } from '../../ground/folders/limits.ts'
import type { ListingCache } from '../../ground/folders/listings.ts'
import { chosenVersion, searchOf } from './chosen-version.ts'
import { optionsOf, type RestoreTarget } from './restore-options.ts'

export interface RestoreRequest extends RestoreTarget {
  /** The ID of the version to restore. Without `names`, it goes to its own file. */
  version?: string | undefined
  dryRun?: boolean | undefined
  skipUnavailable?: boolean | undefined
}

type Report = Omit<RestoredFolder, 'name' | 'path' | 'note'>

interface InPlaceDeps {
  folders: AllFolders
  clock: Clock
  listings: ListingCache
}

export async function restoreInPlace(
  deps: InPlaceDeps,
  typedName: string,
  request: RestoreRequest,
): Promise<RestoredFolder> {
  const { folders, clock } = deps
  const { dryRun, signal } = request
  if (dryRun) return await preview(deps, typedName, request)

  const committed = await folders.write(typedName, signal, (folder) => commitRestore(deps, folder, request))
  const { folder, names, topBefore, report } = committed

  // Only a dry run lists the individual changes.
  const { changes: _changes, ...summary } = report
  const restored = { ...placeOf(folder, names), ...summary }

  const isDirectoryGone = names.length === 0 && (await folder.disk.wasRemoved?.())
  if (isDirectoryGone) {
    const written = await recreateDirectory(deps, folder, { typedName, signal })
    return { ...restored, ...written }
  }

  await untilWritten(folder, { clock, signal })
  const { why: paused, failure } = folder.disk.status()
  const why = paused ?? failure
  if (why !== undefined)
    return { ...restored, note: `the restored files cannot be written to this machine's disk yet: ${why}` }

  const { leftOut } = await countWritten(folder, { clock, since: topBefore, signal })
  if (!leftOut) return restored

  return { ...restored, leftOut, files: Math.max(0, restored.files - leftOut.files) }
}

/** Adds the entry and the path of a version that is given by its ID. */
async function resolved(deps: InPlaceDeps, folder: OpenFolder, request: RestoreRequest): Promise<RestoreRequest> {
  const { version } = request
  return version === undefined
    ? request
    : { ...request, ...(await chosenVersion(deps, folder, { ...request, version })) }
}

const fileOf = ({ entry, names }: RestoreRequest): Pick<Report, 'file'> => (entry ? { file: names.join('/') } : {})

/** Reports what a restore would change. */
async function preview(deps: InPlaceDeps, typedName: string, given: RestoreRequest): Promise<RestoredFolder> {
  const { folders } = deps
  using handle = await folders.read(typedName, given.signal)
  const request = await resolved(deps, handle.folder, given)
  const { names, atMs } = request

  const restoreOptions = await optionsOf(folders, handle.folder, request)
  const { report } = await plan(handle.folder, names, atMs, restoreOptions)
  return { ...placeOf(handle.folder, names), ...report, ...fileOf(request), ...unchangedPathsOf(restoreOptions) }
}

/** Changes the folder's state; its directory follows in the background. `topBefore` is the tree before the change. */
async function commitRestore(deps: InPlaceDeps, folder: OpenFolder, given: RestoreRequest) {
  const { folders } = deps
  const { state } = writable(folder)
  const request = await resolved(deps, folder, given)
  const { names, atMs, skipUnavailable, signal } = request

  const restoreOptions = await optionsOf(folders, folder, request)
  const { report, unavailablePaths } = await plan(folder, names, atMs, restoreOptions)
  if (unavailablePaths.size > 0 && !skipUnavailable) throw unavailable([...unavailablePaths])

  const topBefore = state.state.top
  const files = await state.restore(names, atMs, {
    ...restoreOptions,
    allows: (step) => !unavailablePaths.has(step.path) && isAllowed(step, restoreOptions),
  })

  // `folder.kept` has the snapshots and the reports of mass changes. Refresh those: this restore may have undone one.
  await folder.kept.reports.current({ signal, isFresh: true })
  return {
    folder,
    names,
    topBefore,
    report: { ...report, ...fileOf(request), ...unchangedPathsOf(restoreOptions), files },
  }
}

/** Writes a removed directory again. Reopening resets the index, so missing files do not count as deleted. */
async function recreateDirectory(
  { folders, clock }: InPlaceDeps,
  folder: OpenFolder,
  { typedName, signal }: { typedName: string; signal: AbortSignal },
) {
  const { path, mode, only, lean } = folder.options

  // No signal is passed, because an abort between the two calls would leave the folder closed.
  await folders.close(typedName)
  const reopened = await folders.join({ name: typedName, path, mode, only, lean })
  await untilWritten(reopened, { clock, signal })

  const { size: _, ...written } = await countWritten(reopened, { clock, signal })
  return written
}

/** Waits a limited time until the folder's directory has the restored files. */
async function untilWritten(
  { disk }: OpenFolder,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  const written = async (signal: AbortSignal): Promise<void> => await disk.untilWritten?.({ signal })

  // The restore is committed. Writing goes on in the background, and reports failures in the status.
  await withDeadline(clock, folderLimits.restoreWrittenMs, 'writing', written, { signal }).catch(() => {})
}

/** An `allows` function that accepts every step, and adds those with a gap in their history to `gaps`. */
export function collectingGaps(gaps: RestoreStep[]): (step: RestoreStep) => boolean {
  return (step) => {
    if (step.gap) gaps.push(step)
    return true
  }
}

function isAllowed(step: RestoreStep, restoreOptions: RestoreOptions): boolean {
  return restoreOptions.allows?.(step) ?? true
}

/** The part of a report about the paths that undoing a mass change leaves alone, because they have changed since. */
function unchangedPathsOf({ kept = [] }: { kept?: string[] }): Pick<Report, 'kept'> {
  return kept.length > 0 ? { kept: { files: kept.length, paths: truncated(kept) } } : {}
}

/** Writes a copy to `output`. A file whose content at that time is unknown is left out and reported. */
export async function restoreTo(
  { folders, random }: { folders: AllFolders; random: Random },
  name: string,
  request: RestoreRequest & { output: string },
): Promise<RestoredFolder> {
  const { names, atMs, signal } = request
  using handle = await folders.read(name, signal)
  if (request.snapshot === undefined) await handle.folder.completeness.require(signal, names)

  const { state } = handle.folder
  const source = {
    reader: state.reader,
    nodes: state.nodes,
    random,
    fetchDag: (cid: CID) => state.fetchDag(cid, { signal }),
  }
  const write = (top: Directory): ReturnType<typeof writeDirectory> => writeDirectory(source, top, request)

  const stepsWithGaps: RestoreStep[] = []
  const options = await optionsOf(folders, handle.folder, request)
  const restoreOptions = { ...options, deletedOnly: false, omitsUnknown: true, allows: collectingGaps(stepsWithGaps) }

  // A snapshot has its tree already. For a point in time, the tree must be built first.
  const snapshotTree = restoreOptions.source
  const writing = snapshotTree ? write(snapshotTree) : state.withTreeAt(names, atMs, write, restoreOptions)
  const { path, files } = await writing

  return { name, path, files, ...gapsOf(stepsWithGaps) }
}

/** Writes one version to `output`. */
export async function restoreVersionTo(
  { folders, clock, random }: { folders: AllFolders; clock: Clock; random: Random },
  name: string,
  { version, names, output, signal }: Pick<RestoreRequest, 'names' | 'signal'> & { version: string; output: string },
): Promise<RestoredFolder> {
  using handle = await folders.read(name, signal)
  const { state } = handle.folder
  const { item } = (await findVersion(searchOf(handle.folder, clock, signal), version, names)).entry
  await state.fetchDag(item.cid, { signal })

  const attributesAt = async () => (item.type === 'file' ? { mode: item.mode & 0o777, mtimeMs: item.mtimeMs } : {})
  const { path, files } = await writeCopy({ reader: state.reader, random }, item.cid, output, { attributesAt, signal })
  return { name, path, files }
}

interface ContentSource {
  reader: BlockReader
  nodes: Nodes
  random: Random
  fetchDag?: (cid: CID) => Promise<void>
}

export async function writeDirectory(
  { reader, nodes, random, fetchDag }: ContentSource,
  top: Directory,
  { names, output, signal }: Pick<RestoreRequest, 'names' | 'signal'> & { output: string },
): Promise<{ path: string; files: number }> {
  const { cid } = await resolvePath(reader, { root: top.unixfsRoot, path: names }, { signal })
  await fetchDag?.(cid)

  return await writeCopy({ reader, random }, cid, output, { attributesAt: attributesBelow(nodes, top, names), signal })
}

async function writeCopy(
  { reader, random }: Pick<ContentSource, 'reader' | 'random'>,
  cid: CID,
  output: string,
  options: Pick<WriteOptions, 'attributesAt' | 'signal'>,
): Promise<{ path: string; files: number }> {
  try {
    await requireNoClash({ reader, root: cid }, output, options)
    return await writeTo({ reader, random }, cid, output, { ...options, preserveMode: true, preserveMtime: true })
  } catch (error) {
    if (codeOf(error) !== 'TARGET_EXISTS') throw error
    throw new FilesError(
      'TARGET_EXISTS',
      advise`'${output}' has other content already; choose a new path for ${option('output', '-o')}`,
    )
  }
}

/** Computes a restore without applying it. `unavailablePaths` are those whose content no reachable machine has. */
async function plan(
  { state, replication }: OpenFolder,
  names: readonly string[],
  atMs: number,
  restoreOptions: RestoreOptions & ChangeOptions,
): Promise<{ report: Report; unavailablePaths: Set<string> }> {
  const steps: RestoreStep[] = []
  const collectAllowed = (step: RestoreStep): boolean => {
    if (!isAllowed(step, restoreOptions)) return false
    steps.push(step)
    return true
  }
  const files = await state.restore(names, atMs, { ...restoreOptions, dryRun: true, allows: collectAllowed })

  const absent = async (blocks: readonly CID[]): Promise<CID[]> =>
    (await replication.set.probe(blocks, restoreOptions)).absent
  const incomplete = incompleteFiles({ reader: state.reader, absent }, incomingContent(steps), restoreOptions)
  const unavailablePaths = new Set<string>()
  for await (const { path } of incomplete) unavailablePaths.add(path)

  const report: Report = { files, changes: truncated(fileChangesOf(steps)), ...gapsOf(steps) }
  if (unavailablePaths.size > 0)
    report.unavailable = { files: unavailablePaths.size, paths: truncated([...unavailablePaths].sort()) }

  return { report, unavailablePaths }
}

async function* incomingContent(steps: readonly RestoreStep[]): AsyncGenerator<{ path: string; cid: CID }> {
  for (const { path, coming } of steps) {
    for (const { item } of coming) {
      if (item.type !== 'folder') yield { path, cid: item.cid }
    }
  }
}

function fileChangesOf(steps: readonly RestoreStep[]): NonNullable<Report['changes']> {
  const changes: NonNullable<Report['changes']> = []
  for (const { path, coming, going } of steps) {
    if (hasFile(coming)) changes.push({ path, change: hasFile(going) ? 'changed' : 'added' })
    else if (hasFile(going)) changes.push({ path, change: 'deleted' })
  }

  return changes
}

export function gapsOf(steps: readonly RestoreStep[]): Pick<Report, 'gaps'> {
  const gaps = []
  for (const { path, gap, isKnown, isFile } of steps) {
    if (gap && isFile) gaps.push({ path, why: gap, restored: isKnown })
  }

  return gaps.length > 0 ? { gaps: { files: gaps.length, listed: truncated(gaps) } } : {}
}

const hasFile = (entries: readonly Entry[]): boolean => entries.some(({ item }) => item.type !== 'folder')

function truncated<T>(all: readonly T[]): T[] {
  return all.slice(0, fileLimits.folderRestoredListed)
}

function placeOf({ options: { name, path } }: OpenFolder, names: readonly string[]): { name: string; path: string } {
  return { name, path: path === undefined ? [name, ...names].join('/') : join(path, ...names) }
}

function unavailable(paths: string[]): FoldersError {
  const named = paths.slice(0, 3).map((path) => JSON.stringify(path))
  const more = paths.length > named.length ? ` and ${paths.length - named.length} more` : ''

  return new FoldersError(
    'VERSION_UNAVAILABLE',
    advise`nothing was restored, because no online machine has that version of ${named.join(', ')}${more}; start the machines that are offline, or restore the other files with ${option('skipUnavailable')}`,
    { retryable: true },
  )
}
