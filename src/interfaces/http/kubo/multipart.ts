// The parts of a multipart request, one at a time and only as fast as they are read. It uses busboy's splitter and not
// its form parser, which silently skips parts that it does not understand.

import type { Readable } from 'node:stream'
import { Dicer } from '@fastify/busboy'
import { free } from '../../../base/bytes.ts'
import { invalid } from '../foreign-call.ts'
import { boundaryOf, describePart, type Headers } from './multipart-headers.ts'

export interface Part {
  /** The media type, in lower case. */
  type: string
  /** The `name` parameter of Content-Disposition. Like `filename`, it is decoded as Latin-1. */
  name: string
  filename: string
  /** The part's bytes, which can be read only until the next part is requested. */
  content: AsyncIterable<Uint8Array>
}

/** The body becomes one sequence of events. Each part has its headers, then its bytes, and then its end. */
type Event = { headers: Headers } | { bytes: Uint8Array } | 'end of part'

/**
 * Yields each part, and finishes only once the end of the body has been read. Throws REQUEST_INVALID, and passes on
 * errors from reading the body, which must throw if it is cut off. Only with `asKubo` may the closing boundary be
 * missing, as in the requests of ipfs-sync.
 */
export async function* partsOf(
  contentType: string | undefined,
  body: AsyncIterable<Uint8Array>,
  { asKubo = false } = {},
): AsyncGenerator<Part> {
  const events = eventsOf(boundaryOf(contentType), body, { asKubo })

  try {
    // This loop takes the first event of each part. The `PartReader` takes the others from the same iterator.
    for await (const firstEvent of events) {
      // `describePart` refuses a part that has no headers.
      const hasHeaders = typeof firstEvent === 'object' && 'headers' in firstEvent
      const description = describePart(hasHeaders ? firstEvent.headers : {})

      const reader = new PartReader(events)
      yield { ...description, content: reader.content() }
      await reader.skipRest()
    }
  } finally {
    void events.return(undefined)
  }
}

/**
 * A part's content for a reader that copies each piece before it asks for the next, at which point the piece is freed.
 * Leaving that to JavaScript's garbage collector would take a fifth of the CPU time of a large upload.
 */
export async function* freedAfterUse(content: Part['content']): AsyncGenerator<Uint8Array> {
  for await (const piece of content) {
    yield piece
    free(piece)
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

async function* eventsOf(
  boundary: string,
  body: AsyncIterable<Uint8Array>,
  { asKubo }: { asKubo: boolean },
): AsyncGenerator<Event, undefined> {
  const splitter = new Dicer({ boundary })
  const events: Event[] = []
  const isComplete = new Promise<boolean>((resolve) => {
    splitter.on('finish', () => resolve(true)).on('error', () => resolve(false))
  })

  splitter.on('part', (part: Readable) => collectEvents(part, events))

  for await (const piece of body) {
    if (splitter.writable) await new Promise((resolve) => splitter.write(piece, resolve))
    yield* events.splice(0)
  }

  // After a closing boundary, the splitter ignores a second one.
  if (asKubo) splitter.end(`\r\n--${boundary}--`)
  else splitter.end()
  if (!(await isComplete)) throw invalid('the multipart body ends before its closing boundary')
  yield* events
}

/** Appends a part's events to `events` at the moment when the splitter produces them. */
function collectEvents(part: Readable, events: Event[]): void {
  part.on('header', (headers: Headers) => events.push({ headers }))
  // The splitter reports a malformed body itself.
  part.on('error', () => {})

  // 'data' events would fire later, and could mix up the order of different parts. So replace `push`, with which the
  // splitter hands bytes to the part's stream. It pushes null at the end.
  const originalPush = part.push.bind(part)
  part.push = (bytes: Buffer | null): boolean => {
    events.push(bytes ? { bytes } : 'end of part')
    if (bytes === null) return originalPush(null)
    return true
  }
  part.resume()
}
