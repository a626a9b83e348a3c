// Assembles the file system of one mount, and takes over the changes that an earlier process has staged (saved on disk,
// but not yet shared). It knows nothing of FUSE.

import type { Clock } from '../../base/clock.ts'
import { MountCommitter } from './committer.ts'
import { ContentReader } from './content-reader.ts'
import { MountDatabases } from './databases.ts'
import { DueMoves } from './due-moves.ts'
import { EntryCache } from './entry-cache.ts'
import { loggedByPeer } from './failures.ts'
import { cutOff, type Inode, newInode } from './inode.ts'
import { MountJournal } from './journal.ts'
import type { PathRecord } from './journal-format.ts'
import { Layers } from './layers.ts'
import { LocalFiles } from './local-files.ts'
import { LocalMoves } from './local-moves.ts'
import { OpenFiles, type OpenFilesDeps } from './open-files.ts'
import { Overlay } from './overlay.ts'
import { PathOperations } from './path-operations.ts'
import type { Entry, MountCalls, PeerCalls, Pending } from './protocol.ts'
import { RemoteReader } from './remote-reader.ts'
import { RemovedPaths } from './removed.ts'
import { ReplacedFiles } from './replaced.ts'
import { StagingRoom } from './room.ts'
import { Rules } from './rules.ts'
import { StagedFiles } from './staging.ts'

export interface FileSystemDeps {
  peer: PeerCalls
  clock: Clock
  /** The ID of the machine's current boot, by which the journal notices a restart. */
  boot: string | undefined
  warn: (sentence: string) => void
}

export interface FileSystem extends OpenFilesDeps {
  names: PathOperations
  files: OpenFiles
  replaced: ReplacedFiles
  local: LocalFiles
  /** Call this whenever the folder has changed. */
  changed(): Promise<void>
  /** Call this after the peer has added local files. It shares those that are not ignored. */
  takeIn: MountCalls['takeIn']
}

export async function openFileSystem(deps: FileSystemDeps, directory: string): Promise<FileSystem> {
  const { peer, clock, boot } = deps

  // Where entries and bytes come from: the folder, through the peer, and files on this machine.
  const entries = new EntryCache({ peer, clock })
  const staging = new StagedFiles(directory)
  const reader = new RemoteReader({ peer, clock })
  const contents = new ContentReader({ staging, reader })
  const local = new LocalFiles({ staging, contents })
  const removed = new RemovedPaths(directory)

  // The tree that programs see, and the journal of its unshared changes. `files` is created below, before `inodes` is
  // first called.
  const layers = new Layers({ entries, local, removed, staging })
  const overlay = new Overlay(layers)
  const journal = new MountJournal({
    staging,
    boot,
    changed: overlay.changed,
    inodes: () => [...files.inodes(), ...overlay.inodes()],
  })

  // What decides which changes are shared, and shares them.
  const databases = new MountDatabases({ clock, entries, overlay, journal, staging, local, contents })
  const rules = new Rules({ peer, overlay, entries, local, removed, contents, databases }, directory)
  const dueMoves = new DueMoves({ peer, entries, local, rules }, directory)
  const moves = new LocalMoves({ clock, due: dueMoves, journal, local, overlay, rules })
  const committer = new MountCommitter({
    peer,
    clock,
    overlay,
    journal,
    local,
    removed,
    contents,
    databases,
    rules,
    moves,
  })
  const room = new StagingRoom({ peer, clock, staging, committer })

  // The operations on open files.
  const parts = { peer, clock, overlay, journal, staging, committer, reader, contents, databases, room }
  const files: OpenFiles = new OpenFiles(parts)
  const replaced = new ReplacedFiles({ ...parts, layers }, files)

  // Take over what an earlier process has left in the journal.
  const damagedCopy = `${directory}-damaged-${Math.floor(deps.clock.nowMs())}`
  const { records, isDamaged } = journal.read(damagedCopy)
  if (isDamaged) deps.warn(`the record of some staged changes is damaged; their bytes are kept in ${damagedCopy}`)
  for (const record of records) {
    const entry = record.sent === undefined ? undefined : await entries.lookup(record.path)
    restore(overlay, record, entry)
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

  return { ...parts, files, replaced, local, names: new PathOperations(parts, files, rules), changed, takeIn }
}

/**
 * Puts a path with its unshared change back into the overlay. `entry` is what the folder has at that path now. It is
 * needed only if the record names content that was sent in an unconfirmed commit.
 */
function restore(overlay: Overlay, record: PathRecord, entry: Entry | undefined): void {
  const { path, before: baseTag, sent: sentCid, now: file, isPinned } = record

  // The earlier process may have ended before its commit was confirmed. If the folder has the content that was sent,
  // base the path on that version, so that a later write does not conflict with it.
  const wasCommitted = entry !== undefined && entry.stored?.cid === sentCid
  const inode = restoredInode(record)
  const place = overlay.add(path, wasCommitted ? entry.tag : baseTag, inode)
  place.isPinned = isPinned

  // An SQLite database is recorded while it has a journal (`isPinned`), even if it is unchanged. Every other record
  // is a change that has yet to be shared.
  const isUnchangedDatabase = isPinned && file?.content.stored && file.origin?.path === path
  if (!isUnchangedDatabase) place.changes++
  overlay.settle(place)
}

/** Undefined for a deletion. */
function restoredInode({ now: file, fragment }: PathRecord): Inode | undefined {
  if (!file) return undefined

  // `newInode` does not take `origin` and `copyOfMs`, so copy all recorded fields over it.
  const inode: Inode = Object.assign(newInode(file, file.content), file)

  // A file that was only partly written must not replace a complete one (fragments.ts). Only its last complete content,
  // if there is any, may be committed.
  if (fragment) {
    inode.closed = fragment.whole
    inode.failed = cutOff()
  }
  return inode
}
