// An authenticated request to Kubo's RPC or the Pinning Service API, and the helpers that both adapters share.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Sentence } from '../../base/suggestions.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { RpcContext } from '../../peer/kubo/paths.ts'
import type { Rpc } from '../../peer/kubo/rpc.ts'

export interface ForeignCall extends RpcContext {
  request: IncomingMessage
  response: ServerResponse
  /** The URL path after `/api/v0` or `/pins`. */
  path: string
  query: URLSearchParams
  rpc: Rpc
}

export interface Protocol {
  answer(call: ForeignCall): Promise<void>
  fail(request: IncomingMessage, response: ServerResponse, error: unknown): void
}

export function invalid(why: Sentence): NodeError {
  return new NodeError('REQUEST_INVALID', why)
}

export function requireWriter({ caller }: ForeignCall): void {
  if (caller.isReadOnly) throw new NodeError('ACCESS_DENIED', 'this access key is read-only')
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`)
}

/** Throws REQUEST_INVALID past `bytesMax`. */
export async function readAll(pieces: AsyncIterable<Uint8Array>, bytesMax: number, what: string): Promise<Buffer> {
  const all: Uint8Array[] = []
  let sizeBytes = 0
  for await (const piece of pieces) {
    sizeBytes += piece.byteLength
    if (sizeBytes > bytesMax) throw invalid(`${what} can have at most ${bytesMax} bytes`)
    all.push(piece)
  }
  return Buffer.concat(all)
}

/**
 * Reads the body. Stopping early leaves the connection open for the answer. Throws CLIENT_GONE if the connection
 * breaks.
 */
export async function* bodyOf(request: IncomingMessage): AsyncGenerator<Buffer> {
  try {
    yield* request.iterator({ destroyOnReturn: false })
  } catch (error) {
    throw new NodeError('CLIENT_GONE', 'the request was cut off', { cause: error })
  }
}
