// Assembles the file system of one mount, and takes over the changes that an earlier process has staged (saved on disk,
// but not yet shared). It knows nothing of FUSE.

import type { Clock } from '../../base/clock.ts'
import { MountCommitter } from './committer.ts'
import { ContentReader } from './content-reader.ts'
import { MountDatabases } from './databases.ts'
import { DueMoves } from './due-moves.ts'
import { EntryCache } from './entry-cache.ts'
import { loggedByPeer } from './failures.ts'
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
import { restoreChange } from './restore-change.ts'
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

/** Creates the parts of a file system, and connects them. */
function assemble({ peer, clock, boot }: FileSystemDeps, directory: string) {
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

  return { parts, entries, local, removed, rules, moves, files, replaced }
}

export async function openFileSystem(deps: FileSystemDeps, directory: string): Promise<FileSystem> {
  const { parts, entries, local, removed, rules, moves, files, replaced } = assemble(deps, directory)
  const { overlay, journal, databases, committer } = parts

  // Take over what an earlier process has left in the journal.
  const damagedCopy = `${directory}-damaged-${Math.floor(deps.clock.nowMs())}`
  const { records, isDamaged } = journal.read(damagedCopy)
  if (isDamaged) deps.warn(`the record of some staged changes is damaged; their bytes are kept in ${damagedCopy}`)
  for (const record of records) {
    const entry = record.sent === undefined ? undefined : await entries.lookup(record.path)
    restoreChange(overlay, record, entry)
  }

  // Only log failures: an SQLite log whose database cannot be looked up stays local, and is reported to the peer.
  await databases.pinInherited().catch(loggedByPeer(deps.peer, 'resume the databases of a mount'))
  // Only log failures, so that the folder is readable on a full disk. The first write reports the error.
  await journal.compact().catch(loggedByPeer(deps.peer, 'write the journal of a mount'))
  // Only log failures: the next commit tries again and reports them.
  await moves.resume().catch(loggedByPeer(deps.peer, 'move the local files of a mount'))

  const mayHaveUnshared = records.length > 0 || local.mayExist || !removed.isEmpty
  if (mayHaveUnshared) committer.schedule()

  // Drop the entries that the steps above have cached.
  entries.clear()

  const changed = async (): Promise<void> => {
    entries.clear()
    const [hasMoves] = await Promise.all([moves.hasWork().catch(() => true), replaced.check()])
    if (hasMoves) committer.schedule()
  }

  const takeIn = (): Promise<Pending> => {
    local.mayExist = true
    // Make the commit scan the local files again, although the ignore rules have not changed.
    rules.forgetWalk()
    return committer.flush()
  }

  return { ...parts, files, replaced, local, names: new PathOperations(parts, files, rules), changed, takeIn }
}
