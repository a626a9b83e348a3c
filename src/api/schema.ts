// Builders for JSON schemas that carry the TypeScript type of their values. One declaration provides the type, the
// validation of HTTP input and the documentation. Libraries that do this take 100 to 200 ms of CPU time to load, which
// would delay every command.

// These keys exist only for the type checker. They attach a value's type, and whether it is optional, to its schema.
declare const valueType: unique symbol
declare const optionalMark: unique symbol
declare const cidMark: unique symbol

/** Any string. The mark makes the library's methods take a `CID` object in its place. */
export type CidText = string & { readonly [cidMark]?: true }

/** A JSON schema of values of type T. */
export interface Schema<out T = unknown> {
  readonly [valueType]?: () => T
  readonly description?: string
  readonly [keyword: string]: unknown
}

/** The schema of an optional property. */
export interface OptionalSchema<out T = unknown> extends Schema<T> {
  readonly [optionalMark]: true
}

export type TypeOf<S> = S extends Schema<infer T> ? T : never

export type Fields = Readonly<Record<string, Schema>>

/** The type of an object with these properties. Mapping `keyof F` itself keeps the comments of the properties. */
export type ObjectOf<F> = Flat<
  { -readonly [K in keyof F as F[K] extends OptionalSchema ? never : K]: TypeOf<F[K]> } & {
    -readonly [K in keyof F as F[K] extends OptionalSchema ? K : never]?: TypeOf<F[K]> | undefined
  }
>

/** Flattens an intersection type, so that error messages and editors show its properties. */
export type Flat<T> = { [K in keyof T]: T[K] } & {}

/** The schemas that `optional` has returned. The mark is kept here, so that it does not appear in the JSON. */
const optionals = new WeakSet<Schema>()
const absolutePath = 'absolute-path'

const schema = <T>(keywords: object, description?: string): Schema<T> =>
  ({ ...keywords, ...(description !== undefined && { description }) }) as Schema<T>

/** Pass `T` for a branded string type, such as PeerId. */
export const text = <T extends string = string>(description?: string) => schema<T>({ type: 'string' }, description)
/** An argument that may be a CID, such as a REF. The library also takes a `CID` object for it. */
export const cidText = (description?: string) => schema<CidText>({ type: 'string', 'x-cid': true }, description)
export const flag = (description?: string) => schema<boolean>({ type: 'boolean' }, description)
export const number = (description?: string) => schema<number>({ type: 'number' }, description)
/** An integer that is at least 0, unless `bounds` says otherwise. */
export const count = (description?: string, bounds: { minimum?: number; maximum?: number } = {}) =>
  schema<number>({ type: 'integer', minimum: 0, ...bounds }, description)
/** A whole number that may be negative. */
export const integer = (description?: string) => schema<number>({ type: 'integer' }, description)
/** A whole number that an HTTP request may also give as text: `2 days`, `yesterday`, `1,5GB`. */
export const quantity = (kind: 'duration' | 'past' | 'future' | 'size', description: string) =>
  schema<number>({ type: 'integer', minimum: 0, 'x-text': kind }, description)
/** A quantity that says how long data is kept. As text, it must not be one that may mean months or days. */
export const retentionTime = (kind: 'duration' | 'future', description: string) =>
  schema<number>({ type: 'integer', minimum: 0, 'x-text': kind, 'x-retention': true }, description)
/** A string enum. */
export const word = <const W extends string>(words: readonly W[], description?: string) =>
  schema<W>({ type: 'string', enum: words }, description)
/** The absolute path of a file or directory on the peer's machine. */
export const path = (description?: string) => schema<string>({ type: 'string', format: absolutePath }, description)
/** Binary content, which can only be sent as the request body. */
export const bytes = (description?: string) => schema<never>({ type: 'string', format: 'binary' }, description)

export const list = <T>(items: Schema<T>, description?: string) => schema<T[]>({ type: 'array', items }, description)
/** An object whose keys are data, such as PeerIds. */
export const record = <T>(values: Schema<T>, description?: string) =>
  schema<Record<string, T>>({ type: 'object', additionalProperties: values }, description)
export const nullable = <T>(value: Schema<T>, description?: string) =>
  schema<T | null>({ anyOf: [value, { type: 'null' }] }, description)
export const either = <S extends Schema[]>(options: readonly [...S], description?: string) =>
  schema<TypeOf<S[number]>>({ anyOf: options }, description)

export function optional<T>(value: Schema<T>): OptionalSchema<T> {
  const marked = { ...value } as OptionalSchema<T>
  optionals.add(marked)
  return marked
}

/** Whether a caller of the library may omit the value. */
export function mayBeOmitted(value: Schema): boolean {
  return optionals.has(value)
}

/**
 * Whether an HTTP request may omit the value. A `path()` is required even if marked optional: its default would be the
 * peer's working directory, which means nothing to the client.
 */
function isOptional(value: Schema): boolean {
  return optionals.has(value) && value.format !== absolutePath
}

/** An object with these properties and no others. */
export function object<F extends Fields>(properties: F, description?: string): Schema<ObjectOf<F>> {
  const required = Object.keys(properties).filter((name) => !isOptional(properties[name]!))
  return schema({ type: 'object', properties, required, additionalProperties: false }, description)
}
