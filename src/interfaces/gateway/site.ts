// Applies the `_redirects` file of a site that has its own origin when a path is missing. The result is a redirect, a
// custom error page, or one fallback page for all paths.

import { codeOf } from '../../base/errors.ts'
import { percentDecoded } from '../../base/name-bytes.ts'
import { readFile } from '../../content/files/read/read.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { Ref } from '../../core/ref.ts'
import { gatewayLimits } from './limits.ts'
import { badRedirects, redirected, rulesIn } from './redirects.ts'
import type { Reply, RequestContext } from './reply.ts'

/** Undefined if there is no `_redirects` file or no rule matches. Throws Refused, and read errors. */
export async function siteReply(
  context: RequestContext,
  { root, path }: Ref,
  fileAt: (context: RequestContext, ref: Ref) => Promise<Reply>,
): Promise<Reply | undefined> {
  const { asked, headers } = context
  // The site's root may itself be a path below a CID. To get it, drop the names that the request has added.
  const namesInSite = asked.names.slice(1).filter((name) => name !== '')
  const site = { root, path: path.slice(0, path.length - namesInSite.length) }
  const text = await redirectsOf(context, site)
  if (text === undefined) return undefined

  const requestedPath = asked.path.slice(asked.origin!.path.length)
  const rule = redirected(rulesIn(text), requestedPath)
  if (!rule) return undefined
  if (rule.isMoved) return { status: rule.status, headers: { location: rule.to } }

  const names = rule.to.split('/').map(percentDecoded)
  const file = { ...site, path: [...site.path, ...names.filter((name) => name !== '')] }
  if (rule.status === 200) return await fileAt(context, file)

  // The requested range does not apply to the error page.
  const { range: _, ...headersWithoutRange } = headers
  const reply = await fileAt({ ...context, headers: headersWithoutRange }, file)
  return reply.status === 200 ? { ...reply, status: rule.status } : reply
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
