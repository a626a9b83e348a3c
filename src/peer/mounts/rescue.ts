// Saves a mount's staged (not yet shared) changes as ordinary files, when its folder is gone or no longer writable.
import { createReadStream, createWriteStream } from 'node:fs'
import { mkdir, readFile as readText, rename, truncate, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { CID } from 'multiformats/cid'
import { codeOf } from '../../base/errors.ts'
import { readFile } from '../../content/files/read/read.ts'
import type { BlockReader } from '../../core/ports.ts'
import { isStaged } from '../fuse/extents.ts'
import { bootId } from '../fuse/journal.ts'
import { replay } from '../fuse/journal-format.ts'

/**
 * Writes each changed file below `files/` in the staging directory. If unchanged parts of a file are missing from
 * `store`, they are left as zeros and the file goes below `incomplete/` instead.
 */
export async function rescueStaged(directory: string, store: BlockReader): Promise<void> {
  const journal = await readText(join(directory, 'journal'), 'utf8').catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error
    return ''
  })

  for (const [at, { path, now }] of replay(journal, bootId()).records.entries()) {
    if (now?.type !== 'file' || now.content.stored) continue

    const draft = join(directory, `rescued-${at}`)
    let outputDirectory = 'files'
    await writeFile(draft, '')
    await truncate(draft, now.content.sizeBytes)

    // Each extent is a byte range. Its source is a staged file, or the CID of the file's earlier content.
    for (const [start, end, source] of now.content.extents) {
      const into = createWriteStream(draft, { flags: 'r+', start })
      if (isStaged(source)) {
        await pipeline(createReadStream(join(directory, source), { start, end: end - 1 }), into)
      } else {
        const unchanged = readFile(store, CID.parse(source), { offset: start, length: end - start })
        await pipeline(unchanged, into).catch(() => {
          outputDirectory = 'incomplete'
        })
      }
    }

    await mkdir(dirname(join(directory, outputDirectory, path)), { recursive: true })
    await rename(draft, join(directory, outputDirectory, path))
  }
}
