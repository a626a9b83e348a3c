// Assembles the file system of one mount, and takes over what an earlier process has staged. It knows nothing of FUSE.
import type { Clock } from '../../base/clock.ts'
import { Committer } from './committer.ts'
import { ContentReader } from './content-reader.ts'
import { Databases } from './databases.ts'
import { EntryCache } from './entry-cache.ts'
import { cutOff, newInode } from './inode.ts'
import { Journal } from './journal.ts'
import { Layers } from './layers.ts'
import { LocalFiles } from './local-files.ts'
import { Names } from './path-operations.ts'
import { OpenFiles, type OpenFilesDeps } from './open-files.ts'
import { Overlay } from './overlay.ts'
import type { MountCalls, PeerCalls, Pending } from './protocol.ts'
import { RemoteReader } from './remote-reader.ts'
import { RemovedPaths } from './removed.ts'
import { ReplacedFiles } from './replaced.ts'
import { StagingRoom } from './room.ts'
import { Rules } from './rules.ts'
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
  takeIn: MountCalls['takeIn']
}

export async function openFileSystem(deps: FileSystemDeps, directory: string): Promise<FileSystem> {
  const [entries, staging] = [new EntryCache(deps), new Staging(directory)]
  const reader = new RemoteReader(deps)
  const contents = new ContentReader({ staging, reader })
  const local = new LocalFiles({ staging, contents })
  const removed = new RemovedPaths(directory)
  const layers = new Layers({ entries, local, removed, staging })
  const overlay = new Overlay(layers)
  const journal = new Journal({
    ...deps,
    staging,
    changed: overlay.changed,
    inodes: () => [...files.inodes(), ...overlay.inodes()],
  })
  const lower = { ...deps, entries, staging, reader, contents, local, removed, layers, overlay, journal }
  const databases = new Databases(lower)
  const rules = new Rules({ ...lower, databases })
  const committer = new Committer({ ...lower, databases, rules })
  const parts = { ...lower, databases, committer, room: new StagingRoom({ ...lower, committer }) }
  const files: OpenFiles = new OpenFiles(parts)
  const replaced = new ReplacedFiles(parts, files)

  const damagedCopy = `${directory}-damaged-${Math.floor(deps.clock.nowMs())}`
  const { records, isDamaged } = journal.read(damagedCopy)
  if (isDamaged) deps.warn(`the record of some staged changes is damaged; their bytes are kept in ${damagedCopy}`)
  for (const { path, before, sent, now, isPinned, fragment } of records) {
    // If the last commit arrived, a later write must not conflict with it.
    const entry = sent === undefined ? undefined : await entries.lookup(path)
    const inode = now && Object.assign(newInode(now, now.content), now)
    const place = overlay.add(path, entry && entry.stored?.cid === sent ? entry.tag : before, inode)
    if (inode && fragment) Object.assign(inode, { closed: fragment.whole, failed: cutOff() })
    place.isPinned = isPinned
    // A database may have been only read.
    if (!isPinned || !now?.content.stored || now.origin?.path !== path) place.changes++
    overlay.settle(place)
  }
  // A log whose database cannot be looked up stays local, and is reported.
  await databases.pinInherited().catch(() => {})
  // A full disk must not keep the folder from being read. The first write reports it.
  await journal.compact().catch(() => {})
  if (records.length > 0 || local.mayExist || !removed.isEmpty) committer.schedule()
  entries.clear()

  const changed = (): Promise<void> => {
    entries.clear()
    return replaced.check()
  }
  const takeIn = (): Promise<Pending> => {
    local.mayExist = true
    rules.forgetWalk()
    return committer.flush()
  }
  return { ...parts, files, replaced, names: new Names(parts, files), changed, takeIn }
}
