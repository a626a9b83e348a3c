// Assembles the file system of one mount, and takes over what an earlier process has staged. It knows nothing of FUSE.
import type { Clock } from '../base/clock.ts'
import { Committer } from './committer.ts'
import { EntryCache } from './entry-cache.ts'
import { newInode } from './inode.ts'
import { Journal } from './journal.ts'
import { Names } from './names.ts'
import { OpenFiles, type OpenFilesDeps } from './open-files.ts'
import { Overlay } from './overlay.ts'
import type { PeerCalls } from './protocol.ts'
import { RemoteReader } from './remote-reader.ts'
import { ReplacedFiles } from './replaced.ts'
import { Staging } from './staging.ts'

export interface FileSystemDeps {
  peer: PeerCalls
  clock: Clock
  boot: string | undefined
  warn: (sentence: string) => void
}

export interface FileSystem extends OpenFilesDeps {
  names: Names
  files: OpenFiles
  replaced: ReplacedFiles
  /** To be called when the folder has another state. */
  changed(): Promise<void>
}

export async function openFileSystem(deps: FileSystemDeps, directory: string): Promise<FileSystem> {
  const [entries, staging] = [new EntryCache(deps), new Staging(directory)]
  const overlay = new Overlay(entries)
  const journal = new Journal({ ...deps, staging, changed: overlay.changed, openInodes: () => files.inodes() })
  const committer = new Committer({ ...deps, overlay, journal })
  const parts = { ...deps, entries, staging, overlay, journal, committer, reader: new RemoteReader(deps) }
  const files: OpenFiles = new OpenFiles(parts)
  const replaced = new ReplacedFiles(parts, files)

  const damagedCopy = `${directory}-damaged-${Math.floor(deps.clock.nowMs())}`
  const { records, isDamaged } = journal.read(damagedCopy)
  if (isDamaged) deps.warn(`the record of some staged changes is damaged; their bytes are kept in ${damagedCopy}`)
  for (const { path, before, sent, now } of records) {
    // If the last commit arrived, a later write must not conflict with it.
    const entry = sent === undefined ? undefined : await entries.lookup(path)
    const inode = now && Object.assign(newInode(now, now.content), now)
    const place = overlay.add(path, entry && entry.stored?.cid === sent ? entry.tag : before, inode)
    place.changes++
    overlay.settle(place)
  }
  // A full disk must not keep the folder from being read. The first write reports it.
  await journal.compact().catch(() => {})
  if (records.length > 0) committer.schedule()
  entries.clear()

  const changed = (): Promise<void> => {
    entries.clear()
    return replaced.check()
  }
  return { ...parts, files, replaced, names: new Names(parts, files), changed }
}
