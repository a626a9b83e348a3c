// Compresses text for browsers. Only for answers without secrets, whose length would otherwise hint at them.
import { pipeline, Readable } from 'node:stream'
import { createGzip } from 'node:zlib'

export const gzipHeaders = { 'content-encoding': 'gzip', vary: 'accept-encoding' }

export function acceptsGzip(headers: Record<string, string | string[] | undefined>): boolean {
  return /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/.test(String(headers['accept-encoding']))
}

/** Reads `pieces` only as the result is read, and throws what they throw. */
export async function* gzipped(pieces: AsyncIterable<string>): AsyncGenerator<Uint8Array> {
  yield* pipeline(Readable.from(pieces), createGzip(), () => {})
}
