// `get TICKET`: writes a ticket's content to the disk once. It needs neither a peer nor a home directory. A small
// *guest store* for each target path keeps the state of the download, so that it can resume.

import { basename, dirname, join } from 'node:path'
import type { GetOptions, Got } from '../../../api/content.ts'
import { logged } from '../../../base/failures.ts'
import { futurePath, describe as lstat, makeFolders, readFolder } from '../../../content/files/system/disk.ts'
import { downloadPrefix } from '../../../content/files/write/temporary.ts'
import type { WriteOptions } from '../../../content/files/write/write.ts'
import { fetchingAndWriting } from '../../../core/progress.ts'
import { writeContent } from '../../operations/content.ts'
import { withFetchLimit } from '../../operations/size-limit.ts'
import { guestTimes } from '../limits.ts'
import type { Shown } from '../messages.ts'
import { GuestDownload } from './download.ts'
import { type GuestStore, guestStores, openGuestStore, removeGuestStore, storeNameOf } from './guest-store.ts'
import { localNameOf, requireApartFromHome, takenName, harmless as withSafeMode } from './target.ts'
import { type GuestDeps, Visit } from './visit.ts'

export type GuestGetOptions = GetOptions & { requirePlace?: (path: string) => Promise<void> }

/** Throws what `Visit` and `writeTo` throw. */
export async function getByTicket(deps: GuestDeps, ticket: string, given: GuestGetOptions): Promise<Got> {
  const { home } = deps
  const options = withFetchLimit({ ...given, onProgress: fetchingAndWriting(given.onProgress) })
  using visit = new Visit(deps, ticket, options.password)
  // `shown` is the sender's description of the content.
  const { dialog, shown } = await visit.look(options)

  const target = await targetOf(shown, options.output)
  await requireApartFromHome(home, target.path)
  await options.requirePlace?.(target.path)

  const hasHome = !(await home.isMissing())
  const storeDirectory = storeDirectoryFor(deps, target.path, { hasHome })

  // An existing directory may be written to only if an earlier attempt created it, which the store would record.
  // Without a store, fail before creating one.
  if (target.hasNameClash) {
    const storeStats = await lstat(storeDirectory)
    if (!storeStats) throw takenName(target.path)
  }
  await makeFolders(dirname(target.path))

  // This is a function so that the store is closed before the cleanup below.
  const write = async (): Promise<Got> => {
    await using guestStore = await openGuestStore(deps, storeDirectory, options)
    // An earlier attempt counts if it had the same ticket or the same content.
    const sources = [visit.ticket.secret, shown.root.toString()]
    const isCreatedByDownload = await claimTarget(guestStore, target.path, sources)
    if (target.hasNameClash && !isCreatedByDownload) throw takenName(target.path)

    const download = new GuestDownload(deps, guestStore.store.readable, { visit, dialog, shown }, options)
    const got = await writeDownload(deps, guestStore, download, {
      ...options,
      output: target.path,
      isCreatedByDownload,
    })

    // The store is kept for later downloads, but the fetched blocks are no longer needed.
    if (hasHome) await guestStore.store.gc({})
    return got
  }
  const got = await write()

  // A later download with the option `delete` needs the store. In the home directory it stays until it is old. Beside
  // the target it stays only if this download used that option.
  if (hasHome) await removeOldStores(deps).catch(logged(deps.log, 'delete the state of old downloads'))
  else if (!options.delete) await removeGuestStore(deps, storeDirectory)
  return got
}

/** The guest store is in the home directory, or beside the target on a machine without one. */
function storeDirectoryFor({ home }: GuestDeps, targetPath: string, { hasHome }: { hasHome: boolean }): string {
  const name = storeNameOf(targetPath)
  if (hasHome) return join(home.at(guestStores), name)
  return join(dirname(targetPath), downloadPrefix + name)
}

/**
 * Chooses the path to write. `hasNameClash` is true if the sender chose the name, and something other than a file, such
 * as one of the user's directories, already has it.
 */
async function targetOf(shown: Shown, output: string | undefined): Promise<{ path: string; hasNameClash: boolean }> {
  const given = await futurePath(output ?? '.')
  const isIntoDirectory = output === undefined || (!shown.isFolder && (await lstat(given))?.isDirectory())
  if (!isIntoDirectory) return { path: given, hasNameClash: false }

  const path = join(given, localNameOf(shown))
  const existing = await lstat(path)
  return { path, hasNameClash: existing !== undefined && !existing.isFile() }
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

/** Writes the content to `output`, and then closes the download. */
async function writeDownload(
  { clock, random }: GuestDeps,
  { store, pieces }: GuestStore,
  openDownload: GuestDownload,
  { isCreatedByDownload, ...options }: GetOptions & { output: string; isCreatedByDownload: boolean },
): Promise<Got> {
  await using download = openDownload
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

  const deps = { clock, random, pieces, table: store.table('written') }
  return await writeContent(content, { root: shown.root, path: [] }, deps, writing).catch(download.explain)
}

async function removeOldStores(deps: GuestDeps): Promise<void> {
  const storesDirectory = deps.home.at(guestStores)

  for (const { name } of (await readFolder(storesDirectory)).entries) {
    const storeDirectory = join(storesDirectory, name)
    const stats = await lstat(storeDirectory)
    const isOld = stats && deps.clock.nowMs() - stats.mtimeMs > guestTimes.keepMs
    if (isOld) await removeGuestStore(deps, storeDirectory)
  }
}
