// Kubo's RPC at /api/v0: finds the command, checks its arguments, and writes its answer or error as Kubo does.
// Reference: https://docs.ipfs.tech/reference/kubo/rpc/

import type { IncomingMessage, ServerResponse } from 'node:http'
import { finished } from 'node:stream'
import { linkedController } from '../../../base/abort.ts'
import { announcedSizeIn } from '../../../base/announced-size.ts'
import { BaseError } from '../../../base/errors.ts'
import { describeError } from '../../../peer/home/errors.ts'
import { rpcLimits } from '../../../peer/kubo/limits.ts'
import { bodyOf, type ForeignCall, invalid, type Protocol, readAll, sendJson } from '../foreign-call.ts'
import { drained } from '../replies.ts'
import type { Call, Command } from './command.ts'
import { filesCommands } from './files-commands.ts'
import { keyCommands } from './key-commands.ts'
import { alternativeTo } from './left-out.ts'
import { partsOf } from './multipart.ts'
import { nodeCommands } from './node-commands.ts'
import { Options } from './options.ts'
import { pinCommands } from './pin-commands.ts'
import { readCommands } from './read-commands.ts'
import { resolveCommands } from './resolve-commands.ts'
import { requireRights } from './rights.ts'
import { writeCommands } from './write-commands.ts'

/** Commands that consist of asking other machines, and so cannot run with the option `offline`. */
const networkCommands = /^(swarm|routing)\/|^name\/publish$/

const commands = new Map(
  Object.entries({
    ...readCommands,
    ...resolveCommands,
    ...writeCommands,
    ...filesCommands,
    ...pinCommands,
    ...nodeCommands,
    ...keyCommands,
  }),
)

/** HTTP statuses by error code. All other errors get 500, as in Kubo. */
const statuses: Record<string, number> = {
  REQUEST_INVALID: 400,
  TOKEN_INVALID: 401,
  ACCESS_DENIED: 403,
  ROLE_REFUSED: 403,
  NOT_PUBLISHED: 403,
  LOGINS_LIMITED: 429,
  CALLS_FULL: 503,
  PINS_UNREACHED: 503,
  QUORUM_UNAVAILABLE: 503,
}

/** Kubo's errors have no codes, so programs tell them apart by these words. They are added to the message. */
const kuboWords: Record<string, string> = {
  IS_DIRECTORY: 'this dag node is a directory',
  PATH_NOT_FOUND: 'no link named so',
  NOT_FOUND: 'block was not found locally',
}

const jsonLines = { 'content-type': 'application/json', 'x-chunked-output': '1' }

export const kuboRpc: Protocol = { answer, fail }

async function answer(foreignCall: ForeignCall): Promise<void> {
  const { request, response, query, deps } = foreignCall
  const name = foreignCall.path.replace(/^\/|\/$/g, '')
  const command = commands.get(name)
  if (!command) return refuseCommand(foreignCall, name)
  if (request.method !== 'POST') return sendError(response.setHeader('allow', 'POST'), 405, 'the RPC takes only POST')
  requireRights(foreignCall, command)

  const options = new Options(query, command.options ?? '')
  if (networkCommands.test(name)) options.onlyFlag('offline', false)
  const isOffline = options.flag('offline')

  const args = await argumentsOf(foreignCall, name, command)
  requireArgumentCount(command, args.length)

  const timeoutMs = options.durationMs('timeout')
  const { controller, detach } = linkedController(foreignCall.signal)
  // kubo-rpc-client recognizes a timeout by these words.
  const expire = (): void => controller.abort(new BaseError('TIMED_OUT', 'context deadline exceeded'))
  const cancel = timeoutMs ? deps.clock.timer(timeoutMs, expire) : undefined

  // A line of progress is dropped if the client is behind with reading.
  const progress = (line: object): void => {
    if (!response.writableNeedDrain && !response.writableEnded) withHeadSent(response, jsonLines).write(lineOf(line))
  }

  try {
    const bodyBytes = announcedSizeIn(foreignCall.request.headers)
    await run(command, { ...foreignCall, args, options, isOffline, bodyBytes, progress, signal: controller.signal })
  } finally {
    cancel?.()
    detach()
  }
}

function refuseCommand({ request, response }: ForeignCall, name: string): void {
  const why = 'potluck does not implement this command'
  const alternative = alternativeTo(name)

  // For the status 404, Kubo's clients print their own sentence instead of the message.
  const status = alternative && isKuboClient(request) ? 400 : 404
  sendError(response, status, alternative ? `${why}; ${alternative}` : why)
}

