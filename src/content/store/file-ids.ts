// The ID of a block file identifies its disk. In the home directory it is 12 hexadecimal digits. On an added disk it is
// the disk's tag, a letter other than `a` to `f`, followed by 11 base 32 characters. Only those 11 appear in
// the file's name, and for a pack the first of them is `z`.
import type { Random } from '../../base/random.ts'

export const homeTag = ''
export const diskTags: readonly string[] = [...'ghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ']
export const packMark = 'z'

export function tagOf(fileId: string): string {
  return /^[0-9a-f]/.test(fileId) ? homeTag : fileId.charAt(0)
}

/** A pack is a file of small blocks (disks/packs.ts). Its blocks have catalog entries of kind `cloned`. */
export function isPack(fileId: string): boolean {
  return fileId[1] === packMark
}

export function newFileId(random: Random, tag: string, { isPack = false } = {}): string {
  if (tag === homeTag) return Buffer.from(random.bytes(6)).toString('hex')

  const digits = Array.from(random.bytes(11), (byte) => (byte % 32).toString(32)).join('')
  return isPack ? tag + packMark + digits.slice(1) : tag + digits
}
