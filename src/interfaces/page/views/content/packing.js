// Packs the files of a directory into one body, which the browser reads from the disk while it sends it. Pure.
// src/content/files/add/packed-files.ts has the format.

/** @typedef {import('./additions.js').Chosen} Chosen */

/**
 * Drops the paths that are left out, and what is below them. The directory above one stays, as it does for `add`.
 * @param {Chosen[]} entries
 * @param {Set<string>} leftOut
 * @returns {Chosen[]}
 */
export function without(entries, leftOut) {
  const isKept = (/** @type {Chosen} */ { path }) =>
    !path.split('/').some((_, index, names) => leftOut.has(names.slice(0, index + 1).join('/')))
  const parents = new Set([...leftOut].map((path) => path.split('/').slice(0, -1).join('/')))
  parents.delete('')

  return [...entries.filter(isKept), ...[...parents].map((path) => ({ path }))]
}

/** @param {{ path: string, file?: Blob | undefined }[]} entries */
export function packed(entries) {
  const encoder = new TextEncoder()

  const parts = entries.flatMap(({ path, file }) => {
    const header = encoder.encode(JSON.stringify({ path, size: file?.size }))
    const framed = Uint8Array.from([...varint(header.length), ...header])
    return file?.size ? [framed, file] : [framed]
  })
  return new Blob(parts)
}

/** @type {(value: number) => number[]} */
const varint = (value) => (value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)])
