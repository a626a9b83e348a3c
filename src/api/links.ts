// Operations on links: URLs that show a file or a folder to people who have no potluck. Whoever has the URL may look, and nothing else.
import { byRef } from './content.ts'
import { operation, positional } from './operation.ts'
import { flag, list, nullable, object, optional, quantity, type TypeOf, text, word } from './schema.ts'

const link = object({
  url: text('whoever has it sees what the link shows, and nothing else'),
  opens: word(
    ['machine', 'home', 'everybody'],
    'who can open it, as far as that could be tried: this machine alone, the network that it is in, or everybody',
  ),
  expires: nullable(text(), 'ISO 8601; null for one that ends only when it is removed'),
  ref: text('what it shows, as it was given'),
  name: text('what people see it called'),
  type: word(['file', 'directory']),
  follows: flag('shows what a name or folder holds at any time; false: always the same'),
  password: flag('whether it asks for one'),
  made: text('ISO 8601'),
  note: optional(text('sentences for whoever asked: what was tried, and what to do so that more people can open it')),
})
export type LinkInfo = TypeOf<typeof link>

export const linkOperations = {
  create: operation({
    path: 'link',
    summary: 'Make a URL that shows a file or folder to people without potluck',
    allows: 'write',
    positional: byRef,
    options: {
      expiresMs: optional(
        quantity('future', 'when it ends: wall time, milliseconds since 1970; default: when it is removed'),
      ),
      password: optional(text('what people must know besides the URL')),
      name: optional(text('what they see it called; default: the last name of the REF')),
      asItIsNow: optional(flag('go on showing what a name or folder holds now, also when that changes')),
    },
    result: link,
  }),
  list: operation({
    path: 'link/ls',
    summary: 'All links of this machine',
    allows: 'read',
    gives: 'many',
    result: link,
  }),
  remove: operation({
    path: 'link/rm',
    summary: 'End a link, also for those who have it open; or all links of a REF',
    allows: 'write',
    positional: positional<[link: string]>({ link: text('its URL, or the REF that it shows') }),
    result: object({ urls: list(text(), 'the links that have ended') }),
  }),
}
