// Matches search words against names and paths. The overview uses it for open folders, cluster names and pin labels.
import type { CID } from 'multiformats/cid'
import type { Match } from '../../../api/overview.ts'
import type { Abortable } from '../../../base/abort.ts'
import { listDirectory } from '../../../content/files/read/list.ts'
import type { BlockReader } from '../../../core/ports.ts'

/** Returns a test for whether a text has all the words, ignoring case and accents: `cafe` finds `Café`. */
export function wordMatcher(words: string): (text: string) => boolean {
  const wanted = plain(words).split(/\s+/).filter(Boolean)
  return (text) => {
    const given = plain(text)
    return wanted.length > 0 && wanted.every((word) => given.includes(word))
  }
}

function plain(text: string): string {
  return text
    .normalize('NFKD')
    .replace(/\p{Mark}/gu, '')
    .toLowerCase()
}

/** The entries of a folder whose paths match. The contents of a matching directory are left out. */
export async function* matchesInFolder(
  reader: BlockReader,
  { name: folder, root }: { name: string; root: CID },
  matches: (text: string) => boolean,
  options: Abortable,
): AsyncGenerator<Match> {
  for await (const { name: path, type, sizeBytes } of listDirectory(reader, root, { recursive: true, ...options })) {
    const parent = path.slice(0, path.lastIndexOf('/') + 1)
    if (!matches(path) || matches(parent)) continue

    const name = path.slice(parent.length)
    const kind = type === 'directory' ? 'folder' : 'file'
    yield { kind, name, ref: `${folder}/${path}`, folder, path, size: sizeBytes ?? null }
  }
}
