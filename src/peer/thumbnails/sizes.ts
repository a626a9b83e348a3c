// The two sizes of thumbnails: small for grids and lists, and large for viewing on a screen.
import { NodeError } from '../home/errors.ts'

/**
 * The WebP qualities are tried in turn until the result fits into `bytes`; failing that, the last is used. The budget
 * for small thumbnails is low because a screen shows about 40.
 */
export const thumbnailShapes = {
  small: { pixels: 320, fit: 'cover', bytes: 20_000, qualities: [72, 55, 40, 25, 10] },
  large: { pixels: 1920, fit: 'inside', bytes: 600_000, qualities: [78, 50] },
} as const

export type ThumbnailSize = keyof typeof thumbnailShapes

/** Throws REQUEST_INVALID. */
export function thumbnailSizeOf(given: unknown): ThumbnailSize {
  if (given === 'small' || given === 'large') return given
  throw new NodeError('REQUEST_INVALID', 'the size of a thumbnail must be small or large')
}
