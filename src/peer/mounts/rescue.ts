// Turns the staged changes of a mount into ordinary files, when their folder can no longer take them.
import { createReadStream, createWriteStream } from 'node:fs'
import { mkdir, readFile as readText, rename, truncate, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { CID } from 'multiformats/cid'
import { codeOf } from '../../base/errors.ts'
import type { BlockReader } from '../../core/ports.ts'
import { readFile } from '../../content/files/read/read.ts'
import { isStaged } from '../../interfaces/mount/extents.ts'
import { bootId } from '../../interfaces/mount/journal.ts'
import { replay } from '../../interfaces/mount/journal-format.ts'

/** Writes them to `files` in the staging directory, or to `incomplete` if unchanged parts are not in `store` and became zeros. */
export async function rescueStaged(directory: string, store: BlockReader): Promise<void> {
  const journal = await readText(join(directory, 'journal'), 'utf8').catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error
    return ''
  })
  for (const [at, { path, now }] of replay(journal, bootId()).records.entries()) {
    if (now?.type !== 'file' || now.content.stored) continue
    const draft = join(directory, `rescued-${at}`)
    let kind = 'files'
    await writeFile(draft, '')
    await truncate(draft, now.content.sizeBytes)
    for (const [start, end, source] of now.content.extents) {
      const into = createWriteStream(draft, { flags: 'r+', start })
      if (isStaged(source)) await pipeline(createReadStream(join(directory, source), { start, end: end - 1 }), into)
      else
        await pipeline(readFile(store, CID.parse(source), { offset: start, length: end - start }), into).catch(() => {
          kind = 'incomplete'
        })
    }
    await mkdir(dirname(join(directory, kind, path)), { recursive: true })
    await rename(draft, join(directory, kind, path))
  }
}
