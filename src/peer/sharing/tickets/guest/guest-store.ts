// The store for one target path of a *guest*, who downloads with a ticket. It is separate from the peer's store, whose
// blocks the cluster can read. It has the structure of the content, and knows where its bytes are in the written files,
// so that a download can resume.

import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Abortable } from '../../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../../base/errors.ts'
import { Scope } from '../../../../base/scope.ts'
import { describe, makeFolder, readFolder } from '../../../../content/files/system/disk.ts'
import { linksOf } from '../../../../content/files/unixfs/links.ts'
import { identityOf } from '../../../../content/files/write/mirror-roots.ts'
import { WrittenPieces } from '../../../../content/files/write/written-pieces.ts'
import { openStore, type Store } from '../../../../content/store/open.ts'
import { sha256Text } from '../../../../core/block.ts'
import { NodeError } from '../../../home/errors.ts'
import { Home } from '../../../home/home.ts'
import { lockHome } from '../../../home/lock.ts'
import { guestTimes } from '../limits.ts'
import type { GuestDeps } from './visit.ts'

export interface GuestStore extends AsyncDisposable {
  store: Store
  pieces: WrittenPieces
}

/** The directory of the guest stores in a home directory. */
export const guestStores = 'received'

/** The name of the directory with the store for a target. */
export function storeNameOf(target: string): string {
  return sha256Text(target, 'hex').slice(0, 16)
}

const markerOf = (identity: string): string => `target-${identity}`

/** Lets `storeMarkedFor` find the store after its target, a directory, was renamed. */
export async function markTarget(directory: string, target: string): Promise<void> {
  const identity = await identityOf(target)
  if (identity) await makeFolder(join(directory, markerOf(identity)))
}

export async function storeMarkedFor(stores: string, target: string): Promise<string | undefined> {
  const identity = await identityOf(target)
  if (!identity || !(await describe(stores))) return undefined

  for (const entry of (await readFolder(stores)).entries) {
    const directory = join(stores, entry.name)
    if (entry.isDirectory() && (await describe(join(directory, markerOf(identity))))) return directory
  }
  return undefined
}

/** Throws HOME_BUSY while another process or call uses it. */
export async function openGuestStore(deps: GuestDeps, directory: string, options: Abortable): Promise<GuestStore> {
  const { clock, random, log } = deps
  await using scope = new Scope()
  scope.defer(await lock(deps, directory, options))

  const store = scope.use(await openStore({ clock, random, log, linksOf }, { directory }))
  const pieces = new WrittenPieces({ clock, random, log, table: store.table('pieces'), references: store.references })

  const opened = scope.move()
  return { store, pieces, [Symbol.asyncDispose]: () => opened.close() }
}

export async function removeGuestStore(deps: GuestDeps, directory: string): Promise<void> {
  const unlock = await lock(deps, directory, {})
  await rm(directory, { recursive: true, force: true }).finally(unlock)
}

async function lock(
  { clock, random }: GuestDeps,
  directory: string,
  { signal }: Abortable,
): Promise<() => Promise<void>> {
  const home = new Home(directory)
  await home.make().catch(({ cause }: Error) => {
    throw new NodeError('HOME_INVALID', `the download cannot write in ${dirname(directory)}: ${sentenceOf(cause)}`, {
      cause,
    })
  })

  const locking = lockHome({ home, clock, random }, { doing: 'get', waitMs: guestTimes.lockMs, signal })
  return await locking.catch((error: unknown) => {
    if (codeOf(error) !== 'HOME_BUSY') throw error
    throw new NodeError('HOME_BUSY', 'another download is writing to this path', { retryable: true })
  })
}
