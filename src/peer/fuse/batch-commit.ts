// Commits a batch of a mount's changes to the folder, and updates the mount's own state to match. The content of each
// entry (batch.ts) has been saved by then, either in the peer's store or in a local file.

import { type BatchEntry, changesOf } from './batch.ts'
import type { MountCommitterDeps } from './commit-deps.ts'
import { rebased } from './extents.ts'
import { loggedByPeer } from './failures.ts'
import { contentOf } from './inode.ts'
import { sourcesOf } from './journal.ts'

type CommitDeps = Pick<MountCommitterDeps, 'peer' | 'overlay' | 'journal' | 'clock' | 'local' | 'rules'>

export async function commitBatch(deps: CommitDeps, batch: readonly BatchEntry[]): Promise<void> {
  const { peer, overlay, journal, clock } = deps
  const shared = batch.filter(changesFolder)

  if (shared.length > 0) {
    // Record what is being sent, so that the next process can tell whether the commit succeeded.
    for (const { place, stored } of shared) place.sent = stored?.cid
    journal.append(shared.filter(({ stored }) => stored).map(({ place }) => place))
    // Commit even if this sync fails. At worst, a power cut then loses `sent` and causes a needless conflict copy.
    await journal.sync({ ifDurable: true }).catch(loggedByPeer(peer, 'write the journal of a mount'))

    // Until the commit ends, the overlay must take the folder's changes for this mount's own, not another machine's.
    overlay.ownUntilMs = Number.POSITIVE_INFINITY
    const tags = await peer.commit(changesOf(shared)).finally(() => {
      overlay.ownUntilMs = Math.ceil(clock.nowMs())
    })

    // Discard the cached lookups, which predate the commit.
    overlay.noteCommit()
    for (const [at, entry] of shared.entries()) adopt(entry, tags[at] ?? null)
  }

  await removeLocalFiles(deps, batch)

  // A local file has no version in the folder. Entries that were not shared make cached lookups outdated too.
  for (const { inode } of batch.filter(({ local }) => local)) inode!.origin = undefined
  if (shared.length < batch.length) overlay.noteCommit()

  // Changes that programs have made since the batch was taken remain to be shared.
  for (const { place, changes } of batch) {
    place.changes -= changes
    overlay.settle(place)
  }
}

/** Removes the local files at paths that the batch has deleted or shared. */
async function removeLocalFiles(deps: CommitDeps, batch: readonly BatchEntry[]): Promise<void> {
  const { local, rules, journal } = deps
  const gone = batch.filter((entry) => !entry.local && local.entryAt(entry.path)).map(({ path }) => path)
  if (gone.length === 0) return

  // Sync the journal first: once a renamed local file is removed, its bytes may exist only in a staged file.
  await journal.sync().catch(loggedByPeer(deps.peer, 'write the journal of a mount'))

  // Empty parent directories are removed too, up to the first ignored one.
  const isDirectory = true
  const shouldStay = (path: string): boolean => rules.ignores(path, isDirectory)

  const childrenFirst = gone.sort().reverse()
  for (const path of childrenFirst) await local.remove(path, shouldStay)
  await local.sync()
}

/** False for a local file, and for the deletion of a path that the folder never had. */
function changesFolder({ before, now, local }: BatchEntry): boolean {
  if (local) return false
  return before !== null || now !== undefined
}

/** After a commit, makes the committed version the base of the entry's `Place` and inode. */
function adopt({ place, path, inode, content, stored, wasVacated }: BatchEntry, tag: string | null): void {
  place.before = tag
  place.sent = undefined
  if (wasVacated) place.wasVacated = false

  if (!inode || tag === null) return
  inode.origin = { path, tag, cid: stored?.cid }

  if (!content || !stored) return

  // From now on, read the committed bytes from the folder instead of the staged files. An inode has a current, a last
  // saved and a last closed content. They are often one object, and each may use those bytes.
  const sources = sourcesOf([content])
  const inodeContents = new Set([inode.content, inode.saved!, inode.closed!])
  for (const version of inodeContents) version.extents = rebased(version.extents, sources, stored.cid)

  // Update the committed content in place, since the inode may still refer to this object.
  Object.assign(content, { stored, extents: contentOf(stored).extents })
}
