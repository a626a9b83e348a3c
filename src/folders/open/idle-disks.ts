// Implementations of `FolderDisk` that do nothing: one for a folder without a local directory, and one for a paused
// folder.
import * as syncAdvice from '../../advice/sync.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { FoldersError } from '../errors.ts'
import type { DiskStatus, FolderDisk } from '../types.ts'

const idle: DiskStatus = { state: 'watching', missing: { files: 0, bytes: 0 }, extraBytes: 0, problems: [] }

export const noDisk: FolderDisk = {
  workers: [],
  status: () => idle,
  scan: async () => {},
  forget: async () => {},
  [Symbol.asyncDispose]: async () => {},
}

/** Other machines show this reason too. */
const pausedReason = advise`it was paused on request; ${syncAdvice.resume}`

/** Wraps a disk so that it has no workers and refuses scans. The caller still owns `disk` and disposes of it. */
export function pausedDisk(disk: FolderDisk, why: Sentence = pausedReason): FolderDisk {
  const refuse = (): Promise<never> => Promise.reject(new FoldersError('FOLDER_PAUSED', why))
  return {
    ...noDisk,
    status: () => {
      const { extraBytes, referencedBytes } = disk.status()
      return { ...idle, state: 'paused', why: String(why), extraBytes, referencedBytes }
    },
    scan: refuse,
    accept: refuse,
    revert: refuse,
    hasRoot: async () => (await disk.hasRoot?.()) ?? false,
    forget: () => disk.forget(),
  }
}
