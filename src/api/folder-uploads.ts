// Operations for uploads that resume and skip existing content. The client computes each file's CID, asks which bytes
// the peer lacks, sends those bytes, and then adds up to 5,000 files to the folder in one change.
import * as commands from '../advice/commands.ts'
import { byName, failure, inFolder } from './folder-files.ts'
import { operation, positional } from './operation.ts'
import {
  bytes,
  type CidText,
  cidText,
  count,
  flag,
  integer,
  list,
  object,
  optional,
  type TypeOf,
  text,
  word,
} from './schema.ts'

const identity = {
  file: inFolder,
  cid: cidText(`the file's CID in the profile unixfs-v1-2025, as '${commands.addOnlyHash()}' prints it`),
  size: count('bytes'),
}
type Identity = [name: string, file: string, cid: CidText, size: number]
const upload = positional<Identity>({ ...byName.fields, ...identity })

const uploadedFile = object({
  ...identity,
  modifiedMs: optional(integer('modification time, milliseconds since 1970; default: now')),
  anyName: optional(flag('also skip the file if its directory has the same content under an unrelated name')),
})
export type UploadedFile = TypeOf<typeof uploadedFile>

const placedFile = object({
  file: text('the path that was asked for'),
  storedAs: text('the path that has the content now'),
  outcome: word(
    ['added', 'renamed', 'replaced', 'skipped'],
    'renamed: the name was taken by other content; skipped: the content was there already',
  ),
})
export type PlacedFile = TypeOf<typeof placedFile>

const offset = count('the byte offset at which to continue; equal to `size` if nothing is left to send')

export const uploadOperations = {
  uploadCheck: operation({
    path: 'folder/upload/check',
    summary: 'Find out how much of a file has to be sent',
    allows: 'write',
    positional: upload,
    result: object({ offset }),
  }),
  uploadWrite: operation({
    path: 'folder/upload/write',
    summary: 'Send a file, or part of it; each complete MiB is kept if the connection breaks',
    allows: 'write',
    positional: positional<[...Identity, offset: number, content: AsyncIterable<Uint8Array>]>({
      ...upload.fields,
      offset: count('the last offset that the peer returned; with any other, the content is ignored'),
      content: bytes('the file from `offset` on'),
    }),
    body: 'content',
    result: object({ offset }),
  }),
  uploadFinish: operation({
    path: 'folder/upload/finish',
    summary: 'Verify uploaded files and add them to a folder in one change',
    allows: 'write',
    positional: positional<[name: string, files: UploadedFile[]]>({
      ...byName.fields,
      files: list(uploadedFile, 'at most 5,000'),
    }),
    options: { replace: optional(flag('replace other content under the same name, instead of keeping both')) },
    result: object({
      results: list(
        object({ placed: optional(placedFile), failed: optional(failure) }),
        'one for each file, in the same order',
      ),
    }),
  }),
  uploadCancel: operation({
    path: 'folder/upload/cancel',
    summary: 'Discard an unfinished upload',
    allows: 'write',
    positional: upload,
    result: object({ bytes: count('bytes discarded') }),
  }),
}
