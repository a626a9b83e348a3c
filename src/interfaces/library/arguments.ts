// Validates the arguments of a library call against its declaration, before the call has any effect. The result is a
// plain copy with only the declared options, so getters, prototypes and later changes to the caller's objects do not
// matter.

import { isDate } from 'node:util/types'
import { CID } from 'multiformats/cid'
import { keeping } from '../../api/content.ts'
import { grantingOperations } from '../../api/granting.ts'
import type { Kind } from '../../api/library.ts'
import type { Operation } from '../../api/operation.ts'
import { type Fields, mayBeOmitted, type Schema } from '../../api/schema.ts'
import { CodedError } from '../../base/errors.ts'
import { parseCid } from '../../core/cid.ts'
import { faultOf, isObject } from '../../peer/http-client/check.ts'
import { blockFrom, bytesFrom, contentFrom, itemsFrom } from './bytes.ts'
import { changesFrom } from './dir-changes.ts'
import { type ErrorCode, wrongArgument } from './errors.ts'
import { entriesFrom } from './memory-entries.ts'
import { isOptions, type Options } from './options.ts'

class ArgumentError extends CodedError<ErrorCode> {}

/** Error codes by argument name, for those whose invalid values have a more specific code than REQUEST_INVALID. */
const codes: Record<string, ErrorCode> = {
  copies: 'COPIES_INVALID',
  r: 'LEVEL_INVALID',
  w: 'LEVEL_INVALID',
  policy: 'LEVEL_INVALID',
  lifetimeMs: 'LIFETIME_INVALID',
  lockMs: 'LOCK_INVALID',
}

/** The readers of arguments that are not JSON values. The schema of such an argument names its kind in `x-kind`. */
const readers: Record<Kind, (value: unknown, what: string, signal: AbortSignal) => unknown> = {
  bytes: bytesFrom,
  block: blockFrom,
  cid: cidFrom,
  iterable: itemsFrom,
  entries: entriesFrom,
  changes: changesFrom,
  value: (value) => value,
  // An array is read synchronously, so that the caller may change its values right after the call.
  values: (value, what, signal) => (Array.isArray(value) ? value : itemsFrom(value, what, signal)),
}

/**
 * Separates the positional arguments from the options object. If the caller omits optional arguments, the options may
 * take the position of the first omitted one. Throws REQUEST_INVALID.
 */
export function splitOptions(operation: Operation, given: unknown[]): { first: unknown[]; options: Options } {
  const optionsIndex = optionsIndexOf(Object.values(operation.positional.fields), given)

  const options = given[optionsIndex] ?? {}
  if (!isOptions(options)) throw wrongArgument('the options', 'an object', options)
  if (grantingOperations.has(operation)) requireKnown(operation.options as Fields, options)

  return { first: given.slice(0, optionsIndex), options }
}

function requireKnown(fields: Fields, options: Options): void {
  const known = [...Object.keys(fields), 'signal', 'onProgress']

  for (const name in options) {
    if (options[name] !== undefined && !known.includes(name))
      throw new ArgumentError('REQUEST_INVALID', `unknown option '${name}'; this method takes ${known.join(', ')}`)
  }
}

function optionsIndexOf(fields: Schema[], given: unknown[]): number {
  const lastIndex = given.length - 1
  const lastField = fields[lastIndex]
  const last = given[lastIndex]

  const optionsReplaceLastField = lastField && mayBeOmitted(lastField) && isOptions(last) && !CID.asCID(last)
  return optionsReplaceLastField ? lastIndex : fields.length
}

export function readPositional({ positional, body }: Operation, given: unknown[], signal: AbortSignal): unknown[] {
  return Object.entries(positional.fields).map(([name, schema], at) => {
    const value = given[at]
    // `body` names the argument that carries the content to store, or its path.
    if (name === body && !isPath(schema, value)) return contentFrom(value, 'the content', signal)

    const reader = readers[schema['x-kind'] as Kind]
    return reader ? reader(value, name, signal) : readValue(schema, value, name)
  })
}

function isPath(schema: Schema, value: unknown): boolean {
  const takesOnlyContent = schema.format === 'binary'
  return typeof value === 'string' && !takesOnlyContent
}

