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
  const { type } = schema
  if (type !== undefined && !types[type as string]!(value)) return `${placeOf(at)} must be ${type}`

  const words = schema.enum as readonly unknown[] | undefined
  if (words && !words.includes(value)) return `${placeOf(at)} must be one of ${words.join(', ')}`

  const options = schema.anyOf as Schema[] | undefined
  if (options && !options.some((option) => faultOf(option, value) === undefined)) {
    if (options.length === 1) return faultOf(options[0]!, value, at)
    return `${placeOf(at)} must match one of the types that /api/v1/openapi.json allows for it`
  }

  if (typeof value === 'string') return faultOfString(schema, value, at)
  if (typeof value === 'number') return faultOfNumber(schema, value, at)
  if (Array.isArray(value)) return faultOfArray(schema, value, at)
  if (isObject(value)) return faultOfObject(schema, value, at)
  return undefined
}

function faultOfString({ format }: Schema, value: string, at: string): string | undefined {
  if (format === undefined || formats[format as string]!(value)) return undefined

  return `${placeOf(at)} must match format "${format}"`
}

function faultOfNumber(
  { minimum = -Infinity, maximum = Infinity }: Schema,
  value: number,
  at: string,
): string | undefined {
  if (value < Number(minimum)) return `${placeOf(at)} must be >= ${minimum}`
  if (value > Number(maximum)) return `${placeOf(at)} must be <= ${maximum}`
  return undefined
}

function faultOfArray({ items }: Schema, value: unknown[], at: string): string | undefined {
  if (!items) return undefined

  for (const [index, item] of value.entries()) {
    const fault = faultOf(items as Schema, item, join(at, index))
    if (fault !== undefined) return fault
  }
  return undefined
}

function faultOfObject(schema: Schema, value: Record<string, unknown>, at: string): string | undefined {
  const required = (schema.required ?? []) as string[]
  const missing = required.find((name) => !Object.hasOwn(value, name) || value[name] === undefined)
  if (missing !== undefined) return `${placeOf(at)} must have required property '${missing}'`

  const properties = (schema.properties ?? {}) as Record<string, Schema>
  for (const [name, inner] of Object.entries(value)) {
    const expected = Object.hasOwn(properties, name) ? properties[name] : schema.additionalProperties
    if (expected === false) return `${placeOf(at)} must NOT have additional properties: '${name}'`
    if (expected === undefined) continue

    const fault = faultOf(expected as Schema, inner, join(at, name))
    if (fault !== undefined) return fault
  }
  return undefined
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

const placeOf = (at: string): string => at || 'the arguments'
const join = (at: string, name: string | number) => (at ? `${at}/${name}` : `${name}`)
