// Operations on links: URLs that show a file or a directory to people without potluck, or let them upload files. A link
// allows reading or uploading, never both.
import { byRefOrPath, contents, cwd, hidden, linked } from './contents.ts'
import { operation, positional } from './operation.ts'
import { count, flag, list, nullable, object, optional, quantity, type TypeOf, text, word } from './schema.ts'

export const reaches = ['machine', 'home', 'everybody'] as const

const link = object({
  url: text('grants read access to the linked content only, or with `upload` only lets files be sent'),
  opens: word(reaches, 'who can open the link in any way, as far as tested: this machine, its network or everybody'),
  urlOpens: optional(word(reaches, 'who can open `url`, if the ticket or the gateway reaches further')),
  expires: nullable(text(), 'ISO 8601; null if the link does not expire'),
  ref: text('the linked REF, with the present path after a rename; for a running `send`, its local path'),
  name: text('title shown to visitors'),
  type: word(['file', 'directory']),
  follows: flag('true if the link follows changes to a name or folder; false if it shows fixed content'),
  snapshot: optional(flag('its ticket is for fixed content, so no change ever reaches a follower')),
  gone: optional(flag('the link shows nothing, because its target was removed; it works again if that is restored')),
  sending: optional(flag('the ticket of a running `send`, which ends with that call')),
  contents: optional(contents),
  web: optional(flag('the URL is at a hub, which sees the content')),
  ticket: optional(text('lets another potluck fetch the link; `url` is the same if no gateway serves the link')),
  ticketNote: optional(text('from where the ticket works, as tested when it was made')),
  password: flag('whether a password is required'),
  made: text('ISO 8601'),
  upload: optional(
    object(
      {
        maxSize: count('total bytes that the link accepts'),
        size: count('bytes received'),
        files: count('files received'),
        closed: optional(
          flag('it accepts no files: the folder was removed or made private, or the directory replaced'),
        ),
      },
      'present if the link receives files',
    ),
  ),
  note: optional(text('the reachability checks made, and how to make the link more widely reachable')),
})
export type LinkInfo = TypeOf<typeof link>

const kind = object({
  opens: nullable(word(reaches), 'who could open it; null if it cannot be made'),
  why: optional(text('why it cannot be made')),
})
const kinds = object({ direct: kind, web: kind, ticket: kind, hasHub: flag('a hub is known, connected or not') })
export type LinkKinds = TypeOf<typeof kinds>

export const linkOperations = {
  create: operation({
    path: 'link',
    summary: 'Create a URL that shows a file or directory to people without potluck, or lets them send files',
    allows: 'write',
    positional: byRefOrPath,
    options: {
      cwd,
      hidden,
      linked,
      expiresMs: optional(
        quantity('future', 'expiry time, milliseconds since 1970; default: never, or in 7 days with `upload`'),
      ),
      password: optional(text('password that visitors must enter')),
      name: optional(text('title shown to visitors; default: the last segment of the REF')),
      asItIsNow: optional(flag('link to the content as it is now, instead of following changes to the name or folder')),
      version: optional(
        text('for a file in a folder: link to the version with this ID, as `folder/versions` lists it'),
      ),
      web: optional(flag('make a URL at a hub that has `hub.links`; that hub sees the content and the password')),
      ticket: optional(flag('also make a ticket, for `get` or with `upload` for `sendTo`')),
      upload: optional(flag('receive files into this directory of a shared folder, and show nothing')),
      maxSize: optional(quantity('size', 'with `upload`: total bytes that the link accepts; default: 1 GB')),
    },
    result: link,
  }),
  list: operation({
    path: 'link/ls',
    summary: 'List the links served by this machine, and the running `send` calls',
    allows: 'read',
    gives: 'many',
    result: link,
  }),
  kinds: operation({
    path: 'link/kinds',
    summary: 'Say who could open each kind of link, without making one; a ticket is tested only when it is made',
    allows: 'read',
    result: kinds,
  }),
  remove: operation({
    path: 'link/rm',
    summary: 'Revoke a link, or all links to a REF; also affects visitors who have it open',
    allows: 'write',
    positional: positional<[link: string]>({ link: text('the URL or ticket of a link, or a linked REF') }),
    result: object({ urls: list(text(), 'the revoked links') }),
  }),
}
