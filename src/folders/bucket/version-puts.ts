// The writes (*puts*) that store or delete a key's versions and tags in the bucket tree (tree.ts). A *note* is an entry
// of that tree that has only metadata. Pure.
import { sha256Text } from '../../core/block.ts'
import { tagRecords, versionRecords } from './formats.ts'
import { nameOfKey, pathOfId } from './sequence.ts'
import { type BucketPut, notePut } from './tree.ts'
import type { KeyVersion } from './version-type.ts'

/** Stores a version, if one is given. A null version also gets a note with its ID, by which it can be looked up. */
export function putsToStore(key: string, version: KeyVersion | undefined): BucketPut[] {
  if (!version) return []

  const name = nameOfKey(key)
  const item = { ...version.content, extension: versionRecords.encode(version) }
  const versionPut = { bucketPath: [name, ...pathOfId(version.id)].join('/'), item }
  return version.isNull ? [versionPut, notePut(`${name}/null`, Buffer.from(version.id))] : [versionPut]
}

export function putsToDelete(key: string, version: KeyVersion | undefined): BucketPut[] {
  return putsToStore(key, version).map((put) => ({ ...put, isDeleted: true }))
}

/** Without versioning, a key's tags are stored in a note at this path. */
export const tagsPathOf = (key: string): string => `${nameOfKey(key)}.tags`

/** The note of tags includes this hash, so that the tags apply only to the content for which they were set. */
export const contentHashOf = ({ content }: KeyVersion): string => sha256Text(content.cid.bytes, 'hex')

export function putToStoreTags(key: string, version: KeyVersion): BucketPut {
  return notePut(tagsPathOf(key), tagRecords.encode({ of: contentHashOf(version), tags: version.tags }))
}

export function putToDeleteTags(key: string): BucketPut {
  return notePut(tagsPathOf(key), undefined)
}
