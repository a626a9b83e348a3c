// Runs the operations that requests ask for, and gives what they give: a document, lines with progress and results, or
// content. The status says how it went, as long as nothing has been sent; after that a failure is the last line, a trailer for
// a reader that takes them, or a connection that breaks: never a short answer that looks whole.

import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Named, Operation } from '../../api/operation.ts'
import type { Peer } from '../../api/operations.ts'
import { object, type Schema } from '../../api/schema.ts'
import { systemClock } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import type { Progress } from '../../core/progress.ts'
import { times } from '../../core/times.ts'
import { settingWarning } from '../../peer/home/config-warnings.ts'
import { describeError, NodeError } from '../../peer/home/errors.ts'
import { faultOf } from '../../peer/http-client/check.ts'
import type { Route } from './legacy.ts'
import { abortOnDisconnect, accepts, drained, dropBody } from './replies.ts'
import { readQuantities } from './typed-arguments.ts'

type Args = Record<string, unknown>
type Warn = (warning: string | undefined) => void

interface Context {
  signal: AbortSignal
  onProgress?: (progress: Progress) => void
}

type Run = (context: Context) => Promise<unknown> | AsyncIterable<unknown>

interface Asked {
  request: FastifyRequest
  reply: FastifyReply
  signal: AbortSignal
  run: Run
}

const octets = 'application/octet-stream'

/** The arguments of an operation; `except` one that comes as the bytes of the request. */
export function argumentsOf(
  { positional, options }: Operation,
  { except }: { except?: string | undefined } = {},
): Schema {
  const fields = { ...positional.fields, ...(options as Record<string, Schema>) }
  return object(Object.fromEntries(Object.entries(fields).filter(([name]) => name !== except)))
}

/** One route for all: Fastify compiles a function for each. */
export function serveOperations(
  app: FastifyInstance,
  peerFor: (request: FastifyRequest) => Peer,
  all: readonly Route[],
): void {
  const byPath = new Map(all.map((named) => [named.operation.path, { named, read: argumentReader(named.operation) }]))
  app.post('/api/v1/*', async (request, reply) => {
    const asked = byPath.get((request.params as { '*': string })['*'])
    if (!asked) return reply.callNotFound()
    const { named, read } = asked
    const { operation } = named
    const gone = abortOnDisconnect(reply.raw, 'the caller went away')
    try {
      if (named.isLegacyStream && !(request.body instanceof Readable))
        throw new NodeError('REQUEST_INVALID', `the content goes into the body, as ${octets}`)
      const warn: Warn = (warning) => warning && reply.raw.appendHeader('x-potluck-warning', warning)
      const args = read(request, warn)
      if (operation.path === 'config') warn(settingWarning(String(args.key), args.value))
      const run: Run = (context) => perform(peerFor(request), named, args, context)
      const give = named.isLegacyStream ? giveLinesAtOnce : giving(operation, request)
      await give({ request, reply, signal: gone.signal, run })
    } finally {
      // Whoever is still sending would wait for ever for somebody to read it.
      dropBody(request.raw)
    }
    return reply
  })
}

/** Calls the method that an operation is: positional arguments come before its options. */
function perform(peer: Peer, { name, operation }: Named, args: Args, context: Context): ReturnType<Run> {
  const owner = name.slice(0, -1).reduce<Args>((inner, key) => inner[key] as Args, peer as unknown as Args)
  const positional = Object.keys(operation.positional.fields)
  const options = Object.entries(args).filter(([key]) => !positional.includes(key))
  const given = [...positional.map((key) => args[key]), { ...Object.fromEntries(options), ...context }]
  return (owner as Record<string, (...given: unknown[]) => ReturnType<Run>>)[name.at(-1)!]!(...given)
}

/** Reads and checks the arguments: a JSON body or, beside a body of bytes, the query. They throw REQUEST_INVALID. */
function argumentReader(operation: Operation): (request: FastifyRequest, warn: Warn) => Args {
  const { body } = operation
  const whole = argumentsOf(operation)
  const beside = argumentsOf(operation, { except: body })
  const properties = beside.properties as Record<string, Schema>
  return (request, warn) => {
    if (!(request.body instanceof Readable)) return checked(whole, request.body ?? {}, warn)
    if (body === undefined)
      throw new NodeError('REQUEST_INVALID', `'${operation.path}' takes its arguments as JSON, and no content`)
    const query = Object.entries(request.query as Args)
    const args = Object.fromEntries(query.map(([name, value]) => [name, fromText(value, properties[name])]))
    // One that refuses the content must not close the connection that it answers on.
    return { ...checked(beside, args, warn), [body]: request.body.iterator({ destroyOnReturn: false }) }
  }
}