/** `prefix` begins the path of each field in errors. */
export function readFields(fields: Fields, given: Options, prefix = ''): Options {
  const copy: Options = {}
  for (const [name, schema] of Object.entries(fields)) {
    const value = readValue(schema, given[name], prefix + name)
    if (value !== undefined) copy[name] = value
  }
  return copy
}

/** `name` is the path of the value in the arguments, such as `files[2].size`. */
function readValue(schema: Schema, value: unknown, name: string): unknown {
  // Null counts as omitted, except for an enum: a choice such as a role is too important to default by accident.
  const isOmitted = value === undefined || (value === null && !schema.enum)
  if (isOmitted && mayBeOmitted(schema)) return undefined

  // Copy a list or an object item by item.
  const { items, properties } = containerSchemaOf(schema, value) ?? {}
  if (items) return Array.from(value as unknown[], (item, at) => readValue(items as Schema, item, `${name}[${at}]`))
  if (properties && isOptions(value)) return readFields(properties as Fields, value, `${name}.`)

  const takesCid = alternativesOf(schema).some((alternative) => alternative['x-cid'])
  if (takesCid && isObject(value) && CID.asCID(value)) return cidFrom(value, name).toString()
  if (takesCid && typeof value !== 'string') {
    const wanted = containerSchemaOf(schema, [])
      ? 'a string, a CID object or an array of them'
      : 'a string or a CID object'
    throw wrongArgument(name, wanted, value)
  }

  return readScalar(schema, value, name)
}

const alternativesOf = (schema: Schema): Schema[] => (schema.anyOf as Schema[] | undefined) ?? [schema]

/** Among the alternatives that a schema allows, the one for lists if `value` is a list, or else that for objects. */
function containerSchemaOf(schema: Schema, value: unknown): Schema | undefined {
  const wantedType = Array.isArray(value) ? 'array' : 'object'
  return alternativesOf(schema).find(({ type }) => type === wantedType)
}

function readScalar(schema: Schema, value: unknown, name: string): unknown {
  // Paths have a `format`. An empty one, as from an unset variable, must not resolve to the working directory.
  if (value === '' && schema.format) throw new ArgumentError('REQUEST_INVALID', `${name} must not be empty`)

  // Times are rounded down, because file times such as `mtimeMs` have fractions of a millisecond.
  const normalized = isTime(schema, value, name) ? Math.floor(Number(value)) : value

  // Infinity means no limit, and is checked like the largest integer.
  const finiteValue = normalized === Infinity ? Number.MAX_SAFE_INTEGER : normalized
  const fault = faultOf(relaxedSchema(schema, name), finiteValue, name)
  if (fault === undefined) return normalized

  throw new ArgumentError(errorCodeFor(schema, name), fault)
}

function errorCodeFor(schema: Schema, name: string): ErrorCode {
  // Where `wait` is a number of copies, it has the same code as `copies`.
  const isNumberOfCopies = schema === keeping.wait
  if (isNumberOfCopies) return 'COPIES_INVALID'

  return codes[name] ?? 'REQUEST_INVALID'
}

/** Unlike an HTTP request, a library call may give a relative path, and ask for any number of results (`most`). */
function relaxedSchema(schema: Schema, name: string): Schema {
  if (name === 'most') return { ...schema, format: undefined, minimum: 0, maximum: undefined }
  return { ...schema, format: undefined }
}

function isTime(schema: Schema, value: unknown, name: string): boolean {
  if (!name.endsWith('Ms')) return false

  const isDuration = schema['x-text'] === 'duration'
  return typeof value === 'number' || (isDate(value) && !isDuration)
}

/** Parses a CID, or copies one, which may come from the application's own version of multiformats. Throws REQUEST_INVALID. */
export function cidFrom(value: unknown, what: string): CID {
  try {
    return CID.decode(new Uint8Array((typeof value === 'string' ? parseCid(value) : CID.asCID(value))!.bytes))
  } catch {
    throw wrongArgument(what, 'a valid CID, as text or as an object of multiformats', value)
  }
}
