// Replaces a small file in a mount's staging directory, so that a crash leaves the old or the new content.
import { rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { syncPath } from './staging.ts'

export async function replaceFile(file: string, content: string | Uint8Array): Promise<void> {
  await writeFile(`${file}.new`, content)
  await syncPath(`${file}.new`)
  await rename(`${file}.new`, file)
  await syncPath(dirname(file))
}
