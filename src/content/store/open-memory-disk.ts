// Opens a simulated disk (memory-disk.ts) for one store. Its database and its block files share one session, so a crash
// ends the writes of both.

import type { BlockFiles } from './block-files.ts'
import { BlockMemory } from './block-memory.ts'
import type { Environment } from './catalog.ts'
import type { DiskHost } from './disks/host.ts'
import { MemoryDiskHost } from './disks/memory-host.ts'
import { homeTag } from './file-ids.ts'
import { MemoryBlockFiles } from './memory-block-files.ts'
import { type Commit, DiskSession, lentInMemoryMax, type MemoryDisk, type UserFile } from './memory-disk.ts'
import { MemoryEnvironment } from './memory-environment.ts'

/** Opens a simulated disk, and returns its database, block files and host for added disks. */
export function openMemoryDisk(
  disk: MemoryDisk,
  commit: Commit,
  userFile: UserFile = () => undefined,
): { environment: Environment; files: BlockFiles; host: DiskHost } {
  const session = new DiskSession(disk, commit)
  const memory = new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), lentInMemoryMax)
  const filesOf = (tag: string): BlockFiles => new MemoryBlockFiles(session, userFile, { memory, tag })
  return {
    environment: new MemoryEnvironment(session),
    files: filesOf(homeTag),
    host: new MemoryDiskHost(disk, filesOf),
  }
}
