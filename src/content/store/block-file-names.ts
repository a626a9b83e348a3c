// Converts between a block's key and file ID, and the shard (subdirectory) and name of its file.
// block-files.ts shows the layout.

import { homeTag, isPack, tagOf } from './file-ids.ts'

/** A block's catalog key, which is empty for a clone or pack, and the ID of its file. */
type KeyAndId = { key: Uint8Array; fileId: string }

// Multihashes share a prefix (hash code and length), so the shard is taken from the last byte.
export function shardOf({ key, fileId }: KeyAndId): string {
  if (key.byteLength > 0) return Buffer.from(key.subarray(-1)).toString('hex')
  return isPack(fileId) ? `packs-${fileId.at(-1)}` : 'clones'
}

export function fileName({ key, fileId }: KeyAndId): string {
  const idWithoutTag = fileId.slice(tagOf(fileId).length)
  if (key.byteLength === 0) return idWithoutTag

  return `${Buffer.from(key).toString('base64url')}-${idWithoutTag}`
}

/**
 * `KEY-ID` or only `ID`. The key is in base64url. On an added disk, the ID lacks its first character, the disk's tag.
 */
const homeFilePattern = /^(?:([\w-]+)-)?([0-9a-f]{12})$/
const addedDiskFilePattern = /^(?:([\w-]+)-)?([0-9a-z]{11})$/

export function parseFileName(text: string, tag: string): KeyAndId | undefined {
  const pattern = tag === homeTag ? homeFilePattern : addedDiskFilePattern
  const match = pattern.exec(text)
  if (!match) return undefined

  const [, key = '', id] = match
  return { key: new Uint8Array(Buffer.from(key, 'base64url')), fileId: tag + id! }
}
