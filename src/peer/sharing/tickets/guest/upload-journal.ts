// Remembers what has arrived at an upload link, so that a repeated `send --to` does not use up the link's limits twice.
// Each ticket has a file of hashes, to which several commands can append at once. Losing it only causes files to be
// sent again.
import { appendFile, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { useFallback } from '../../../../base/failures.ts'
import { describe, readFolder } from '../../../../content/files/system/disk.ts'
import { sha256Text } from '../../../../core/block.ts'
import { scratchDirectory } from '../../../home/scratch.ts'
import { guestTimes } from '../limits.ts'
import type { GuestDeps } from './visit.ts'

export interface UploadJournal {
  has(entry: string): boolean
  add(entry: string): Promise<void>
}

export async function openUploadJournal({ home, clock }: GuestDeps, secret: string): Promise<UploadJournal> {
  const directory = await scratchDirectory(home, 'uploaded')
  for (const { name } of (await readFolder(directory)).entries) {
    const stats = await describe(join(directory, name))
    if (stats && clock.nowMs() - stats.mtimeMs > guestTimes.keepMs) await rm(join(directory, name), { force: true })
  }

  const hashOf = (text: string): string => sha256Text(text, 'hex').slice(0, 32)
  const path = join(directory, hashOf(secret))
  const hashes = new Set((await readFile(path, 'utf8').catch(useFallback))?.split('\n'))

  return {
    has: (entry) => hashes.has(hashOf(entry)),
    // The line end comes first, so that a torn line does not spoil the next.
    add: (entry) => appendFile(path, `\n${hashOf(entry)}`, { mode: 0o600 }).catch(useFallback),
  }
}
