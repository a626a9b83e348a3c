// Reads the files in src/interfaces/page, for the peer's own page and for the pages of upload links.
import { readFile } from 'node:fs/promises'
import { extname } from 'node:path'
import { codeOf } from '../../base/errors.ts'

/** The directory of the page's files. The path resolves both from a checkout and from an installed `dist`. */
export const pageDirectory = new URL('../../../src/interfaces/page/', import.meta.url)

export const pageTypes: Record<string, string> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

/** A script, style sheet or picture of the page; undefined if there is none at this path. */
export async function readPageFile(path: string): Promise<{ type: string; bytes: Buffer } | undefined> {
  // Allowing a dot only before the extension prevents path traversal.
  const isPlainPath = /^([a-z0-9-]+\/)*[a-z0-9-]+\.\w+$/.test(path)
  const type = isPlainPath ? pageTypes[extname(path)] : undefined
  if (!type) return undefined

  try {
    return { type, bytes: await readFile(new URL(path, pageDirectory)) }
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}
