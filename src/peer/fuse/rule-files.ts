// Reads the ignore files of a mount, and stores what the mount must remember about its rules between runs.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import type { RecordStorage } from '../../folders/ignore/records.ts'
import type { ContentReader } from './content-reader.ts'
import type { Overlay } from './overlay.ts'
import { replaceFile } from './replace-file.ts'

/** Runs `parse`, and adds the name of the ignore file to its error. */
export async function parseRuleFile<T>(name: string, parse: () => Promise<T>): Promise<T> {
  return await parse().catch((error: unknown) => {
    throw new Error(`the rules in '${name}' cannot be read: ${sentenceOf(error)}`)
  })
}

/** The content of an ignore file, including the changes that are not shared yet. */
export async function readRuleFile(
  deps: { overlay: Overlay; contents: ContentReader },
  name: string,
): Promise<Uint8Array> {
  const path = posix.normalize(name)
  const isOutside = path.startsWith('/') || path.startsWith('../')
  if (isOutside) throw new Error(`'${name}' is outside the mount`)

  using holds = new DisposableStack()
  const { inode } = await deps.overlay.hold(path, holds)
  if (inode?.type !== 'file') throw new Error(`'${name}' is not a file`)
  if (inode.content.sizeBytes > limits.folderRulesBytesMax) throw new Error(`'${name}' is too large`)

  return await deps.contents.bytes(inode.content)
}

/** Stores each record as a file in `directory`. */
export function recordsIn(directory: string): RecordStorage {
  return {
    read(name) {
      try {
        return readFileSync(join(directory, name))
      } catch (error) {
        // An unreadable record counts as damaged.
        return codeOf(error) === 'ENOENT' ? undefined : new Uint8Array()
      }
    },
    async write(records) {
      for (const [name, bytes] of records) await replaceFile(join(directory, name), bytes)
    },
  }
}
