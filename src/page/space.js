// How much space a member has: its quota, unless its disk has less. Pure.

/** @typedef {{ capacity: number, used: number | null, free?: number | null | undefined }} Space */

/** @param {Space} member */
export function freeBytes({ capacity, used, free }) {
  return Math.max(0, Math.min(capacity - (used ?? 0), free ?? Number.POSITIVE_INFINITY))
}

/**
 * Only of members that answer: of the others just the quota is known, which can exceed the disk.
 * @param {(Space & { liveness?: string })[]} members
 */
export function totalFreeBytes(members) {
  const answering = members.filter(({ used, liveness }) => used !== null && liveness !== 'dead')
  return answering.reduce((sum, member) => sum + freeBytes(member), 0)
}

/**
 * The most that it can store.
 * @param {Space} member
 */
export function roomBytes(member) {
  return Math.min(member.capacity, (member.used ?? 0) + freeBytes(member))
}
