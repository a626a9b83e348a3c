// A shape is the schema of a message or a stored value. It provides the TypeScript type, converts values for DAG-CBOR,
// and validates each field and its length on both encoding and decoding. Pure.
//
// To extend a shape, append a `maybe` field. Older peers ignore it, and it is undefined in their messages.

import { CID } from 'multiformats/cid'
import { decodeCbor, encodeCbor } from './cbor.ts'
import { limits } from './limits.ts'
import type { PeerId } from './peer.ts'

/** Creates the validation error from a phrase such as "a bad incarnation". */
export type Refuse = (what: string) => Error

export interface Shape<T> {
  /** Converts a value to DAG-CBOR's types: lists, maps, bytes, text, numbers, booleans and null. */
  pack(value: T): unknown
  /** Validates a decoded value. Throws the error that `refuse` creates. */
  read(packed: unknown, refuse: Refuse): T
}

export type TypeOf<S> = S extends Shape<infer T> ? T : never

export type Fields = Readonly<Record<string, Shape<never> | Shape<unknown>>>

/** The type of an object with these fields. */
export type ObjectOf<F> = { readonly [K in keyof F]: TypeOf<F[K]> }

/** A discriminated union: the field `Key` names the variant, which determines the other fields. */
export type VariantOf<Key extends string, V> = {
  [W in keyof V]: { readonly [K in Key | keyof V[W]]: K extends keyof V[W] ? TypeOf<V[W][K]> : W }
}[keyof V]

/** The shape of a value that DAG-CBOR encodes without conversion. */
function plain<T>(what: string, isGood: (value: unknown) => boolean): Shape<T> {
  return {
    pack: (value) => value,
    read(value, refuse) {
      if (!isGood(value)) throw refuse(`a bad ${what}`)
      return value as T
    },
  }
}

export const bytes = (what: string, lengthMax: number): Shape<Uint8Array> =>
  plain(what, (value) => value instanceof Uint8Array && value.byteLength <= lengthMax)

/** Bytes of one length, such as a key or a hash. */
export const exactBytes = (what: string, length: number): Shape<Uint8Array> =>
  plain(what, (value) => value instanceof Uint8Array && value.byteLength === length)

export const text = <T extends string = string>(what: string, charactersMax: number): Shape<T> =>
  plain(what, (value) => typeof value === 'string' && value.length <= charactersMax)

/** A non-negative integer. */
export const count = (what: string, most = Number.MAX_SAFE_INTEGER): Shape<number> =>
  plain(what, (value) => Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= most)

export const integer = (what: string): Shape<number> => plain(what, Number.isSafeInteger)

export const cid = (what: string): Shape<CID> => plain(what, (value) => CID.asCID(value) !== null)

export const word = <const W extends string>(what: string, words: readonly W[]): Shape<W> =>
  plain(what, (value) => words.includes(value as W))

/** Anything but true is false. */
export const flag: Shape<boolean> = { pack: (value) => value, read: (value) => value === true }

const base58 = /^[1-9A-HJ-NP-Za-km-z]+$/

export const peerId: Shape<PeerId> = plain(
  'PeerId',
  (value) => typeof value === 'string' && value.length <= limits.peerIdCharactersMax && base58.test(value),
)

/** A message for people. Long text is truncated instead of refused, since messages may quote other messages. */
export function sentence(what: string, charactersMax: number): Shape<string> {
  const shape = text(what, charactersMax)
  return { pack: (value) => value.slice(0, charactersMax), read: shape.read }
}

/** Also accepts null, and decodes it as null. */
export function nullable<T>(shape: Shape<T>): Shape<T | null> {
  return {
    pack: (value) => (value === null ? null : shape.pack(value)),
    read: (value, refuse) => (value === null ? null : shape.read(value, refuse)),
  }
}

/** An optional value. Undefined is encoded as null, and a missing field at the end of a row decodes as undefined. */
export function maybe<T>(shape: Shape<T>): Shape<T | undefined> {
  return {
    pack: (value) => (value === undefined ? null : shape.pack(value)),
    read: (value, refuse) => (value === undefined || value === null ? undefined : shape.read(value, refuse)),
  }
}

export function list<T>(what: string, item: Shape<T>, lengthMax: number): Shape<readonly T[]> {
  return {
    pack: (values) => values.map((value) => item.pack(value)),
    read(values, refuse) {
      if (!Array.isArray(values) || values.length > lengthMax) throw refuse(`a bad ${what}`)
      return values.map((value) => item.read(value, refuse))
    },
  }
}

/** An object encoded compactly as the list of its values, in declaration order. */
export function row<const F extends Fields>(what: string, fields: F): Shape<ObjectOf<F>> {
  const columns = fieldsOf(fields)

  return {
    pack: (value) => columns.map(({ name, shape }) => shape.pack(value[name])),
    read(values, refuse) {
      if (!Array.isArray(values)) throw refuse(`a bad ${what}`)

      // A plain loop for speed, since this runs for every incoming message.
      const object: Record<string, unknown> = {}
      for (let at = 0; at < columns.length; at++) {
        const { name, shape } = columns[at]!
        object[name] = shape.read(values[at], refuse)
      }
      return object as ObjectOf<F>
    },
  }
}

