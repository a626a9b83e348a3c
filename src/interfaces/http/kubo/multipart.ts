// The parts of a multipart request, one at a time and only as fast as they are read. It uses busboy's splitter and not
// its form parser, which silently skips parts that it does not understand.

import type { Readable } from 'node:stream'
import { Dicer } from '@fastify/busboy'
import { invalid } from '../foreign-call.ts'

export interface Part {
  /** The media type, in lower case. */
  type: string
  /** The `name` parameter of Content-Disposition. Like `filename`, it is decoded as Latin-1. */
  name: string
  filename: string
  /** The part's bytes, which can be read only until the next part is requested. */
  content: AsyncIterable<Uint8Array>
}

type Headers = Record<string, string[] | undefined>
type Event = { headers: Headers } | { bytes: Uint8Array } | 'end of part'

const boundaryMax = 200

/**
 * Yields each part, and finishes only once both the closing boundary and the end of the body have been read. Throws
 * REQUEST_INVALID, and passes on errors from reading the body.
 */
export async function* partsOf(contentType: string | undefined, body: AsyncIterable<Uint8Array>): AsyncGenerator<Part> {
  const boundary = /^multipart\//i.test(contentType ?? '') ? parametersOf(contentType!).get('boundary') : undefined
  if (!boundary || boundary.length > boundaryMax) throw invalid('the files must be sent as multipart/form-data')

  // This loop and each `PartReader` share one iterator. The loop sees only the start of each part, because the reader
  // takes all other events up to the part's end.
  const events = eventsOf(boundary, body)

  try {
    for await (const event of events) {
      const headers = typeof event === 'object' && 'headers' in event ? event.headers : {}
      const description = describePart(headers)

      const reader = new PartReader(events)
      yield { ...description, content: reader.content() }
      await reader.skipRest()
    }
  } finally {
    void events.return(undefined)
  }
}

/** Takes the events of one part, up to its end. */
class PartReader {
  readonly #events: AsyncGenerator<Event, undefined>
  #hasEnded = false

  constructor(events: AsyncGenerator<Event, undefined>) {
    this.#events = events
  }

  async *content(): AsyncGenerator<Uint8Array> {
    for (let bytes = await this.#nextBytes(); bytes; bytes = await this.#nextBytes()) yield bytes
  }

  async skipRest(): Promise<void> {
    while (!this.#hasEnded) await this.#nextBytes()
  }

  /** Undefined once the part has ended. */
  async #nextBytes(): Promise<Uint8Array | undefined> {
    if (this.#hasEnded) return undefined

    const { value } = await this.#events.next()
    if (typeof value === 'object' && 'bytes' in value) return value.bytes

    this.#hasEnded = true
    return undefined
  }
}

function describePart(headers: Headers): Omit<Part, 'content'> {
  const [disposition] = headers['content-disposition'] ?? []
  if (disposition === undefined) throw invalid('a part of the request has no Content-Disposition')

  const { name = '', filename = '' } = Object.fromEntries(parametersOf(disposition))
  const [contentType = ''] = headers['content-type'] ?? []
  const [type = ''] = contentType.split(';')
  return { type: type.trim().toLowerCase(), name, filename }
}

async function* eventsOf(boundary: string, body: AsyncIterable<Uint8Array>): AsyncGenerator<Event, undefined> {
  const splitter = new Dicer({ boundary })
  const events: Event[] = []
  const isComplete = new Promise<boolean>((resolve) => {
    splitter.on('finish', () => resolve(true)).on('error', () => resolve(false))
  })

  splitter.on('part', (part: Readable) => {
    part.on('header', (headers: Headers) => events.push({ headers })).on('error', () => {})

    // Intercept `push` to record the bytes in their original order. 'data' events would fire later, and the events of
    // different parts could be out of order.
    const push = part.push.bind(part)
    part.push = (bytes: Buffer | null): boolean => {
      events.push(bytes ? { bytes } : 'end of part')
      if (bytes === null) return push(null)
      return true
    }
    part.resume()
  })

  for await (const piece of body) {
    if (splitter.writable) await new Promise((resolve) => splitter.write(piece, resolve))
    yield* events.splice(0)
  }

  splitter.end()
  if (!(await isComplete)) throw invalid('the multipart body ends before its closing boundary')
  yield* events
}

/** The parameters of a header such as `form-data; name="file"`. Throws REQUEST_INVALID. */
function parametersOf(header: string): Map<string, string> {
  // The pattern matches `; name="quoted"` or `; name=bare`. It is sticky, so it stops at the first other text.
  const parameter = /;\s*([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|([^;"\s]*))\s*/gy
  const text = header.replace(/^[^;]*/, '')

  const parameters = new Map<string, string>()
  let parsedLength = 0
  for (const [whole, name = '', quoted, bare = ''] of text.matchAll(parameter)) {
    const unescaped = quoted?.replace(/\\([()<>@,;:\\"/[\]?=])/g, '$1')
    parameters.set(name.toLowerCase(), unescaped ?? bare)
    parsedLength += whole.length
  }

  if (!/^;?\s*$/.test(text.slice(parsedLength))) throw invalid('a multipart header has malformed parameters')
  return parameters
}
