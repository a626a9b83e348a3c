// Operations that read a folder's content by path. They need no local directory.
import { aFile, byName, inFolder } from './folder-files.ts'
import { operation, positional } from './operation.ts'
import { cidText, count, flag, list, nullable, object, optional, text, word } from './schema.ts'

const aPath = positional<[name: string, file?: string]>({ ...byName.fields, file: optional(inFolder) })
const cid = optional(
  cidText('the CID of a version of this path, as `folder/versions` lists them; default: the current one'),
)
const version = optional(text('instead of `cid`: the ID of a version of this path, as `folder/versions` lists them'))

export const readOperations = {
  stat: operation({
    path: 'folder/stat',
    summary: 'Describe one path of a folder, or one of its versions',
    allows: 'read',
    positional: aPath,
    options: { cid, version },
    result: object({
      name: text(),
      type: word(['file', 'link', 'folder']),
      cid: nullable(text(), 'null for an empty directory'),
      size: count('bytes; for a directory, the total of its contents'),
      private: optional(flag('true in a private folder')),
    }),
  }),
  read: operation({
    path: 'folder/read',
    summary: 'Read a file of a folder, or one of its versions',
    allows: 'read',
    positional: aFile,
    options: { cid, version, offset: optional(count('first byte')), length: optional(count('number of bytes')) },
    gives: 'bytes',
  }),
  thumbnail: operation({
    path: 'folder/thumbnail',
    summary: 'Read a thumbnail of a picture in a folder, as WebP without metadata',
    allows: 'read',
    positional: aFile,
    options: {
      cid,
      version,
      size: optional(word(['small', 'large'], 'small (default): a square of 320 pixels; large: at most 1920 pixels')),
    },
    gives: 'bytes',
  }),
  zip: operation({
    path: 'folder/zip',
    summary: 'Read a folder or one of its directories as a ZIP archive',
    allows: 'read',
    positional: aPath,
    options: { only: optional(list(text(), 'names of the entries to include; default: all')) },
    gives: 'bytes',
  }),
}