/** An object encoded as a map, with the names of its fields. */
export function map<const F extends Fields>(what: string, fields: F): Shape<ObjectOf<F>> {
  const entries = fieldsOf(fields)

  return {
    pack(value) {
      const packed: Record<string, unknown> = {}
      for (const { name, shape } of entries) packed[name] = shape.pack(value[name])
      return packed
    },
    read(values, refuse) {
      if (!isMap(values)) throw refuse(`a bad ${what}`)

      const object: Record<string, unknown> = {}
      for (const { name, shape } of entries) object[name] = shape.read(values[name], refuse)
      return object as ObjectOf<F>
    },
  }
}

function fieldsOf(fields: Fields): { name: string; shape: Shape<unknown> }[] {
  return Object.entries(fields).map(([name, shape]) => ({ name, shape: shape as Shape<unknown> }))
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array)
}

/** Objects encoded as one flat list: `[{ a: 1, b: 2 }, { a: 3, b: 4 }]` is `[1, 2, 3, 4]`. */
export function flat<const F extends Fields>(
  what: string,
  fields: F,
  lengthMax: number,
): Shape<readonly ObjectOf<F>[]> {
  const rowShape = row(what, fields)
  const width = Object.keys(fields).length

  return {
    pack(values) {
      const packed: unknown[] = []
      for (const value of values) packed.push(...(rowShape.pack(value) as unknown[]))
      return packed
    },
    read(values, refuse) {
      if (!Array.isArray(values) || values.length > lengthMax * width) throw refuse(`a bad ${what}`)

      const objects: ObjectOf<F>[] = []
      for (let at = 0; at < values.length; at += width)
        objects.push(rowShape.read(values.slice(at, at + width), refuse))
      return objects
    },
  }
}

/** A list of fixed length whose items have shapes of their own. Unlike a row, it is refused if it is longer. */
export function tuple<const T extends readonly unknown[]>(
  what: string,
  ...items: { [I in keyof T]: Shape<T[I]> }
): Shape<T> {
  const shapes = items as readonly Shape<unknown>[]
  return {
    pack: (values) => shapes.map((shape, at) => shape.pack(values[at])),
    read(values, refuse) {
      if (!Array.isArray(values) || values.length > shapes.length) throw refuse(`a bad ${what}`)
      return shapes.map((shape, at) => shape.read(values[at], refuse)) as unknown as T
    },
  }
}

type Variants = Readonly<Record<string, Fields>>

/** A union whose variants are encoded as rows that start with the tag: `{ kind: 'ask', peer }` is `['ask', peer]`. */
export function rows<Key extends string, const V extends Variants>(
  what: string,
  key: Key,
  variantFields: V,
): Shape<VariantOf<Key, V>> {
  return variants(what, key, variantFields, row, (values) => (Array.isArray(values) ? values[0] : undefined))
}

/** A union whose variants are encoded as maps that include the tag: `{ type: 'ask', peer }` is unchanged. */
export function maps<Key extends string, const V extends Variants>(
  what: string,
  key: Key,
  variantFields: V,
): Shape<VariantOf<Key, V>> {
  return variants(what, key, variantFields, map, (values) => (isMap(values) ? values[key] : undefined))
}

function variants<T>(
  what: string,
  key: string,
  variantFields: Variants,
  shapeOf: (what: string, fields: Fields) => Shape<ObjectOf<Fields>>,
  tagIn: (packed: unknown) => unknown,
): Shape<T> {
  const shapes = new Map<unknown, Shape<unknown>>()
  for (const [name, fields] of Object.entries(variantFields)) {
    const tagged = { [key]: word(what, [name]), ...fields }
    shapes.set(name, shapeOf(what, tagged))
  }

  return {
    pack: (value) => shapes.get(value[key as keyof T])!.pack(value),
    read(values, refuse) {
      const variantShape = shapes.get(tagIn(values))
      if (!variantShape) throw refuse(`an unknown ${what}`)
      return variantShape.read(values, refuse) as T
    },
  }
}

/** The size of a value as bytes, whether or not it is within its limits. */
export function encodedSize<T>(shape: Shape<T>, value: T): number {
  return encodeCbor(shape.pack(value)).byteLength
}

export interface Message<T> {
  /** Throws for every value that `decode` would refuse, with the same error code. */
  encode(value: T): Uint8Array
  /** Throws the error that `refuse` creates if the bytes are invalid. */
  decode(bytes: Uint8Array): T
}

/** The encoder and decoder of a shape. Messages from other peers must be bounded with `bytesMax`. */
export function message<T>(
  shape: Shape<T>,
  { bytesMax = Number.POSITIVE_INFINITY, refuse }: { bytesMax?: number; refuse: Refuse },
): Message<T> {
  // The messages of `refuse` blame the sender or the disk. An encoding error is this peer's own, so keep the error's
  // code but replace its message.
  const refuseOwn: Refuse = (what) => Object.assign(refuse(what), { message: `cannot store or send ${what}` })

  return {
    encode(value) {
      const packed = shape.pack(value)
      // Validate only: this throws if a receiver would refuse the value.
      shape.read(packed, refuseOwn)

      const bytes = encodeCbor(packed)
      if (bytes.byteLength > bytesMax) throw refuseOwn(`${bytes.byteLength} bytes; the limit is ${bytesMax}`)
      return bytes
    },
    decode(bytes) {
      if (bytes.byteLength > bytesMax) throw refuse(`${bytes.byteLength} bytes, which is over the size limit`)

      let packed: unknown
      try {
        packed = decodeCbor(bytes)
      } catch {
        throw refuse('data that is not DAG-CBOR')
      }

      return shape.read(packed, refuse)
    },
  }
}
