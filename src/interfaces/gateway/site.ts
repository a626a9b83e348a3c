// What a web site that is alone at its host shows in place of a path that it does not have, as its author says in its file `_redirects`:
// another page, one of its own for errors, or the same page for all paths.
import { codeOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import type { Ref } from '../../core/ref.ts'
import { readFile } from '../../content/files/read/read.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { badRedirects, redirected, rulesIn } from './redirects.ts'
import type { Reader, Reply } from './reply.ts'

/** Undefined if the author says nothing. Throws Refused, and what reading throws. */
export async function siteReply(
  reader: Reader,
  { root, path }: Ref,
  fileAt: (reader: Reader, ref: Ref) => Promise<Reply>,
): Promise<Reply | undefined> {
  const { asked, headers } = reader
  const below = asked.names.slice(1).filter((name) => name !== '')
  const site = { root, path: path.slice(0, path.length - below.length) }
  const text = await redirectsOf(reader, site)
  if (text === undefined) return undefined
  const asSent = asked.path.slice(asked.origin!.path.length)
  const found = redirected(rulesIn(text), asSent)
  if (!found) return undefined
  if (found.isMoved) return { status: found.status, headers: { location: found.to } }
  const names = found.to.split('/').map(decodeURIComponent)
  const file = { ...site, path: [...site.path, ...names.filter((name) => name !== '')] }
  if (found.status === 200) return await fileAt(reader, file)
  // Nobody asked for a part of the page that says what went wrong.
  const { range: _, ...others } = headers
  const reply = await fileAt({ ...reader, headers: others }, file)
  return reply.status === 200 ? { ...reply, status: found.status } : reply
}

async function redirectsOf({ content, signal }: Reader, { root, path }: Ref): Promise<string | undefined> {
  try {
    const file = await resolvePath(content, { root, path: [...path, '_redirects'] }, { signal })
    if (file.type !== 'file') return undefined
    if (file.sizeBytes! > limits.redirectsBytes)
      throw badRedirects(`redirects file size cannot exceed ${limits.redirectsBytes} bytes`)
    const pieces: Uint8Array[] = []
    for await (const bytes of readFile(content, file.cid, { signal })) pieces.push(bytes)
    return Buffer.concat(pieces).toString()
  } catch (error) {
    if (codeOf(error) === 'PATH_NOT_FOUND') return undefined
    throw error
  }
}
