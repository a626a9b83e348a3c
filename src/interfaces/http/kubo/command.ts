// The types for declaring a command of Kubo's RPC, and of its input. A command's answer is one JSON document, lines of
// JSON, or bytes.
import type { ForeignCall } from '../foreign-call.ts'
import type { Options } from './options.ts'

export interface Call extends ForeignCall {
  args: string[]
  options: Options
  /** Sends a JSON line of progress before the answer. The line is dropped if the response's write buffer is full. */
  progress(line: object): void
}

export interface Bytes {
  bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  type?: string
  sizeBytes?: number
}

export type Command = {
  /** Set if the command changes something, so that a read-only access key may not call it. */
  writes?: true
  /**
   * - `local`: it dials an address of the caller's choice, or uses an IPNS key, so `api.remote` does not offer it.
   * - `name`: like `local`, except that a deploy key may call it anywhere, for its own IPNS name.
   * - `ipns`: it also needs the right to use named IPNS keys (rights.ts).
   * - `token`: no access key may call it.
   */
  needs?: 'local' | 'name' | 'ipns' | 'token'
  /** The minimum and maximum number of arguments. By default a command takes none. */
  args?: readonly [least: number, most: number]
  /** Space-separated `name` or `name|alias`. Options that only affect what `ipfs` prints are accepted and ignored. */
  options?: string
} & (
  | { one(call: Call): Promise<object> | object }
  | { many(call: Call): AsyncIterable<object> }
  | { bytes(call: Call): Promise<Bytes> | Bytes }
)

export const several = Number.POSITIVE_INFINITY
