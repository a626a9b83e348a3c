// Represents and compares file IDs (inode numbers) exactly. They have 64 bits on NTFS, SMB, overlayfs and mergerfs, and
// `stat` without `bigint` rounds those above 2^53, so that different files can get the same number. Pure.

/**
 * An exact ID is a number if it is below 2^53, and otherwise a bigint. A `number` from 2^53 on is a rounded ID; potluck
 * stored such IDs up to release 0.4.0.
 */
export type FileId = number | bigint

/** Converts the `ino` of a bigint `stat`, which Node.js reports as negative from 2^63 on. */
export function fileIdOf(ino: bigint): FileId {
  const id = BigInt.asUintN(64, ino)
  return id > Number.MAX_SAFE_INTEGER ? id : Number(id)
}

export function isRounded(id: FileId | undefined): boolean {
  return typeof id === 'number' && id > Number.MAX_SAFE_INTEGER
}

/**
 * The exact ID, taken from a second `stat` with bigints. Returns `rounded` if that call found another file, or none.
 */
export function exactId(rounded: number, second: { ino: bigint } | undefined): FileId {
  if (!second) return rounded
  const exact = fileIdOf(second.ino)
  return Number(exact) === rounded ? exact : rounded
}

/** False if the IDs certainly differ. A rounded ID matches every exact ID that rounds to it. */
export function mayBeSameId(a: FileId | undefined, b: FileId | undefined): boolean {
  return typeof a === typeof b ? a === b : Number(a) === Number(b)
}
