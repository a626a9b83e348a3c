// Applies the `_redirects` file of a site that has its own origin when a path is missing. The result is a redirect, a
// custom error page, or one fallback page for all paths.

import { codeOf } from '../../base/errors.ts'
import { percentDecoded } from '../../base/name-bytes.ts'
import { readFile } from '../../content/files/read/read.ts'
import { type Resolved, resolvePath } from '../../content/files/read/resolve.ts'
import type { Ref } from '../../core/ref.ts'
import { gatewayLimits } from './limits.ts'
import { badRedirects, redirected, rulesIn, withQuery } from './redirects.ts'
import { Refused, type Reply, type RequestContext, redirectReply } from './reply.ts'

/** What a rule serves instead of a missing path. */
export interface Substitute {
  target: Resolved
  name: string
  isError: boolean
}

/** Undefined if there is no `_redirects` file or no rule matches. Throws Refused, and read errors. */
export async function siteReply(
  context: RequestContext,
  { root, path }: Ref,
  substituteWith: (context: RequestContext, substitute: Substitute) => Promise<Reply>,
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
  if (rule.isMoved) return redirectReply(context, rule.status, withQuery(rule.to, asked.query))
  if (!rule.to.startsWith('/'))
    throw new Refused(500, 'the rule in _redirects for this path names another host, but a gateway is not a proxy')

  // Parsing resolves `.` and `..` within the site, and drops a query.
  const { pathname } = new URL(`http://site${rule.to}`)
  const names = pathname.split('/').filter(Boolean).map(percentDecoded)
  const ref = { ...site, path: [...site.path, ...names] }
  const target = await context.ways.resolve(context, ref)
  context.denial?.requireSubstitute(ref, names, target)

  const name = ref.path.at(-1) ?? ''
  if (rule.status === 200) return await substituteWith(context, { target, name, isError: false })

  // Neither a range nor a condition applies to an error page.
  const { range: _range, 'if-none-match': _etags, ...otherHeaders } = headers
  const reply = await substituteWith({ ...context, headers: otherHeaders }, { target, name, isError: true })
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
