// GET and HEAD, with ranges. Only the blocks that hold the requested bytes are fetched.

import mime from 'mime'
import { type Bytes, rangeOf } from '../http/ranges.ts'
import type { DavCall } from './call.ts'
import { requireConditions } from './conditions.ts'
import { Refusal } from './refusal.ts'
import { requireEntry } from './resources.ts'
import { validatorsOf } from './validators.ts'

export function mediaTypeOf(name: string): string {
  return (name.includes('.') && mime.getType(name)) || 'application/octet-stream'
}

export async function get(call: DavCall): Promise<void> {
  const { response, signal } = call
  if (call.path.length === 0) return describeCollection(call)

  const resource = await call.locate('read')
  const entry = requireEntry(resource)
  await requireConditions(call, resource)

  const { etag, modified } = await validatorsOf(resource)
  const validators = { etag, 'last-modified': modified.toUTCString() }
  if (entry.item.type !== 'file') return describeCollection(call, validators)

  const { cid, sizeBytes } = entry.item
  const range = requestedRange(call, sizeBytes, validators)

  const { offset, length } = range ?? { offset: 0, length: sizeBytes }
  const status = range ? 206 : 200
  const headers = {
    ...validators,
    'accept-ranges': 'bytes',
    'content-type': mediaTypeOf(resource.names.at(-1)!),
    'content-length': length,
    ...(range && { 'content-range': `bytes ${offset}-${offset + length - 1}/${sizeBytes}` }),
  }
  if (call.request.method === 'HEAD' || length === 0) return call.end(status, headers)

  let sentBytes = 0
  for await (const bytes of call.services.served.read(resource.folder, cid, { offset, length, signal })) {
    // Send the headers only with the first bytes, so that unavailable content can still get an error status.
    if (!response.headersSent) response.writeHead(status, headers)
    sentBytes += bytes.length
    await call.write(bytes)
  }

  if (sentBytes !== length)
    throw new Refusal(502, 'the content of the file does not have the size that the folder lists for it')
  response.end()
}

/** The range to send, or undefined for the whole file. If-Range asks for the range only if the file is unchanged. */
function requestedRange(call: DavCall, sizeBytes: number, validators: Record<string, string>): Bytes | undefined {
  const ifRange = call.header('if-range')
  const isUnchanged = ifRange === undefined || Object.values(validators).includes(ifRange)
  if (call.request.method !== 'GET' || !isUnchanged) return undefined

  const range = rangeOf(call.header('range'), sizeBytes)
  if (range === 'none')
    throw new Refusal(416, 'the range is outside the file', { headers: { 'content-range': `bytes */${sizeBytes}` } })
  return range
}

function describeCollection({ response }: DavCall, validators: Record<string, string> = {}): void {
  const text = 'This is a WebDAV directory. Open its URL in a file manager or another WebDAV client.\n'
  response.writeHead(200, { ...validators, 'content-type': 'text/plain', 'content-length': text.length }).end(text)
}
