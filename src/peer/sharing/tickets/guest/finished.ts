// Remembers the downloads that have finished. Repeating one then needs neither the sender, who may have gone, nor the
// content of any file, as long as nothing at the target has changed.
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { Got } from '../../../../api/content.ts'
import { useFallback } from '../../../../base/failures.ts'
import { describe, markAt, readFolder, readSmall, remove } from '../../../../content/files/system/disk.ts'
import { writeWhole } from '../../../../content/files/write/temporary.ts'
import { sha256Text } from '../../../../core/block.ts'
import { count, message, row, text } from '../../../../core/shapes.ts'
import { NodeError } from '../../../home/errors.ts'
import { scratchDirectory } from '../../../home/scratch.ts'
import { guestTimes } from '../limits.ts'
import type { GuestDeps } from './visit.ts'

const noteBytesMax = 65_536
const notes = message(
  row('finished download', {
    path: text('path', noteBytesMax),
    cid: text('CID', 256),
    size: count('size'),
    fingerprint: text('fingerprint', 64),
  }),
  { refuse: (what) => new NodeError('HOME_INVALID', `the note of a finished download has ${what}`) },
)

/** A ticket's secret, and the absolute path that was given as the output, or else the working directory. */
export interface Repeatable {
  secret: string
  output: string
}

/** The result of the same download, if that has finished and its files are unchanged. */
export async function finishedBefore(deps: GuestDeps, download: Repeatable): Promise<Got | undefined> {
  const read = async (): Promise<Got | undefined> => {
    const bytes = await readSmall(await notePathOf(deps, download), noteBytesMax)
    const { fingerprint, ...got } = notes.decode(bytes)

    return fingerprint === (await fingerprintOf(got.path)) ? { ...got, seconds: 0, sources: {} } : undefined
  }

  return await read().catch(useFallback)
}

/** Also deletes the notes that are old. */
export async function noteFinished(deps: GuestDeps, download: Repeatable, { path, cid, size }: Got): Promise<void> {
  const note = notes.encode({ path, cid, size, fingerprint: await fingerprintOf(path) })
  await writeWhole(deps, await notePathOf(deps, download), [note], { isSynced: false })

  const directory = await scratchDirectory(deps.home, 'finished')
  for (const { name } of (await readFolder(directory)).entries) {
    const stats = await describe(join(directory, name))
    if (stats && deps.clock.nowMs() - stats.mtimeMs > guestTimes.keepMs) await remove(join(directory, name))
  }
}

async function notePathOf({ home }: GuestDeps, { secret, output }: Repeatable): Promise<string> {
  return join(await scratchDirectory(home, 'finished'), sha256Text(`${secret} ${output}`, 'hex'))
}

/** It changes with any entry at or below the path. */
async function fingerprintOf(target: string): Promise<string> {
  const hash = createHash('sha256')
  const paths = [target]

  for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
    const entry = markAt(path)
    hash.update(`${path}\0${entry?.mark}\0`)
    if (!entry?.isFolder) continue

    const { entries } = await readFolder(path)
    for (const name of entries.map(({ name }) => name).sort()) paths.push(join(path, name))
  }
  return hash.digest('hex')
}
