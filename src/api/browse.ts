// Operations that look at content without keeping it. `open` gives a *view* of a REF or a ticket, and the others read
// paths in that view. The ID of a view can stand in a URL, where a ticket and its password must not.
import { contentOperations, fromPublic } from './content.ts'
import { operation, positional } from './operation.ts'
import { type CidText, cidText, count, nullable, object, optional, type TypeOf, text, word } from './schema.ts'

const view = object({
  view: text('the ID of the view; it lasts until the peer stops, or 256 other views have been used'),
  source: word(
    ['network', 'outside', 'private', 'ticket'],
    "where the content comes from: this peer's network, the open network outside the cluster, a private folder, or the owner of a ticket",
  ),
  name: text("the last segment of the REF, or the name that the ticket's owner gives the content"),
  fixedRef: optional(text('the REF as CID/a/b; absent for a ticket and a private folder')),
  ipnsPath: optional(text('the REF as /ipns/NAME/a/b, if it begins with an IPNS name')),
})
export type ContentView = TypeOf<typeof view>

const entry = object({
  name: text("the last segment of the path, or the view's name"),
  cid: text(),
  type: word(['file', 'directory', 'symlink', 'node']),
  size: nullable(count(), 'the content bytes of a file, or the bytes that a directory declares; otherwise null'),
})
export type ViewEntry = TypeOf<typeof entry>

const inView = positional<[view: string, file?: string]>({
  view: text('the ID of a view'),
  file: optional(text('a path in the view; default: its root')),
})
const { offset, length } = contentOperations.cat.options

export const browseOperations = {
  open: operation({
    path: 'browse/open',
    summary: 'Open a view of a REF or a ticket, whose content is then read without being kept',
    allows: 'write',
    positional: positional<[ref: CidText]>({ ref: cidText('a REF, an IPFS URL or a ticket') }),
    options: { ...fromPublic, password: optional(text('the password of a ticket')) },
    result: view,
  }),
  stat: operation({
    path: 'browse/stat',
    summary: 'Show the CID, type and size of a path in a view',
    allows: 'read',
    positional: inView,
    result: entry,
  }),
  list: operation({
    path: 'browse/ls',
    summary: 'List a directory in a view',
    allows: 'read',
    positional: inView,
    gives: 'many',
    result: entry,
  }),
  read: operation({
    path: 'browse/read',
    summary: 'Read a file in a view',
    allows: 'read',
    positional: inView,
    options: { offset, length },
    gives: 'bytes',
  }),
  zip: operation({
    path: 'browse/zip',
    summary: 'Read a directory in a view as a ZIP archive, without its symbolic links',
    allows: 'read',
    positional: inView,
    options: { name: optional(text('the name of the directory in the archive; default: its own')) },
    gives: 'bytes',
  }),
  providers: operation({
    path: 'browse/providers',
    summary: 'Find providers of the content of a view; a ticket and a private folder have none',
    allows: 'read',
    positional: positional<[view: string]>({ view: inView.fields.view! }),
    gives: 'many',
    result: contentOperations.find.result,
  }),
}
