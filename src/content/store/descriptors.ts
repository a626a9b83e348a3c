// Opens the store's files as plain descriptors. With a `FileHandle`, writing and syncing a block costs a third more CPU
// time.
import fs from 'node:fs'
import { fromCallback } from '../../base/callback.ts'
import { keepFirstError } from '../../base/failures.ts'
import { whenFree } from '../../base/open-files.ts'

/** Opens a file for the time of `work`. A new file is accessible only to its owner. */
export async function withDescriptor<T>(path: string, flags: number, work: (file: number) => Promise<T>): Promise<T> {
  const file = await whenFree(() => fromCallback<number>((done) => fs.open(path, flags, 0o600, done)))
  const close = (): Promise<void> => fromCallback((done) => fs.close(file, done))

  let result: T
  try {
    result = await work(file)
  } catch (error) {
    await close().catch(keepFirstError)
    throw error
  }

  await close()
  return result
}
