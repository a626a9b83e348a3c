// `get TICKET`: writes a ticket's content to the disk once. It needs neither a peer nor a home directory. A small
// *guest store* for each target path keeps the state of the download, so that it can resume.

import { basename, dirname, join } from 'node:path'
import type { GetOptions, Got } from '../../../api/content.ts'
import { logged } from '../../../base/failures.ts'
import { describe, futurePath, makeFolders, readFolder } from '../../../content/files/system/disk.ts'
import { downloadPrefix } from '../../../content/files/write/temporary.ts'
import type { WriteOptions } from '../../../content/files/write/write.ts'
import { fetchingAndWriting } from '../../../core/progress.ts'
import { writeContent } from '../../operations/content.ts'
import { withFetchLimit } from '../../operations/size-limit.ts'
import { guestTimes } from '../limits.ts'
import type { Shown } from '../messages.ts'
import { GuestDownload } from './download.ts'
import { type GuestStore, guestStores, openGuestStore, removeGuestStore, storeNameOf } from './guest-store.ts'
import { harmless, localNameOf, requireApartFromHome, takenName } from './target.ts'
import { type GuestDeps, Visit } from './visit.ts'

export type GuestGetOptions = GetOptions & { requirePlace?: (path: string) => Promise<void> }

/** Throws what `Visit` and `writeTo` throw. */
export async function getByTicket(deps: GuestDeps, ticket: string, given: GuestGetOptions): Promise<Got> {
  const { home } = deps
  const options = withFetchLimit({ ...given, onProgress: fetchingAndWriting(given.onProgress) })
  using visit = new Visit(deps, ticket, options.password)
  const { dialog, shown } = await visit.look(options)

  const target = await targetOf(shown, options.output)
  await requireApartFromHome(home, target.path)
  await options.requirePlace?.(target.path)

  const hasHome = !(await home.isMissing())
  const storeDirectory = storeDirectoryFor(deps, target.path, { hasHome })
  // Without a store, no earlier download can have created the target. `claimTarget` makes the exact check.
  if (target.isForeign && !(await describe(storeDirectory))) throw takenName(target.path)
  await makeFolders(dirname(target.path))

  const write = async (): Promise<Got> => {
    await using guestStore = await openGuestStore(deps, storeDirectory, options)
    const isOurs = await claimTarget(guestStore, target.path, [visit.ticket.secret, shown.root.toString()])
    if (target.isForeign && !isOurs) throw takenName(target.path)

    const download = new GuestDownload(deps, guestStore.store.readable, { visit, dialog, shown }, options)
    const got = await writeDownload(deps, guestStore, download, { ...options, output: target.path, isOurs })
    if (hasHome) await guestStore.store.gc({})
    return got
  }
  const got = await write()

  // Only a later `delete` needs the store of a complete download.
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
 * Chooses the path to write. `isForeign` is true if the sender chose the name, and something other than a file, such as
 * one of the user's directories, already has it. The download then proceeds only if an earlier attempt created that.
 */
async function targetOf(shown: Shown, output: string | undefined): Promise<{ path: string; isForeign: boolean }> {
  const given = await futurePath(output ?? '.')
  const isIntoDirectory = output === undefined || (!shown.isFolder && (await describe(given))?.isDirectory())
  if (!isIntoDirectory) return { path: given, isForeign: false }

  const path = join(given, localNameOf(shown))
  return { path, isForeign: (await describe(path))?.isFile() === false }
}

/** True if the target is new, or was created for one of these `sources`. For a new target, records them. */
async function claimTarget({ store }: GuestStore, path: string, sources: readonly string[]): Promise<boolean> {
  const table = store.table('sources')
  if (await describe(path)) return sources.some((source) => table.get(source) !== undefined)

  const earlier = Array.from(table.range({}), ([source]) => ({ delete: source }))
  const current = sources.map((source) => ({ put: source, value: Uint8Array.of(1) }))
  await table.write([...earlier, ...current])
  return true
}

async function writeDownload(
  { clock, random }: GuestDeps,
  { store, pieces }: GuestStore,
  begun: GuestDownload,
  { isOurs, ...options }: GetOptions & { output: string; isOurs: boolean },
): Promise<Got> {
  await using download = begun
  const { content, shown, signal } = download
  await download.requireOfferedType().catch(download.explain)

  // The sender must not change the attributes of the user's own entries.
  const limitAttributes: WriteOptions['limitAttributes'] = (attributes, entry) =>
    entry.wasThere && !isOurs ? {} : harmless(attributes, entry)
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
    const stats = await describe(storeDirectory)
    const isOld = stats && deps.clock.nowMs() - stats.mtimeMs > guestTimes.keepMs
    if (isOld) await removeGuestStore(deps, storeDirectory)
  }
}
