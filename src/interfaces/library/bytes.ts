// Converts the bytes and streams that pass between an application and the library. They are copied in both directions,
// so an application may change, reuse or transfer any buffer. Types are recognized without `instanceof`, since values
// may come from another realm or a polyfill.
import { isReadable, Readable } from 'node:stream'
import { isAnyArrayBuffer } from 'node:util/types'
import { abortable } from '../../base/abort.ts'
import { abandoned } from '../../base/failures.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { wrongArgument } from './errors.ts'

/** Copies the bytes into a new, unshared ArrayBuffer. A Buffer stays a Buffer. */
export function ownCopy(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  if (!Buffer.isBuffer(bytes)) return new Uint8Array(bytes)

  const copy = Buffer.allocUnsafeSlow(bytes.byteLength)
  copy.set(bytes)
  return copy
}

const isChunk = (value: unknown): value is string | ArrayBufferLike | ArrayBufferView =>
  typeof value === 'string' || ArrayBuffer.isView(value) || isAnyArrayBuffer(value)

/** A copy of bytes, or text as UTF-8. Throws REQUEST_INVALID. */
export function bytesFrom(value: unknown, what: string): Uint8Array {
  if (!isChunk(value)) throw wrongArgument(what, 'bytes or text', value)
  if (typeof value === 'string') return Buffer.from(value)

  const isView = ArrayBuffer.isView(value)
  const buffer = isView ? value.buffer : value
  if ((buffer as ArrayBuffer).detached)
    throw new NodeError('REQUEST_INVALID', `${what} has a detached buffer: its memory was transferred`)

  const offset = isView ? value.byteOffset : 0
  return Buffer.from(new Uint8Array(buffer, offset, value.byteLength))
}

export function hasMethod(value: unknown, name: PropertyKey): boolean {
  return typeof value === 'object' && value !== null && typeof Reflect.get(value, name) === 'function'
}

/** The bytes of text, bytes, a Blob or a stream. Throws REQUEST_INVALID, now or at the first wrong chunk. */
export function contentFrom(value: unknown, what: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
  if (isChunk(value)) return singleChunk(bytesFrom(value, what))

  const isBlob = hasMethod(value, 'stream') && hasMethod(value, 'arrayBuffer')
  const source = isBlob ? (value as Blob).stream() : value
  if (!hasMethod(source, Symbol.asyncIterator)) throw wrongArgument(what, 'bytes, a string, a Blob or a stream', value)

  return encodeChunks(itemsFrom(source, what, signal), what)
}

/** Like `contentFrom`, for a block, which may also be a list of chunks. */
export function blockFrom(value: unknown, what: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
  return isChunk(value) ? contentFrom(value, what, signal) : encodeChunks(itemsFrom(value, what, signal), what)
}

async function* singleChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  if (bytes.byteLength > 0) yield bytes
}

const highSurrogate = /[\ud800-\udbff]/

async function* encodeChunks(chunks: AsyncIterable<unknown>, what: string): AsyncGenerator<Uint8Array> {
  // If a chunk of text ends in the middle of a surrogate pair, carry the first half over to the next chunk.
  let carried = ''

  for await (const chunk of chunks) {
    if (typeof chunk !== 'string') {
      if (carried) yield Buffer.from(carried)
      carried = ''
      yield bytesFrom(chunk, `each chunk of ${what}`)
      continue
    }

    const text: string = carried + chunk
    const last = text.slice(-1)
    carried = highSurrogate.test(last) ? last : ''

    const complete = text.slice(0, text.length - carried.length)
    if (complete) yield Buffer.from(complete)
  }

  if (carried) yield Buffer.from(carried)
}

/**
 * Streams and iterators that have been read already. Passing one again, as in a retry, is an error: it would yield
 * nothing, and an empty file would be stored.
 */
const consumed = new WeakSet<object>()

/** Iterates over `value`. The signal aborts a read even if the source hangs. Throws REQUEST_INVALID. */
export function itemsFrom(value: unknown, what: string, signal: AbortSignal): AsyncIterable<unknown> {
  const protocol = [Symbol.asyncIterator, Symbol.iterator].find((name) => hasMethod(value, name))
  if (isChunk(value)) throw wrongArgument(what, 'an iterable of items, such as an array, and not text or bytes', value)
  if (!protocol) throw wrongArgument(what, 'iterable', value)

  const source = value as Source
  const stream = nodeStreamIn(value)
  requireUnread(source, what)

  holdErrors(stream)
  // A flowing stream would lose chunks before reading begins.
  if (stream?.readableFlowing) stream.pause()

  return readItems(source, { protocol, stream, what, signal })
}

type Source = Record<symbol, () => Iterator<unknown> | AsyncIterator<unknown>>

/** `protocol` names the source's iterator method. `stream` is the source itself, if it is a Node.js stream. */
async function* readItems(
  source: Source,
  {
    protocol,
    stream,
    what,
    signal,
  }: { protocol: symbol; stream: Readable | undefined; what: string; signal: AbortSignal },
): AsyncGenerator<unknown> {
  // Another call may have read the source since `itemsFrom` checked it.
  requireUnread(source, what)

  const isWebStream = hasMethod(source, 'getReader')
  const iterator = isWebStream ? readerOf(source as unknown as ReadableStream) : source[protocol]!()
  // Only a stream, or an iterator that is its own iterable (a generator), cannot be read again.
  if (stream || Object.is(iterator, source)) consumed.add(source)

  const next = (): Promise<IteratorResult<unknown>> => abortable(Promise.resolve(iterator.next()), signal)
  try {
    for (let item = await next(); !item.done; item = await next()) yield item.value
  } finally {
    // Not awaited: if the source hangs, its `return` would hang too.
    Promise.try(async () => iterator.return?.()).catch(abandoned)
    // Destroy a Node.js stream on abort, unless it has a socket: an HTTP request still needs that for its response.
    if (signal.aborted && stream && !('socket' in stream)) stream.destroy()
  }
}

function requireUnread(source: object, what: string): void {
  const isExhausted = Readable.isDisturbed(source as Readable) && isReadable(source as Readable) === false
  // A stream that has failed reports its own error when it is read.
  const hasEnded = isExhausted && !nodeStreamIn(source)?.errored
  const isLocked = (source as ReadableStream).locked === true

  if (consumed.has(source) || hasEnded || isLocked)
    throw new NodeError('REQUEST_INVALID', `${what} has been read already; pass a new stream`)
}

/**
 * An iterator whose `return` cancels the stream immediately. The stream's own iterator would first wait for a pending
 * read.
 */
function readerOf(stream: ReadableStream): { next(): Promise<IteratorResult<unknown>>; return(): Promise<void> } {
  const reader = stream.getReader()
  return { next: () => reader.read(), return: () => reader.cancel().finally(() => reader.releaseLock()) }
}

function nodeStreamIn(value: unknown): Readable | undefined {
  return hasMethod(value, 'on') && hasMethod(value, 'pause') ? (value as Readable) : undefined
}

const ignore = (): void => {}

/**
 * Adds an error listener to any Node.js streams in `value`, which may be any argument. Without one, a stream that fails
 * before it is read would crash the process. Reading it still reports the failure.
 */
export function holdErrors(value: unknown): void {
  const candidates = Array.isArray(value) ? value.map((entry) => entry?.content ?? entry?.bytes) : [value]
  for (const candidate of candidates) nodeStreamIn(candidate)?.on('error', ignore)
}
