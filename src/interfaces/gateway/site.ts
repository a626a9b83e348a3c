// Applies the `_redirects` file of a site that has its own origin when a path is missing. The result is a redirect, a
// custom error page, or one fallback page for all paths.
import { codeOf } from '../../base/errors.ts'
import { readFile } from '../../content/files/read/read.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { Ref } from '../../core/ref.ts'
import { gatewayLimits } from './limits.ts'
import { badRedirects, redirected, rulesIn } from './redirects.ts'
import type { Reply, RequestContext } from './reply.ts'

/** Undefined if there is no `_redirects` file or no rule matches. Throws Refused, and read errors. */
export async function siteReply(
  reader: RequestContext,
  { root, path }: Ref,
  fileAt: (reader: RequestContext, ref: Ref) => Promise<Reply>,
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

  // The requested range does not apply to the error page.
  const { range: _, ...others } = headers
  const reply = await fileAt({ ...reader, headers: others }, file)
  return reply.status === 200 ? { ...reply, status: found.status } : reply
}

async function redirectsOf({ content, signal }: RequestContext, { root, path }: Ref): Promise<string | undefined> {
  try {
    const file = await resolvePath(content, { root, path: [...path, '_redirects'] }, { signal })
    if (file.type !== 'file') return undefined
    if (file.sizeBytes! > gatewayLimits.redirectsBytes)
      throw badRedirects(`redirects file size cannot exceed ${gatewayLimits.redirectsBytes} bytes`)

    const pieces: Uint8Array[] = []
    for await (const bytes of readFile(content, file.cid, { signal })) pieces.push(bytes)
    return Buffer.concat(pieces).toString()
  } catch (error) {
    if (codeOf(error) === 'PATH_NOT_FOUND') return undefined
    throw error
  }
}
