// Reads the arguments of a call by its declaration, before anything changes. The result is a plain copy with only the declared options,
// so getters, prototypes and later changes of the caller's objects have no effect.

import { isDate } from 'node:util/types'
import { CID } from 'multiformats/cid'
import { keeping } from '../../api/content.ts'
import type { Kind } from '../../api/library.ts'
import type { Operation } from '../../api/operation.ts'
import { type Fields, mayBeOmitted, type Schema } from '../../api/schema.ts'
import { CodedError } from '../../base/errors.ts'
import type { MemoryEntry } from '../../content/files/add/add-entries.ts'
import { faultOf, isObject } from '../../peer/http-client/check.ts'
import { blockFrom, bytesFrom, contentFrom, itemsFrom } from './bytes.ts'
import { type ErrorCode, wrongArgument } from './errors.ts'
import { isOptions, type Options } from './options.ts'

class ArgumentError extends CodedError<ErrorCode> {}

/** Arguments that have a more specific code than REQUEST_INVALID. */
const codes: Record<string, ErrorCode> = {
  copies: 'COPIES_INVALID',
  r: 'LEVEL_INVALID',
  w: 'LEVEL_INVALID',
  policy: 'LEVEL_INVALID',
  lifetimeMs: 'LIFETIME_INVALID',
  lockMs: 'LOCK_INVALID',
}

const readers: Record<Kind, (value: unknown, what: string, signal: AbortSignal) => unknown> = {
  bytes: bytesFrom,
  block: blockFrom,
  cid: cidFrom,
  iterable: itemsFrom,
  entries: entriesFrom,
  value: (value) => value,
}

/** Options may stand in the place of optional arguments. Throws REQUEST_INVALID. */
export function splitOptions({ positional }: Operation, given: unknown[]): { first: unknown[]; options: Options } {
  const fields = Object.values(positional.fields)
  const last = given.length - 1
  const at = fields[last] && mayBeOmitted(fields[last]) && isOptions(given[last]) ? last : fields.length
  const options = given[at] ?? {}
  if (!isOptions(options)) throw wrongArgument('the options', 'an object', options)
  return { first: given.slice(0, at), options }
}

export function readPositional({ positional, body }: Operation, given: unknown[], signal: AbortSignal): unknown[] {
  return Object.entries(positional.fields).map(([name, schema], at) => {
    const value = given[at]
    const isPath = typeof value === 'string' && schema.format !== 'binary'
    if (name === body && !isPath) return contentFrom(value, 'the content', signal)
    const reader = readers[schema['x-kind'] as Kind]
    return reader ? reader(value, name, signal) : read(schema, value, name)
  })
}

export function readFields(fields: Fields, given: Options): Options {
  const copy: Options = {}
  for (const [name, schema] of Object.entries(fields)) {
    const value = read(schema, given[name], name)
    if (value !== undefined) copy[name] = value
  }
  return copy
}

function read(schema: Schema, value: unknown, name: string): unknown {
  // A choice decides too much to be taken from a null.
  if ((value === undefined || (value === null && !schema.enum)) && mayBeOmitted(schema)) return undefined
  const choices = (schema.anyOf as Schema[] | undefined) ?? [schema]
  const { items, properties } = choices.find(({ type }) => type === (Array.isArray(value) ? 'array' : 'object')) ?? {}
  if (items) return Array.from(value as unknown[], (item) => read(items as Schema, item, `each of ${name}`))
  if (properties && isOptions(value)) return readFields(properties as Fields, value)
  if (name === 'ref' && isObject(value) && CID.asCID(value)) return cidFrom(value, name).toString()
  // An unset variable must not stand for the working directory.
  if (value === '' && schema.format) throw new ArgumentError('REQUEST_INVALID', `${name} must not be empty`)
  // The times of files have fractions.
  const isTime =
    name.endsWith('Ms') && (typeof value === 'number' || (isDate(value) && schema['x-text'] !== 'duration'))
  const plain = isTime ? Math.floor(Number(value)) : value
  // Unlike a request, a program can give a relative path, Infinity for no limit, and any number of results.
  const lenient = { ...schema, format: undefined, ...(name === 'most' && { minimum: 0, maximum: undefined }) }
  const fault = faultOf(lenient, plain === Infinity ? Number.MAX_SAFE_INTEGER : plain, name)
  if (fault !== undefined)
    throw new ArgumentError(codes[schema === keeping.wait ? 'copies' : name] ?? 'REQUEST_INVALID', fault)
  return plain
}

/** Accepts the CIDs of any copy of multiformats. Throws REQUEST_INVALID. */
export function cidFrom(value: unknown, what: string): CID {
  try {
    return CID.decode(new Uint8Array(CID.asCID(value)!.bytes))
  } catch {
    throw wrongArgument(what, 'a CID object of multiformats', value)
  }
}

function entriesFrom(value: unknown, what: string, signal: AbortSignal): AsyncIterable<MemoryEntry> {
  const entryFrom = (entry: unknown): MemoryEntry => {
    const { path, content } = Object(entry) as { path: unknown; content: unknown }
    if (typeof path !== 'string') throw wrongArgument('the path of each entry', 'a string', path)
    // Missing content alone is more likely a mistake than a directory.
    if (path.endsWith('/') && content === undefined) return { path: path.slice(0, -1), content }
    return { path, content: contentFrom(content, `the content of '${path.slice(0, 80)}'`, signal) }
  }
  // A list is checked and copied at once.
  const listed = Array.isArray(value) ? Array.from(value, entryFrom) : undefined
  const items = itemsFrom(value, what, signal)
  return (async function* () {
    if (listed) yield* listed
    else for await (const entry of items) yield entryFrom(entry)
  })()
}
