// Serves upload links: shows a form, and accepts files by PUT to `/link/SECRET/PATH` or in a multipart POST. It reveals
// nothing about the directory, and refuses all other requests. The form's script sends pieces (upload-piece.ts).
import { codeOf } from '../../../base/errors.ts'
import { describeError, NodeError } from '../../../peer/home/errors.ts'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import type { Links } from '../../../peer/sharing/links/links.ts'
import { LinkBusyError, type SentFile } from '../../../peer/sharing/links/receiving.ts'
import { partsOf } from '../../http/kubo/multipart.ts'
import type { Reply } from '../reply.ts'
import { common, plain } from './replies.ts'
import { formPage, moduleReply, roomOf, roomText } from './upload-page.ts'
import { receivePiece } from './upload-piece.ts'

export interface UploadRequest {
  method: string
  headers: Record<string, string | string[] | undefined>
  /**
   * Returns the request body; undefined if the request uploads no files. Calling it lifts the request's time limits, so
   * check access to the link first.
   */
  body: (() => AsyncIterable<Uint8Array>) | undefined
  signal: AbortSignal
}

interface Visit {
  link: Link
  names: readonly string[]
  search: string
  isBrowser: boolean
  /** The visitor's IP address. Without the form's script, nothing else tells senders apart. */
  client: string
  nowMs: number
}

/** Headers, boundaries and fields of a form may add this much to each file. */
const formOverheadBytes = 16 * 1024

type UploadLinks = Pick<Links, 'receive' | 'find'>

export async function answerUpload(links: UploadLinks, visit: Visit, request: UploadRequest): Promise<Reply> {
  const { link, search, isBrowser, client } = visit
  const { method, body, signal } = request
  if (!body) return await instructions(visit)

  const query = new URLSearchParams(search)
  if (method === 'PUT' && query.has('piece')) return await answerPiece(links, { link, query }, { body, signal })

  // The link is read again, for the room that is left.
  const form = (status: number, text: string) =>
    formPage(status, { ...visit, link: links.find(link.secret) ?? link }, text)

  let receivedCount = 0
  try {
    const files = method === 'PUT' ? [putFile(visit, request)] : formFiles(visit, request)
    for await (const file of files) {
      await links.receive(link, { ...file, sender: `address ${client}` }, { signal })
      receivedCount++
    }
    if (receivedCount === 0) throw new NodeError('REQUEST_INVALID', 'the form has no file')

    const text = receivedText(receivedCount)
    return isBrowser ? form(201, `Thank you: ${text}.`) : plain(201, text)
  } catch (error) {
    signal.throwIfAborted()

    const { status, why } = refusalOf(error)
    const text = receivedCount > 0 ? `${receivedText(receivedCount)}, but not the rest: ${why}` : why
    return isBrowser ? form(status, `Not sent: ${text}.`) : plain(status, text)
  }
}

/** Answers in JSON, and reports a failure as the API does. The page retries one that has no code. */
async function answerPiece(
  links: UploadLinks,
  { link, query }: { link: Link; query: URLSearchParams },
  request: { body: () => AsyncIterable<Uint8Array>; signal: AbortSignal },
): Promise<Reply> {
  const json = (status: number, answer: object): Reply => {
    const body = JSON.stringify({ ...answer, room: roomOf(links.find(link.secret) ?? link) })
    return { status, headers: { ...common, 'content-type': 'application/json' }, body }
  }

  try {
    if (!query.has('directory')) return json(200, { offset: await receivePiece(links, { link, query }, request) })

    await links.receive(link, { name: query.get('file') ?? '' }, request)
    return json(200, { offset: 0 })
  } catch (error) {
    request.signal.throwIfAborted()

    const { status, why, code } = refusalOf(error)
    return json(status, { error: { code, message: why } })
  }
}

/** The reply to a request that sends no files. */
async function instructions(visit: Visit): Promise<Reply> {
  const { link, names, search, isBrowser } = visit
  const asksForContent = names.length > 0 || /(^|&)(raw|download|size)\b/.test(search)
  if (asksForContent)
    return (await moduleReply(names)) ?? plain(403, 'this link only receives files, and shows nothing')

  if (isBrowser) return formPage(200, visit)
  return plain(200, `this link receives files: curl -T FILE URL/\n${roomText(link)}`)
}

function receivedText(count: number): string {
  return count === 1 ? 'received 1 file' : `received ${count} files`
}

/** `?mtime=` is the file's time in milliseconds since 1970. With `?directory`, a directory is made instead. */
function putFile({ names, search }: Visit, { headers, body }: UploadRequest): SentFile {
  if (names.length === 0 || headers['content-range'] !== undefined)
    throw new NodeError('REQUEST_INVALID', 'send one whole file to URL/PATH, such as with curl -T FILE URL/')

  const name = names.join('/')
  const query = new URLSearchParams(search)
  if (query.has('directory')) return { name }

  const mtime = query.get('mtime')
  const mtimeMs = mtime ? Number(mtime) : undefined
  if (Number.isNaN(mtimeMs)) throw new NodeError('REQUEST_INVALID', 'mtime must be in milliseconds since 1970')

  const length = headers['content-length']
  return { name, content: body!(), sizeBytes: length === undefined ? undefined : Number(length), mtimeMs }
}

async function* formFiles({ names }: Visit, { headers, body }: UploadRequest): AsyncGenerator<SentFile> {
  if (names.length > 0) throw new NodeError('REQUEST_INVALID', 'send the form to the link itself')

  const allowance = new FormAllowance()
  const parts = partsOf(String(headers['content-type']), allowance.charge(body!))

  for await (const { filename, content } of parts) {
    if (filename === '') continue
    yield { name: Buffer.from(filename, 'latin1').toString(), content: allowance.refund(content) }
  }
}

/**
 * Limits the bytes of a form that are not file content, because only files count against the link's own limit. Every
 * byte of the body is charged when it arrives, and refunded if it turns out to belong to a file.
 */
class FormAllowance {
  #spareBytes = formOverheadBytes

  /** Passes the request body on, and throws once the allowance is used up. */
  async *charge(openBody: () => AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of openBody()) {
      if (this.#spareBytes < 0)
        throw new NodeError('REQUEST_INVALID', 'the form contains too much data other than files')
      this.#spareBytes -= piece.byteLength
      yield piece
    }
  }

  /** Passes one file's content on. Each file also adds room for the headers of a further one. */
  async *refund(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    this.#spareBytes += formOverheadBytes
    for await (const piece of content) {
      this.#spareBytes += piece.byteLength
      yield piece
    }
  }
}

/**
 * Only the listed errors keep their message, because others could reveal the names of the folder or its files. A
 * refusal has no `code` if it may pass by itself.
 */
function refusalOf(error: unknown): { status: number; why: string; code?: string } {
  const { http, message } = describeError(error)
  const code = codeOf(error) ?? ''

  if (error instanceof LinkBusyError) return { status: http, why: message }
  if (['LINK_FULL', 'LINK_ENDED', 'MISMATCH', 'NAME_INVALID', 'REQUEST_INVALID', 'UPLOADS_FULL'].includes(code))
    return { status: http, why: message, code }
  if (code === 'DISK_FULL' || code === 'STORE_FULL')
    return { status: 507, why: 'the machine that receives the files is full', code: 'UPLOADS_FULL' }
  return { status: 503, why: 'the machine that receives the files cannot take them now; try again later' }
}
