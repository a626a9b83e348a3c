// The settings of all outgoing connections. They are passed to each socket, because the defaults of the process belong
// to the application that embeds potluck. The platform's `fetch` takes no such settings, so `httpGet` replaces it.
import type { IncomingMessage } from 'node:http'
import { BaseError } from './errors.ts'

/** How long a server has to accept a connection, at all of its addresses together. */
const connectMs = 10_000
/** The time for one of several addresses. Node.js allows 500 ms, too little for a distant server or a full uplink. */
const addressMs = 4_000

/**
 * Options for `net.connect`, and for whatever passes them on to it. If the caller gives up after `withinMs`, a silent
 * first address leaves half of that time for the next one.
 */
export function socketSettings(withinMs: number = connectMs): { autoSelectFamilyAttemptTimeout: number } {
  return { autoSelectFamilyAttemptTimeout: Math.min(addressMs, withinMs / 2) }
}

/** The part of a `Response` that callers use. They must read the body, or abort the request. */
export interface HttpAnswer {
  status: number
  headers: { get(name: string): string | null }
  body: AsyncIterable<Uint8Array> | null
}

export type HttpGet = (
  url: string,
  options: { headers: Record<string, string>; signal: AbortSignal },
) => Promise<HttpAnswer>

/** Requests a URL that the user or a member has given. Follows no redirect, which could leak a token. */
export const httpGet: HttpGet = async (address, { headers, signal }) => {
  const url = new URL(address)
  // Loaded on first use, which shortens the start.
  const { get } =
    url.protocol === 'https:' ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')

  const answered = Promise.withResolvers<IncomingMessage>()
  const options = { ...socketSettings(), headers: { 'user-agent': 'potluck', ...headers }, timeout: connectMs, signal }
  const request = get(url, options, answered.resolve)
  request.on('error', answered.reject)
  request.on('timeout', () => {
    // A server that has accepted the connection may take as long as the caller allows.
    if (request.socket?.connecting) request.destroy(new BaseError('TIMED_OUT', `${url.host} does not answer`))
  })

  const body = await answered.promise
  const header = (name: string): string | null => body.headers[name]?.toString() ?? null
  return { status: body.statusCode ?? 0, headers: { get: header }, body }
}