/** `ipfs` sends the arguments that are piped into it as the lines of a file in the body. */
async function argumentsOf({ request, query }: ForeignCall, name: string, command: Command): Promise<string[]> {
  const args = query.getAll('arg')
  const [least = 0] = command.args ?? []
  const contentType = request.headers['content-type'] ?? ''
  // The body of `key/import` is a private key.
  const readsBody = args.length < least && /^multipart\//i.test(contentType) && name !== 'key/import'
  if (!readsBody) return args

  async function* contents(): AsyncGenerator<Uint8Array> {
    for await (const { content } of partsOf(contentType, bodyOf(request), { asKubo: true })) yield* content
  }
  const text = await readAll(contents(), rpcLimits.pipedBytesMax, 'the list of arguments')
  const lines = text.toString().split(/\r?\n/)
  return [...args, ...lines.filter((line) => line !== '')]
}

function requireArgumentCount(command: Command, count: number): void {
  const [least, most] = command.args ?? [0, 0]
  if (count < least) {
    const needed = least === 1 ? 'an argument' : `${least} arguments`
    throw invalid(`this command needs ${needed}`)
  }
  if (count > Math.min(most, rpcLimits.argumentsMax)) throw invalid('there are too many arguments')
}

/** A command answers with one JSON value (`one`), with a JSON value per line (`many`), or with raw `bytes`. */
async function run(command: Command, call: Call): Promise<void> {
  if ('one' in command) return sendJson(call.response, 200, await command.one(call))
  if ('many' in command) return await send(call, jsonLines, linesOf(command.many(call)))

  const { bytes, type = 'text/plain', sizeBytes } = await command.bytes(call)
  const length = sizeBytes === undefined ? {} : { 'x-content-length': `${sizeBytes}` }
  await send(call, { 'content-type': type, 'x-stream-output': '1', ...length }, bytes)
}

const lineOf = (value: object): string => `${JSON.stringify(value)}\n`

async function* linesOf(values: AsyncIterable<object>): AsyncGenerator<string> {
  for await (const value of values) yield lineOf(value)
}

/** Streams the pieces. The status waits for the first piece, so that an early failure still gets an error status. */
async function send(
  { response, signal }: Call,
  headers: Record<string, string>,
  pieces: AsyncIterable<Uint8Array | string> | Iterable<Uint8Array>,
): Promise<void> {
  for await (const piece of pieces) {
    if (!withHeadSent(response, headers).write(piece)) await drained(response, signal)
    signal.throwIfAborted()
  }
  withHeadSent(response, headers).end()
}

/** Sends the status and headers unless that has been done, and returns the response. */
function withHeadSent(response: ServerResponse, headers: Record<string, string>): ServerResponse {
  if (response.headersSent) return response
  const trailer = response.useChunkedEncodingByDefault ? { trailer: 'X-Stream-Error' } : {}
  return response.writeHead(200, { ...headers, ...trailer, 'x-content-type-options': 'nosniff' })
}

function fail(request: IncomingMessage, response: ServerResponse, error: unknown): void {
  const { code, message: sentence } = describeError(error)
  const message = kuboWords[code] ? `${sentence} (${kuboWords[code]})` : sentence

  if (!response.headersSent) {
    sendError(response, statuses[code] ?? 500, message)
  } else if (!readsTrailers(request)) {
    response.destroy()
  } else {
    response.addTrailers({ 'X-Stream-Error': message.replace(/[^\x20-\x7e]/g, '?') })
    response.end()
  }
}

/** Whether the client checks the error trailer. Other clients would mistake a cleanly ended response for success. */
function readsTrailers(request: IncomingMessage): boolean {
  return request.headers.te === 'trailers' || isKuboClient(request)
}

function isKuboClient({ headers }: IncomingMessage): boolean {
  return /^(go-ipfs-cmds|kubo)\//.test(headers['user-agent'] ?? '')
}

function sendError(response: ServerResponse, status: number, message: string): void {
  const body = lineOf({ Message: message, Code: status === 500 ? 0 : 1, Type: 'error' })
  response
    .writeHead(status, { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) })
    .write(body)

  // End the response only after the request has ended. Kubo's client sends `Connection: close`, and would report only a
  // broken pipe if the connection closed during its upload.
  finished(response.req, () => response.end())
}
