// Declares the operation that merges two folders, for example after a join has renamed one of them because their names
// collided. src/peer/operations/folders/merge.ts implements it.
import { byName } from './folder-files.ts'
import { operation, positional } from './operation.ts'
import { object, optional, text } from './schema.ts'

export const merge = operation({
  path: 'folder/merge',
  summary: 'Merge a folder into another one on all machines, with its versions; this cannot be undone',
  allows: 'write',
  positional: positional<[name: string, into: string]>({ ...byName.fields, into: text('the folder whose name stays') }),
  result: object({
    name: text(),
    path: text('the directory of the merged folder; empty if it has none on this machine'),
    closed: optional(text('a second directory on this machine, which keeps its files and is no longer synchronized')),
  }),
})
