// The types and helpers for declaring an operation of a peer. One declaration yields a library method, an HTTP route,
// an entry in the OpenAPI document and the client method that commands call. Nothing here executes operations.
import type { Abortable } from '../base/abort.ts'
import type { Reporting } from '../core/progress.ts'
import type { Fields, ObjectOf, Schema } from './schema.ts'

/** The permission that a caller needs: to read, to change content, or to manage membership and settings. */
export type Allows = 'read' | 'write' | 'manage'

/**
 * Where an operation works. `member`: only on a member of a cluster. `records`: also on a peer in the open network,
 * which has names and keys of its own, but not on a cluster's hub. src/core/rights.ts has the roles that it needs.
 */
export type Needs = 'member' | 'records'

/**
 * What an operation returns. `one`: a single result; `many`: a finite stream of results; `watch`: an endless stream;
 * `bytes`: raw content.
 */
export type Gives = 'one' | 'many' | 'watch' | 'bytes'

/** The arguments that a method takes before its options, in their order. */
export interface Positional<First extends unknown[] = unknown[]> {
  readonly fields: Fields
  /** Never set; it only carries the argument types for the type checker. */
  readonly types?: (first: First) => void
}

/**
 * Declares positional arguments. The type parameter gives them the names and types that editors show, as in
 * `positional<[ref: string]>({ ref: text('…') })`.
 */
export function positional<First extends unknown[]>(fields: Fields): Positional<First> {
  return { fields }
}

/** `First`: the positional arguments. `F`: the schemas of the options. `R`: the result. `G`: how it is delivered. */
export interface Operation<First extends unknown[] = never, F = unknown, R = unknown, G extends Gives = Gives> {
  /** The HTTP route, relative to `/api/v1/`. */
  readonly path: string
  readonly summary: string
  readonly allows: Allows
  /** Absent if it works on every peer. The peer refuses it elsewhere, and the page does not offer it there. */
  readonly needs?: Needs
  readonly positional: Positional<First>
  /** The schemas of the method's options. */
  readonly options: F
  /** The argument that may be sent as the raw request body. The other arguments are then in the query string. */
  readonly body?: string
  readonly gives: G
  readonly result: Schema<R>
  /** A property of the result that is null if the requested name does not exist. HTTP then responds with 404. */
  readonly nullIfUnknown?: string
}

type Declared<First extends unknown[], F, R, G extends Gives> = Pick<
  Operation<First, F, R, G>,
  'path' | 'summary' | 'allows' | 'needs' | 'body' | 'nullIfUnknown'
> & { positional?: Positional<First>; options?: F; gives?: G; result?: Schema<R> }

/** Declares an operation. By default it has no arguments and no options, and `gives` is `one`. */
export function operation<
  First extends unknown[] = [],
  F extends Fields = Record<never, never>,
  R = unknown,
  G extends Gives = 'one',
>(declared: Declared<First, F, R, G>): Operation<First, F, R, G> {
  const defaults = { positional: positional({}), options: {}, gives: 'one', result: {} }
  return { ...defaults, ...declared } as unknown as Operation<First, F, R, G>
}

/** A copy of a table in which all operations have `needs`, except those with the keys in `except`. */
export function needing<T extends object>(needs: Needs, table: T, { except = [] }: { except?: (keyof T)[] } = {}): T {
  const entries = Object.entries(table).map(([key, declared]) => [
    key,
    except.includes(key as keyof T) ? declared : { ...declared, needs },
  ])
  return Object.fromEntries(entries)
}

/** The options that every method accepts: an abort signal and a progress listener. */
export interface LongOptions extends Abortable, Reporting {}

type Answer<R, G extends Gives> = G extends 'one'
  ? Promise<R>
  : G extends 'bytes'
    ? AsyncIterable<Uint8Array>
    : AsyncIterable<R>

/** The method signature of an operation. */
export type Method<O> =
  O extends Operation<infer First, infer F, infer R, infer G>
    ? (...given: [...first: First, options?: ObjectOf<F> & LongOptions]) => Answer<R, G>
    : never

/** The methods of a table of operations; a nested table becomes a nested object. */
export type Methods<T> = {
  readonly [K in keyof T]: T[K] extends { readonly path: string } ? Method<T[K]> : Methods<T[K]>
}

/** The options of a declared operation. */
export type OptionsOf<O> = O extends { readonly options: infer F } ? ObjectOf<F> & LongOptions : never

/** An operation with the property path of its method, such as `['names', 'get']`. */
export interface NamedOperation {
  readonly name: readonly string[]
  readonly operation: Operation
}

/** Lists all operations of a table, including those in nested tables. */
export function listOperations(table: object, parentNames: readonly string[] = []): NamedOperation[] {
  return Object.entries(table).flatMap(([key, entry]: [string, object]) => {
    const name = [...parentNames, key]
    return 'path' in entry ? [{ name, operation: entry as Operation }] : listOperations(entry, name)
  })
}
