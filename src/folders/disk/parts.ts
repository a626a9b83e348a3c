// Constructs the components that the workers of a `Disk` (the synchronizer of a folder's directory) share. disk.ts
// decides when each of them runs.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import type { Table } from '../../core/ports.ts'
import type { DiskOptions, FolderState } from '../types.ts'
import { AsidePlaces } from './apply/aside-places.ts'
import { ReadOnlyDirectories } from './apply/read-only.ts'
import { Inspector } from './fs/inspector.ts'
import { Root } from './fs/root.ts'
import type { UserFiles, UserFilesDeps } from './fs/user-files.ts'
import { Volumes } from './fs/volumes.ts'
import { CrashDamage } from './holds/crash-damage.ts'
import { HeldFiles } from './holds/held-files.ts'
import { LocalChanges } from './holds/local-changes.ts'
import { RollbackDetector } from './holds/rollback.ts'
import type { FileIndex } from './index/file-index.ts'
import { Destinations } from './moves/remote/destinations.ts'
import { DiskFollowers } from './moves/remote/followers.ts'
import { Leftovers } from './moves/remote/leftovers.ts'
import { PendingFollowers } from './moves/remote/pending-followers.ts'
import { SelectionMoves } from './moves/selection-moves.ts'
import { Reports } from './reports.ts'
import { Deletions } from './scan/deletions.ts'
import { EntryEvents } from './scan/entry-events.ts'
import { Exclusions } from './scan/exclusions.ts'
import { Stubs } from './scan/stubs.ts'
import { Databases } from './sqlite/databases.ts'
import { type DiskStore, Storage } from './storage.ts'
import { Spellings } from './unicode/spellings.ts'
import { Twins } from './unicode/twins.ts'

export interface DiskDeps extends UserFilesDeps {
  state: FolderState
  store: DiskStore
  table: Table
  /**
   * This peer's home directory, which is never shared. Replaced files are moved there if it is on the same file system.
   */
  home: string
  clock: Clock
  log: Log
}

export interface PartsDeps extends DiskDeps {
  files: UserFiles
  /** Absolute path of the directory for replaced files. */
  replacedFilesPath: string
}

/** The components that the scanner and the puller share. */
export interface DiskParts extends PartsDeps, Pick<DiskOptions, 'mode' | 'shared'> {
  /** The writer ID of this disk. */
  writer: string
  /** The last known state of each path, and the queue of remote changes. */
  index: FileIndex
  root: Root
  /** The lock between scanning and applying changes. A "turn" is one exclusive run under it. */
  turns: Turns
  /** The capabilities of the folder's file systems. */
  volumes: Volumes
  /** The Unicode form under which each name is indexed. */
  spellings: Spellings
  /** Shared paths that differ only in Unicode form, and are one path on this disk. */
  twins: Twins
  databases: Databases
  readOnly: ReadOnlyDirectories
  /** Where replaced and deleted files are kept for a while. */
  places: AsidePlaces
  exclusions: Exclusions
  storage: Storage
  damage: CrashDamage
  reports: Reports
  /** Files that are neither shared nor overwritten until the user decides. */
  held: HeldFiles
  rollbackDetector: RollbackDetector
  inspector: Inspector
  localChanges: LocalChanges
  selectionMoves: SelectionMoves
  /** Delays a mass deletion until it has ended. */
  deletions: Deletions
  /** Where other machines have moved this disk's directories. */
  destinations: Destinations
  /** Moves ignored files along with such a directory. */
  followers: DiskFollowers
  pendingFollowers: PendingFollowers
  /** Directories that are still on disk, but no longer in the folder. */
  leftovers: Leftovers
  /** The files that iCloud leaves in place of evicted ones. */
  stubs: Stubs
  entryEvents: EntryEvents
}

export function diskParts(deps: PartsDeps, options: DiskOptions, index: FileIndex): DiskParts {
  const { path, mode, writer, shared } = options
  const root = new Root({ ...deps, index }, path)
  const volumes = new Volumes({ ...deps, root, mode })
  const spellings = new Spellings({ index, volumes })
  const twins = new Twins({ ...deps, index, spellings })

  const base = { ...deps, mode, writer, index, root, state: twins.view(), turns: new Turns() }
  const places = new AsidePlaces(base)
  // `deletions` is created further down, because it depends on the other parts. This is called only afterwards.
  const expectDeletions = (): (() => boolean) => deletions.expectMore()
  const independentParts = {
    ...base,
    volumes,
    spellings,
    twins,
    databases: new Databases(base),
    readOnly: new ReadOnlyDirectories(base),
    places,
    storage: new Storage({ ...base, places }, options),
    exclusions: new Exclusions({
      ...base,
      spellings,
      shared,
      skipsSystemFiles: options.skipsSystemFiles,
      expectDeletions,
    }),
    damage: new CrashDamage(base),
    reports: new Reports(index),
    entryEvents: new EntryEvents(index),
    held: new HeldFiles(base),
  }

  const inspector = new Inspector(independentParts)
  const deletions = new Deletions({ index, inspector, root, state: independentParts.state, clock: deps.clock })
  const selectionMoves = new SelectionMoves({ ...independentParts, inspector }, options.keeper)
  const { files, home, state, turns, exclusions } = independentParts
  const destinations = new Destinations({ index, spellings, state })
  const followers = new DiskFollowers({ files, index, root, home, inspector, exclusions })

  return {
    ...independentParts,
    shared,
    inspector,
    selectionMoves,
    destinations,
    followers,
    pendingFollowers: new PendingFollowers({ files, index, root, inspector, followers }),
    leftovers: new Leftovers({ files, index, root, inspector, exclusions, destinations, followers, state, turns }),
    deletions,
    stubs: new Stubs(independentParts),
    rollbackDetector: new RollbackDetector({ ...independentParts, inspector }),
    localChanges: new LocalChanges({ ...independentParts, inspector }),
  }
}
