// What must hold before a request is carried out: the conditional headers of HTTP, WebDAV's If header, and locks.
import type { IncomingHttpHeaders } from 'node:http'
import type { DavCall } from './call.ts'
import { holds, tokensIn } from './if-header.ts'
import type { Change } from './locks.ts'
import { Refusal, refusalOf } from './refusal.ts'
import { etagOf, placeOf, type Resource } from './resources.ts'
import { type Validators, validatorsOf } from './validators.ts'

/**
 * Evaluates HTTP's conditional headers in the order of RFC 9110, section 13.2.2. Returns the status for the first one
 * that fails, or undefined if all hold. Pure.
 */
export function failedCondition(
  headers: IncomingHttpHeaders,
  current: Validators | undefined,
  isRead: boolean,
): 304 | 412 | undefined {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers

  // A date counts only if the request has no entity tag for the same question.
  if (match !== undefined) {
    if (!matchesEtag(match, current, { isWeak: false })) return 412
  } else if (stateSince(headers['if-unmodified-since'], current, isRead) === 'changed') {
    return 412
  }

  if (noneMatch !== undefined) {
    if (matchesEtag(noneMatch, current, { isWeak: true })) return isRead ? 304 : 412
  } else if (isRead && stateSince(headers['if-modified-since'], current, isRead) === 'same') {
    return 304
  }

  return undefined
}

/** Whether the resource exists, and a comma-separated list has its ETag or `*`. */
function matchesEtag(list: string, current: Validators | undefined, { isWeak }: { isWeak: boolean }): boolean {
  if (!current) return false

  const accepted = ['*', current.etag]
  if (isWeak) accepted.push(`W/${current.etag}`)
  return list.split(/\s*,\s*/).some((tag) => accepted.includes(tag))
}

/** Whether the resource has changed since a header's date. Undefined without a resource or a valid date. */
function stateSince(
  date: string | undefined,
  current: Validators | undefined,
  isRead: boolean,
): 'same' | 'changed' | undefined {
  const dateMs = Date.parse(date ?? '')
  if (!current || Number.isNaN(dateMs)) return undefined

  // `modified` is the Last-Modified header, `fileTime` the file's own time, and `written` when it entered the folder.
  if (dateMs === Number(current.modified)) return 'same'
  // For a write, also accept `fileTime`: the client may have taken its date from a listing, which shows that time.
  if (!isRead && dateMs === Number(current.fileTime)) return 'same'

  // Any other date before `written` counts as changed, since it may belong to an earlier version that is no longer
  // kept.
  const latestMs = Math.max(Number(current.modified), Number(current.written))
  return dateMs >= latestMs ? 'same' : 'changed'
}

/**
 * Throws 412 if the If header or a conditional header fails, or 304 if the client of a GET or HEAD already has the
 * current content. `resource` is the target of the request's URL.
 */
export async function requireConditions(call: DavCall, resource: Resource): Promise<void> {
  if (call.lists.length > 0 && !(await ifHolds(call, resource))) throw new Refusal(412, 'the If header does not hold')

  const current = resource.entry && (await validatorsOf(resource))
  const { headers, method } = call.request
  const isRead = method === 'GET' || method === 'HEAD'
  const status = failedCondition(headers, current, isRead)
  if (!status) return

  const etagHeader = current ? { etag: current.etag } : {}
  throw new Refusal(status, 'a conditional header does not hold', { headers: etagHeader })
}

/** Throws 423 unless the request has the tokens of all locks that the change affects. */
export function requireUnlocked(call: DavCall, resource: Resource, change: Change): void {
  const tokens = tokensIn(call.lists)
  call.services.locks.requireHeld(
    placeOf(resource),
    change,
    ({ token, keyId }) => tokens.has(token) && keyId === call.grant.id,
  )
}

async function ifHolds(call: DavCall, target: Resource): Promise<boolean> {
  for (const list of call.lists) {
    const resource = list.url === undefined ? target : await resourceAtUrl(call, list.url)
    const locks = resource ? call.services.locks.covering(placeOf(resource)) : []
    const tokens = locks.map(({ token }) => token)
    const etag = resource?.entry && etagOf(resource.entry)

    if (holds(list, { etag, tokens })) return true
  }

  return false
}

/**
 * The resource that a URL in the If header names. Undefined if it is on another server, if its folder does not exist,
 * or if the access key may not read it. These cases look alike, so that nothing is revealed.
 */
async function resourceAtUrl(call: DavCall, url: string): Promise<Resource | undefined> {
  const path = call.pathOf(url)
  try {
    return path && (await call.locate('read', path))
  } catch (error) {
    if ([403, 404].includes(refusalOf(error).status)) return undefined
    throw error
  }
}
