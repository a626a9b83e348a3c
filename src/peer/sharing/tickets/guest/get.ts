// `get TICKET`: writes a ticket's content to the disk once. It needs neither a peer nor a home directory. A small
// *guest store* for each target path keeps the state of the download, so that it can resume.

import { basename, dirname, join, sep } from 'node:path'
import type { GetOptions, Got } from '../../../../api/content.ts'
import { logged } from '../../../../base/failures.ts'
import { futurePath, describe as lstat, makeFolders, readFolder } from '../../../../content/files/system/disk.ts'
import { IncompleteError, MissingEntries } from '../../../../content/files/write/missing.ts'
import { downloadPrefix } from '../../../../content/files/write/temporary.ts'
import type { WriteOptions } from '../../../../content/files/write/write.ts'
import { fetchingAndWriting } from '../../../../core/progress.ts'
import { writeContent } from '../../../ground/reading/content.ts'
import { withFetchLimit } from '../../../ground/reading/size-limit.ts'
import { scratchDirectory } from '../../../home/scratch.ts'
import { guestTimes } from '../limits.ts'
import type { Shown } from '../messages.ts'
import { GuestDownload } from './download.ts'
import { finishedBefore, noteFinished } from './finished.ts'
import {
  type GuestStore,
  guestStores,
  markTarget,
  openGuestStore,
  removeGuestStore,
  storeMarkedFor,
  storeNameOf,
} from './guest-store.ts'
import { Reporter } from './reporter.ts'
import { localNameOf, requireApartFromHome, takenName, harmless as withSafeMode } from './target.ts'
import { type GuestDeps, Visit } from './visit.ts'

export type GuestGetOptions = GetOptions & {
  requirePlace?: (path: string) => Promise<void>
  /** Is asked before a directory's entries are mixed with those of the output. True puts them at `inside` instead. */
  goesInside?: (inside: string) => Promise<boolean>
}

/** Throws what `Visit` and `writeTo` throw. */
export async function getByTicket(deps: GuestDeps, ticket: string, given: GuestGetOptions): Promise<Got> {
  const { home } = deps
  using reporter = new Reporter(deps.clock, given)
  const options = withFetchLimit({ ...given, onProgress: fetchingAndWriting(reporter.onProgress) })
  using visit = new Visit(deps, ticket, options.password)

  // Only a ticket that names its content cannot have anything new.
  const repeatable = visit.ticket.root && { secret: visit.ticket.secret, output: await futurePath(given.output ?? '.') }
  const earlier = repeatable && (await finishedBefore(deps, repeatable))
  if (earlier) return earlier

  // `shown` is the sender's description of the content.
  const { dialog, shown } = await visit.look(options)

  const target = await targetOf(deps, shown, options)
  await requireApartFromHome(home, target.path)
  await options.requirePlace?.(target.path)

  const storeDirectory = await storeDirectoryFor(deps, target.path)

  // An existing directory may be written to only if an earlier attempt created it, which the store would record.
  // Without a store, fail before creating one.
  if (target.hasNameClash) {
    const storeStats = await lstat(storeDirectory)
    if (!storeStats) throw takenName(target.path)
  }
  await makeFolders(dirname(target.path))

  // This is a function so that the store is closed before the cleanup below.
  const write = async (): Promise<{ got: Got; isRepeatable: boolean }> => {
    await using guestStore = await openGuestStore(deps, storeDirectory, options)
    // An earlier attempt counts if it had the same ticket or the same content.
    const sources = [visit.ticket.secret, shown.root.toString()]
    const isCreatedByDownload = await claimTarget(guestStore, target.path, sources)
    if (target.hasNameClash && !isCreatedByDownload) throw takenName(target.path)

    const download = new GuestDownload(deps, guestStore.store.readable, { visit, dialog, shown }, options)
    const writeOptions = { ...options, output: target.path, isCreatedByDownload }
    const { got, isConfirmed } = await writeAndReport(deps, guestStore, { download, reporter }, writeOptions)

    // The store is kept for later downloads, but the fetched blocks are no longer needed.
    await guestStore.store.gc({})
    // The fingerprint of a user's own directory could take long, and would soon be outdated.
    return { got, isRepeatable: isConfirmed && (isCreatedByDownload || !shown.isFolder) }
  }
  const { got, isRepeatable } = await write().finally(() =>
    markTarget(storeDirectory, target.path).catch(logged(deps.log, 'note a download')),
  )

  if (repeatable && isRepeatable) await noteFinished(deps, repeatable, got).catch(logged(deps.log, 'note a download'))

  // A later download with the option `delete` needs the store, so it stays until it is old.
  await removeOldStores(deps).catch(logged(deps.log, 'delete the state of old downloads'))
  const isBesideTarget = dirname(storeDirectory) === dirname(target.path)
  if (isBesideTarget && !options.delete) await removeGuestStore(deps, storeDirectory)
  return got
}

