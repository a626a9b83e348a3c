// Creates the input of benchmarks: one large file and a directory of many small ones, random so that nothing is
// deduplicated. It also times `cp` and `sync`, the baseline for storing them.
import { randomFillSync } from 'node:crypto'
import { mkdir, open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { run, secondsOf } from './others/program.ts'

const smallFileBytes = 4_096

/** Writes a file of random bytes and returns its path. */
export async function largeFile(directory: string, sizeBytes: number): Promise<string> {
  const path = join(directory, 'large')
  await using file = await open(path, 'w')

  const buffer = new Uint8Array(1 << 20)
  for (let at = 0; at < sizeBytes; at += buffer.byteLength)
    await file.writeFile(randomFillSync(buffer).subarray(0, Math.min(buffer.byteLength, sizeBytes - at)))

  await file.sync()
  return path
}

/** Creates a directory with `count` files of 4 KiB in 100 subdirectories, and returns its path. */
export async function smallFiles(directory: string, count: number): Promise<string> {
  const root = join(directory, 'small')
  const buffer = new Uint8Array(smallFileBytes)

  for (let index = 0; index < count; index++) {
    const folder = join(root, `folder-${index % 100}`)
    if (index < 100) await mkdir(folder, { recursive: true })
    await writeFile(join(folder, `file-${index}`), randomFillSync(buffer))
  }

  await run('sync', ['-f', root])
  return root
}

/** The seconds that it takes to copy `source` with `cp` and flush the copy with `sync`. */
export function copySeconds(source: string, target: string): Promise<number> {
  return secondsOf(async () => {
    await run('cp', ['-r', source, target])
    await run('sync', ['-f', target])
  })
}
