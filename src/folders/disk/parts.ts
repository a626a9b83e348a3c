// What a folder's disk is given, and the parts that its workers share. This file only wires them together; disk.ts decides when each
// of them runs.
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { Turns } from '../../base/turns.ts'
import type { Table } from '../../core/ports.ts'
import type { DiskOptions, FolderState } from '../types.ts'
import { AsidePlaces } from './apply/aside-places.ts'
import { Damage } from './holds/crash-damage.ts'
import { Databases } from './sqlite/databases.ts'
import { HeldFiles } from './holds/held-files.ts'
import type { Memory } from './index/file-index.ts'
import { LeftOut } from './scan/exclusions.ts'
import { LocalChanges } from './holds/local-changes.ts'
import { Looking } from './fs/inspector.ts'
import { ReadOnlyDirectories } from './apply/read-only.ts'
import { Reports } from './reports.ts'
import { RolledBack } from './holds/rollback.ts'
import { Root } from './fs/root.ts'
import { SelectionMoves } from './selection/moves.ts'
import { type DiskStore, Storage } from './storage.ts'
import type { UserFiles, UserFilesDeps } from './fs/user-files.ts'
import { Volumes } from './fs/volumes.ts'

export interface DiskDeps extends UserFilesDeps {
  state: FolderState
  store: DiskStore
  table: Table
  /** The home of this peer, which is never taken; replaced files go there if it is on the same disk. */
  home: string
  clock: Clock
  log: Log
}

export interface PartsDeps extends DiskDeps {
  files: UserFiles
  /** Absolute path of a folder for replaced files. */
  asides: string
}

/** The parts that finding and writing share. */
export interface Shared extends PartsDeps, Pick<DiskOptions, 'mode' | 'shared'> {
  /** The writer ID of this disk. */
  writer: string
  memory: Memory
  root: Root
  /** Looking and writing take turns. */
  turns: Turns
  volumes: Volumes
  databases: Databases
  readOnly: ReadOnlyDirectories
  places: AsidePlaces
  leftOut: LeftOut
  storage: Storage
  damage: Damage
  reports: Reports
  held: HeldFiles
  rolledBack: RolledBack
  looking: Looking
  localChanges: LocalChanges
  selectionMoves: SelectionMoves
}

export function sharedParts(deps: PartsDeps, options: DiskOptions, memory: Memory): Shared {
  const { path, mode, id, shared } = options
  const base = { ...deps, mode, writer: id, memory, root: new Root({ ...deps, memory }, path), turns: new Turns() }
  const places = new AsidePlaces(base)
  const parts = {
    ...base,
    volumes: new Volumes(base),
    databases: new Databases(base),
    readOnly: new ReadOnlyDirectories(base),
    places,
    storage: new Storage({ ...base, places }, options),
    leftOut: new LeftOut({ ...base, shared }),
    damage: new Damage(base),
    reports: new Reports(memory),
    held: new HeldFiles(base),
  }
  const looking = new Looking(parts)
  const selectionMoves = new SelectionMoves({ ...parts, looking }, options.keeper)
  return {
    ...parts,
    shared,
    looking,
    selectionMoves,
    rolledBack: new RolledBack(parts),
    localChanges: new LocalChanges({ ...parts, looking }),
  }
}