/** Up to 0.6.0, a guest without a home directory kept its store beside the target. Such a download continues there. */
async function storeDirectoryFor({ home }: GuestDeps, targetPath: string): Promise<string> {
  const name = storeNameOf(targetPath)
  const beside = join(dirname(targetPath), downloadPrefix + name)
  if ((await home.isMissing()) && (await lstat(beside))) return beside

  const stores = await scratchDirectory(home, guestStores)
  return (await storeMarkedFor(stores, targetPath)) ?? join(stores, name)
}

/**
 * Chooses the path to write. `hasNameClash` is true if the sender chose the name, and something other than a file, such
 * as one of the user's directories, already has it.
 */
async function targetOf(
  deps: GuestDeps,
  shown: Shown,
  options: GuestGetOptions,
): Promise<{ path: string; hasNameClash: boolean }> {
  const given = await futurePath(options.output ?? '.')
  const path = join(given, localNameOf(shown))

  let goesInside = options.output === undefined
  if (!goesInside && !options.exclusive && (await lstat(given))?.isDirectory())
    goesInside = !shown.isFolder || (await choosesInside(deps, { given, inside: path }, options))
  if (!goesInside) return { path: given, hasNameClash: false }

  const existing = await lstat(path)
  return { path, hasNameClash: existing !== undefined && !existing.isFile() }
}

/** Asks only about a directory with other entries, to which no download has written yet. */
async function choosesInside(
  deps: GuestDeps,
  { given, inside }: { given: string; inside: string },
  options: GuestGetOptions,
): Promise<boolean> {
  if (!options.goesInside || options.overwrite || options.delete) return false
  if (await lstat(await storeDirectoryFor(deps, given))) return false

  const { entries } = await readFolder(given)
  return entries.length > 0 && (await options.goesInside(inside))
}

/** True if the target is new, or was created for one of these `sources`. For a new target, records them. */
async function claimTarget({ store }: GuestStore, path: string, sources: readonly string[]): Promise<boolean> {
  const table = store.table('sources')
  if (await lstat(path)) return sources.some((source) => table.get(source) !== undefined)

  const earlier = Array.from(table.range({}), ([source]) => ({ delete: source }))
  const current = sources.map((source) => ({ put: source, value: Uint8Array.of(1) }))
  await table.write([...earlier, ...current])
  return true
}

type DownloadOptions = GetOptions & { output: string; isCreatedByDownload: boolean }

/** Writes the content, tells the sender the outcome, and closes the download. Throws if anything is missing. */
async function writeAndReport(
  deps: GuestDeps,
  guestStore: GuestStore,
  { download: openDownload, reporter }: { download: GuestDownload; reporter: Reporter },
  options: DownloadOptions,
): Promise<{ got: Got; isConfirmed: boolean }> {
  await using download = openDownload
  reporter.start(download)

  let got: Got | undefined
  let missing = new MissingEntries()
  try {
    got = await writeDownload(deps, guestStore, download, options)
  } catch (error) {
    if (!(error instanceof IncompleteError)) throw error
    missing = error.missing
  }

  const { count = 0, paths = [] } = download.shown.unreadable ?? {}
  for (const path of paths) missing.add({ path: `${options.output}${sep}${path}`, reason: 'unreadable' })
  missing.withheld += Math.max(0, count - paths.length)

  const { withheld, refused } = missing
  const isConfirmed = await reporter.finish({ withheld, refused, ...(got && { doneBytes: got.size }) })

  missing.requireNone()
  return { got: got!, isConfirmed }
}

async function writeDownload(
  { clock, random }: GuestDeps,
  { store, pieces }: GuestStore,
  download: GuestDownload,
  { isCreatedByDownload, ...options }: DownloadOptions,
): Promise<Got> {
  const { content, shown, signal } = download
  await download.requireOfferedType().catch(download.explain)

  // The sender must not change the attributes of the user's own entries.
  const limitAttributes: WriteOptions['limitAttributes'] = (attributes, entry) =>
    entry.wasThere && !isCreatedByDownload ? {} : withSafeMode(attributes, entry)
  const writing = {
    ...options,
    name: basename(options.output),
    preserveMode: options.preserveMode ?? true,
    preserveMtime: options.preserveMtime ?? true,
    attributesAt: shown.hasAttributes ? download.attributesAt : undefined,
    limitAttributes,
    signal,
  }

  const deps = { clock, random, pieces, stored: store.readable, table: store.table('written') }
  return await writeContent(content, { root: shown.root, path: [] }, deps, writing).catch(download.explain)
}

async function removeOldStores(deps: GuestDeps): Promise<void> {
  const storesDirectory = await scratchDirectory(deps.home, guestStores)

  for (const { name } of (await readFolder(storesDirectory)).entries) {
    const storeDirectory = join(storesDirectory, name)
    const stats = await lstat(storeDirectory)
    const isOld = stats && deps.clock.nowMs() - stats.mtimeMs > guestTimes.keepMs
    if (isOld) await removeGuestStore(deps, storeDirectory)
  }
}
