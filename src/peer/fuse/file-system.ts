// Assembles the file system of one mount, and takes over the changes that an earlier process has staged (saved on disk,
// but not yet shared). It knows nothing of FUSE.

import type { Clock } from '../../base/clock.ts'
import { MountCommitter } from './committer.ts'
import { ContentReader } from './content-reader.ts'
import { MountDatabases } from './databases.ts'
import { DueMoves } from './due-moves.ts'
import { EntryCache } from './entry-cache.ts'
import { loggedByPeer } from './failures.ts'
import { cutOff, newInode } from './inode.ts'
import { MountJournal } from './journal.ts'
import { Layers } from './layers.ts'
import { LocalFiles } from './local-files.ts'
import { LocalMoves } from './local-moves.ts'
import { OpenFiles, type OpenFilesDeps } from './open-files.ts'
import { Overlay } from './overlay.ts'
import { PathOperations } from './path-operations.ts'
import type { MountCalls, PeerCalls, Pending } from './protocol.ts'
import { RemoteReader } from './remote-reader.ts'
import { RemovedPaths } from './removed.ts'
import { ReplacedFiles } from './replaced.ts'
import { StagingRoom } from './room.ts'
import { Rules } from './rules.ts'
import { StagedFiles } from './staging.ts'

export interface FileSystemDeps {
  peer: PeerCalls
  clock: Clock
  boot: string | undefined
  warn: (sentence: string) => void
}

export interface FileSystem extends OpenFilesDeps {
  names: PathOperations
  files: OpenFiles
  replaced: ReplacedFiles
  /** Call this whenever the folder has changed. */
  changed(): Promise<void>
  takeIn: MountCalls['takeIn']
}

export async function openFileSystem(deps: FileSystemDeps, directory: string): Promise<FileSystem> {
  const entries = new EntryCache(deps)
  const staging = new StagedFiles(directory)
  const reader = new RemoteReader(deps)
  const contents = new ContentReader({ staging, reader })
  const local = new LocalFiles({ staging, contents })
  const removed = new RemovedPaths(directory)
  const layers = new Layers({ entries, local, removed, staging })
  const overlay = new Overlay(layers)
  const journal = new MountJournal({
    ...deps,
    staging,
    changed: overlay.changed,
    inodes: () => [...files.inodes(), ...overlay.inodes()],
  })
  const lower = { ...deps, entries, staging, reader, contents, local, removed, layers, overlay, journal }
  const databases = new MountDatabases(lower)
  const rules = new Rules({ ...lower, databases }, directory)
  const moves = new LocalMoves({ ...lower, rules, due: new DueMoves({ ...lower, rules }, directory) })
  const committer = new MountCommitter({ ...lower, databases, rules, moves })
  const parts = { ...lower, databases, committer, room: new StagingRoom({ ...lower, committer }) }
  const files: OpenFiles = new OpenFiles(parts)
  const replaced = new ReplacedFiles(parts, files)

  const damagedCopy = `${directory}-damaged-${Math.floor(deps.clock.nowMs())}`
  const { records, isDamaged } = journal.read(damagedCopy)
  if (isDamaged) deps.warn(`the record of some staged changes is damaged; their bytes are kept in ${damagedCopy}`)
  for (const { path, before, sent, now, isPinned, fragment } of records) {
    // The earlier process may have ended before its commit was confirmed. If the folder has the content that was sent,
    // base the path on that version, so that a later write does not conflict with it.
    const entry = sent === undefined ? undefined : await entries.lookup(path)
    const inode = now && Object.assign(newInode(now, now.content), now)
    const place = overlay.add(path, entry && entry.stored?.cid === sent ? entry.tag : before, inode)
    if (inode && fragment) Object.assign(inode, { closed: fragment.whole, failed: cutOff() })
    place.isPinned = isPinned
    // Count each record as a change, unless it only says that an unmodified SQLite database is pinned.
    if (!isPinned || !now?.content.stored || now.origin?.path !== path) place.changes++
    overlay.settle(place)
  }
  // Only log failures: an SQLite log whose database cannot be looked up stays local, and is reported to the peer.
  await databases.pinInherited().catch(loggedByPeer(deps.peer, 'resume the databases of a mount'))
  // Only log failures, so that the folder is readable on a full disk. The first write reports the error.
  await journal.compact().catch(loggedByPeer(deps.peer, 'write the journal of a mount'))
  // Only log failures: the next commit tries again and reports them.
  await moves.resume().catch(loggedByPeer(deps.peer, 'move the local files of a mount'))
  if (records.length > 0 || local.mayExist || !removed.isEmpty) committer.schedule()
  entries.clear()

  const changed = async (): Promise<void> => {
    entries.clear()
    const [hasMoves] = await Promise.all([moves.hasWork().catch(() => true), replaced.check()])
    if (hasMoves) committer.schedule()
  }
  const takeIn = (): Promise<Pending> => {
    local.mayExist = true
    rules.forgetWalk()
    return committer.flush()
  }
  return { ...parts, files, replaced, names: new PathOperations(parts, files, rules), changed, takeIn }
}
