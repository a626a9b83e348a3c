// What `FolderNames` (folder-names.ts) shares with the classes to which it delegates.
import type { Turns } from '../../base/turns.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { Definition, Origin } from './definitions.ts'
import type { FoldersDeps } from './folders-deps.ts'
import type { FolderGuard } from './guard.ts'

export interface Folders {
  all(): OpenFolder[]
  get(name: string): OpenFolder | undefined
  close(name: string, options?: { hasEnded: boolean }): Promise<void>
  rename(folder: OpenFolder, name: string): Promise<void>
  readonly guard: FolderGuard
}

export interface NameParts {
  readonly deps: FoldersDeps
  /** The folders that are open here. */
  readonly folders: Folders
  /** The lock under which folders are renamed, merged and closed. */
  readonly turns: Turns
  origin(options: { hasEntries: boolean }): Origin
  applyDefinition(found: Definition): void
  /** Announces that a folder of this machine gets another name because its own is taken. */
  beforeRename(from: string, to: string): Promise<void>
}