function checked(schema: Schema, given: unknown, warn: Warn): Args {
  const args = readQuantities(schema, given, systemClock.nowMs(), warn)
  const fault = faultOf(schema, args)
  if (fault !== undefined) throw new NodeError('REQUEST_INVALID', fault)
  return args as Args
}

/** Text of a query as the type that the schema wants, if it is one. */
function fromText(value: unknown, schema: Schema | undefined): unknown {
  if (schema?.type === 'array') return [value].flat()
  if (schema?.type === 'boolean' && (value === 'true' || value === 'false')) return value === 'true'
  const digits = schema?.minimum === undefined ? /^-?\d{1,15}$/ : /^\d{1,15}$/
  if (schema?.type === 'integer' && digits.test(String(value))) return Number(value)
  return value
}

/** How an answer is given: content as it is, results as one document to who wants that, else as lines with progress. */
function giving({ gives, nullIfUnknown }: Operation, request: FastifyRequest): (asked: Asked) => Promise<void> {
  if (gives === 'bytes') return (asked) => giveBytes(asked, octets, asked.run({ signal: asked.signal }))
  if (gives === 'watch' || !accepts(request, 'application/json')) return giveLines
  return async (asked) => {
    const answer = asked.run({ signal: asked.signal })
    const isUnknown = nullIfUnknown !== undefined && ((await answer) as Args)[nullIfUnknown] === null
    if (isUnknown) throw new NodeError('REF_NOT_FOUND', 'there is nothing of this name')
    await giveBytes(asked, 'application/json', documentOf(answer))
  }
}

/** In pieces of some size: a list may be long, and each piece costs as much as a small one. */
async function* documentOf(answer: ReturnType<Run>): AsyncGenerator<string> {
  if (!(Symbol.asyncIterator in answer)) return yield JSON.stringify(await answer)
  let piece = '['
  let separator = ''
  for await (const result of answer) {
    piece += separator + JSON.stringify(result)
    separator = ','
    if (piece.length < limits.apiPieceCharacters) continue
    yield piece
    piece = ''
  }
  yield `${piece}]`
}

/** Commits to status 200 before the operation runs, so that every failure is reported as a line. */
function giveLinesAtOnce(asked: Asked): Promise<void> {
  asked.reply.hijack().raw.writeHead(200, { 'content-type': 'application/x-ndjson' })
  return giveLines(asked)
}

async function giveLines({ reply, signal, run }: Asked): Promise<void> {
  const { raw } = reply
  const write = (line: object) => {
    if (!raw.headersSent) reply.hijack().raw.writeHead(200, { 'content-type': 'application/x-ndjson' })
    return raw.write(`${JSON.stringify(line)}\n`)
  }
  const give = async (result: unknown) => {
    if (!write({ result }) && !signal.aborted) await drained(raw, signal)
  }
  // Nobody sees more, and a fetch has some for every block. It is dropped while the reader is slow, too.
  let shown: { phase: string; atMs: number } | undefined
  const onProgress = (progress: Progress) => {
    const atMs = systemClock.monotonicMs()
    if (raw.writableNeedDrain || (shown?.phase === progress.phase && atMs - shown.atMs < times.progressMs)) return
    shown = { phase: progress.phase, atMs }
    write({ progress })
  }
  try {
    const answer = run({ signal, onProgress })
    if (Symbol.asyncIterator in answer) for await (const result of answer) await give(result)
    else await give(await answer)
  } catch (error) {
    if (!raw.headersSent) throw error
    const { http: _http, ...shown } = describeError(error)
    write({ error: shown })
  }
  // Nothing to tell is an answer too.
  if (!raw.headersSent) reply.hijack().raw.writeHead(200, { 'content-type': 'application/x-ndjson' })
  raw.end()
}

async function giveBytes({ request, reply, signal }: Asked, type: string, answer: ReturnType<Run>): Promise<void> {
  const pieces = (answer as AsyncIterable<Uint8Array | string>)[Symbol.asyncIterator]()
  let next = await pieces.next()
  const raw = reply.hijack().raw
  // HTTP/1.0, which nginx speaks by default, has no trailers.
  const trailer = request.raw.httpVersion !== '1.0' && { trailer: 'x-potluck-error' }
  raw.writeHead(200, { 'content-type': type, ...trailer })
  try {
    while (!next.done) {
      if (!raw.write(next.value)) await drained(raw, signal)
      signal.throwIfAborted()
      next = await pieces.next()
    }
    raw.addTrailers({ 'x-potluck-error': '' })
    raw.end()
  } catch (error) {
    if (request.headers.te !== 'trailers') {
      raw.destroy()
      return
    }
    const { http: _http, ...shown } = describeError(error)
    raw.addTrailers({ 'x-potluck-error': encodeURIComponent(JSON.stringify(shown)) })
    raw.end()
  } finally {
    await pieces.return?.()
  }
}
