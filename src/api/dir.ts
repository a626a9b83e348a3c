// Operations that change a directory by its CID. The original stays as it is; the result is a new, pinned directory.
import { contentOperations, copiesReport, pinning } from './content.ts'
import { naming, namingReport } from './names.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { type CidText, cidText, list, object, optional, path, type TypeOf, text } from './schema.ts'

const edited = object({ cid: text('the changed directory'), ...copiesReport, ...namingReport })
export type DirEdited = TypeOf<typeof edited>

const change = object(
  {
    put: optional(text('the path of a file to write, with `content` or `base64`')),
    content: optional(text('the content of the file, as text')),
    base64: optional(text('the content of the file, as Base64')),
    link: optional(text('the path at which `target` appears')),
    target: optional(cidText('the REF of a file or directory')),
    makeDirectory: optional(text('the path of a directory to create')),
    move: optional(text('the path of an entry to move to `to`')),
    to: optional(text('the new path, which must not exist')),
    delete: optional(text('the path of a file or directory to delete')),
  },
  'exactly one of `put`, `link`, `makeDirectory`, `move` and `delete`',
)

/** One change as it is requested. In this process, `content` may also be a stream. */
export type RequestedChange = Omit<TypeOf<typeof change>, 'content'> & {
  content?: string | AsyncIterable<Uint8Array> | undefined
}

const ref = cidText('the directory: CID, CID/a/b, a label or a name')
const profile = optional(text('unixfs-v1-2025 or unixfs-v0-2015; default: that of the CID version of the directory'))
const { hidden, ignore, yes, preserveMode, preserveMtime } = contentOperations.add.options

export const dirOperations = {
  edit: operation({
    path: 'dir/edit',
    summary: 'Apply changes to a directory, all or none, and pin the result',
    allows: 'write',
    positional: positional<[ref: CidText, changes: RequestedChange[]]>({
      ref,
      changes: list(change, 'applied in this order'),
    }),
    options: { ...pinning, ...naming, profile },
    result: edited,
  }),
  put: operation({
    path: 'dir/put',
    summary: 'Put a file or directory, or the body of the request, into a directory, and pin the result',
    allows: 'write',
    positional: positional<[ref: CidText, source: string | AsyncIterable<Uint8Array>, to: string]>({
      ref,
      source: path('file or directory'),
      to: text('its path in the directory'),
    }),
    body: 'source',
    options: { ...pinning, ...naming, profile, hidden, ignore, yes, preserveMode, preserveMtime },
    result: edited,
  }),
}

export type DirEditOptions = OptionsOf<typeof dirOperations.edit>
export type DirPutOptions = OptionsOf<typeof dirOperations.put>
