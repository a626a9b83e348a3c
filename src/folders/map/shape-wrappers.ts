// Builds shapes (core/shapes.ts) from other shapes, for the encoding of a folder's map. Pure.
import type { Shape } from '../../core/shapes.ts'

/** Adds a check to a shape. A value that fails it is refused on reading, with the text `complaint`. */
export function checked<T>(base: Shape<T>, isValid: (value: T) => boolean, complaint: string): Shape<T> {
  return {
    pack: base.pack,
    read(packed, refuse) {
      const value = base.read(packed, refuse)
      if (!isValid(value)) throw refuse(complaint)
      return value
    },
  }
}

/**
 * Adds the optional field `key` to a shape that is packed as an array of `width` values. The field is omitted when
 * undefined, so that values without it are encoded as in earlier revisions of the format.
 *
 * The field has the position `width`, so only a value with exactly that many other fields can have it. A shorter
 * variant of a union cannot, nor can a value that lacks an earlier optional field.
 */
export function extended<T extends object, K extends keyof T>(
  base: Shape<T>,
  { key, width, shape }: { key: K; width: number; shape: Shape<NonNullable<T[K]>> },
): Shape<T> {
  return {
    pack(value) {
      const packed = base.pack(value) as unknown[]
      const field = value[key]
      if (field !== undefined && field !== null && packed.length === width) packed.push(shape.pack(field))
      return packed
    },
    read(packed, refuse) {
      const value = base.read(packed, refuse)
      const field = (packed as unknown[])[width]
      if (field !== undefined && Object.keys(value).length === width) value[key] = shape.read(field, refuse)
      return value
    },
  }
}
