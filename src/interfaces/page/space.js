// Computes a member's free space: its unused capacity, or the free space on its disk if that is less. Pure.

/** @typedef {{ capacity: number, used: number | null, free?: number | null | undefined }} Space */

/** @param {Space} member */
export function freeBytes({ capacity, used, free }) {
  return Math.max(0, Math.min(capacity - (used ?? 0), free ?? Number.POSITIVE_INFINITY))
}
