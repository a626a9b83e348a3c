// Content for the tests of uploads, and the steps of an upload through the library.
import { createCipheriv } from 'node:crypto'
import { addStream, discardingWriter } from '../../../../src/content/files/add/add.ts'
import { defaultProfile } from '../../../../src/content/files/unixfs/profiles.ts'

export const MiB = 1024 ** 2

/** The same bytes for the same seed, with no two chunks alike. */
export const noise = (size: number, seed = 1): Buffer =>
  createCipheriv('aes-128-ctr', Buffer.alloc(16, seed), Buffer.alloc(16)).update(Buffer.alloc(size))

export async function* streamOf(bytes: Uint8Array | string, failure?: Error): AsyncGenerator<Uint8Array> {
  const all = Buffer.from(bytes)
  for (let at = 0; at < all.length; at += 300_000) yield all.subarray(at, at + 300_000)
  if (failure) throw failure
}

export async function cidOf(bytes: Uint8Array | string): Promise<string> {
  return String((await addStream({ writer: discardingWriter }, streamOf(bytes), { profile: defaultProfile })).cid)
}

/** The outcome, the path that has the content, and how many bytes had to be sent. */
export async function upload(folders, name: string, file: string, content: Uint8Array | string, options = {}) {
  const bytes = Buffer.from(content)
  const [cid, size] = [await cidOf(bytes), bytes.length]
  const { offset } = await folders.uploadCheck(name, file, cid, size)
  if (offset < size) await folders.uploadWrite(name, file, cid, size, offset, streamOf(bytes.subarray(offset)))
  const { anyName, replace } = options
  const [{ placed, failed }] = (await folders.uploadFinish(name, [{ file, cid, size, anyName }], { replace })).results
  return failed ? [failed.code] : [placed.outcome, placed.storedAs, size - offset]
}

export async function namesIn(folders, name: string, directory = ''): Promise<string[]> {
  return (await folders.browse(name, directory)).entries.map((entry) => entry.name)
}
