// Validates HTTP arguments against the schemas of the API, and supports only the keywords that those use. A full JSON
// Schema library takes a tenth of a second to load and compile, which would delay every start of a peer.
import { isAbsolute } from 'node:path'
import type { Schema } from '../../api/schema.ts'

const types: Record<string, (value: unknown) => boolean> = {
  string: (value) => typeof value === 'string',
  boolean: (value) => typeof value === 'boolean',
  number: (value) => Number.isFinite(value),
  integer: Number.isInteger,
  null: (value) => value === null,
  array: Array.isArray,
  object: isObject,
}

/** Validators for string formats. No string matches `binary`, since content is sent as the request body. */
const formats: Record<string, (text: string) => boolean> = { 'absolute-path': isAbsolute, binary: () => false }

/** What is wrong with a value, such as `copies must be integer`; undefined if nothing is. */
export function faultOf(schema: Schema, value: unknown, at = ''): string | undefined {
  const { type, format, minimum = -Infinity, maximum = Infinity } = schema
  const words = schema.enum as readonly unknown[] | undefined
  const options = schema.anyOf as Schema[] | undefined
  const place = at || 'the arguments'
  if (type !== undefined && !types[type as string]!(value)) return `${place} must be ${type}`
  if (words && !words.includes(value)) return `${place} must be one of ${words.join(', ')}`
  if (options && !options.some((option) => faultOf(option, value) === undefined))
    return options.length === 1
      ? faultOf(options[0]!, value, at)
      : `${place} must match one of the types that /api/v1/openapi.json allows for it`
  if (typeof value === 'string' && format !== undefined && !formats[format as string]!(value))
    return `${place} must match format "${format}"`
  if (typeof value === 'number' && value < Number(minimum)) return `${place} must be >= ${minimum}`
  if (typeof value === 'number' && value > Number(maximum)) return `${place} must be <= ${maximum}`
  if (Array.isArray(value) && schema.items)
    return first(value.entries(), ([index, item]) => faultOf(schema.items as Schema, item, join(at, index)))
  return isObject(value) ? faultIn(schema, value, at) : undefined
}

function faultIn(schema: Schema, value: Record<string, unknown>, at: string): string | undefined {
  const { properties = {}, required = [], additionalProperties: others } = schema
  const missing = (required as string[]).find((name) => !Object.hasOwn(value, name) || value[name] === undefined)
  if (missing !== undefined) return `${at || 'the arguments'} must have required property '${missing}'`
  return first(Object.entries(value), ([name, inner]) => {
    const own = Object.hasOwn(properties as object, name) ? (properties as Record<string, Schema>)[name] : others
    if (own === false) return `${at || 'the arguments'} must NOT have additional properties: '${name}'`
    return own === undefined ? undefined : faultOf(own as Schema, inner, join(at, name))
  })
}

function first<T>(items: Iterable<T>, faultOfOne: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const fault = faultOfOne(item)
    if (fault !== undefined) return fault
  }
  return undefined
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

const join = (at: string, name: string | number) => (at ? `${at}/${name}` : `${name}`)
