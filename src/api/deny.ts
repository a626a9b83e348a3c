// Operations on takedowns: the rules for what a cluster or an open peer does not serve to strangers. They delete nothing.
import { unconfirmed } from './confirmation.ts'
import { cwd } from './contents.ts'
import { operation, positional } from './operation.ts'
import {
  type CidText,
  cidText,
  count,
  either,
  flag,
  list,
  object,
  optional,
  path,
  type TypeOf,
  text,
  word,
} from './schema.ts'

const entry = object({
  ref: text('the REF or rule as it was given, or the name of a list'),
  rule: optional(
    text("in IPFS's compact denylist format, or `ref:REF` for a directory that may change; absent for a list"),
  ),
  cid: optional(text("the denied content, or a list's own text")),
  rules: optional(count('only for a list: how many rules it has')),
  since: text('ISO 8601'),
  local: optional(flag('it applies only to this machine, which had it before a join or leave')),
})
export type DenyEntry = TypeOf<typeof entry>

const stopped = object({
  kind: word(['link', 'publication', 'pin', 'unpinned', 'name', 'follow']),
  ref: text('by which it was given out'),
  cid: optional(text('its root')),
})
export type Stopped = TypeOf<typeof stopped>

const change = object({
  entries: list(entry),
  stopped: optional(list(stopped, 'only from `add`: up to 100 things that served the content; empty if none did here')),
  notes: list(text()),
  unconfirmed,
})
export type DenyChange = TypeOf<typeof change>

const byRefs = (what: string) =>
  positional<[ref: CidText | CidText[]]>({ ref: either([cidText(), list(cidText())], what) })

export const denyOperations = {
  add: operation({
    path: 'deny/add',
    summary: 'Stop serving and announcing content to strangers; nothing is deleted',
    allows: 'manage',
    positional: byRefs("one or more REFs or paths as for `publish`, or rules in IPFS's compact denylist format"),
    options: { cwd },
    result: change,
  }),
  remove: operation({
    path: 'deny/rm',
    summary: 'Remove rules or lists',
    allows: 'manage',
    positional: byRefs('one or more REFs, rules or names of lists'),
    options: { cwd },
    result: change,
  }),
  list: operation({
    path: 'deny/ls',
    summary: 'List the single rules and the imported lists',
    allows: 'read',
    gives: 'many',
    result: entry,
  }),
  import: operation({
    path: 'deny/import',
    summary: "Import a list in IPFS's compact denylist format; it replaces the list of the same name",
    allows: 'manage',
    positional: positional<[list: string | Uint8Array | AsyncIterable<Uint8Array>]>({
      path: path('the list; or give its text as the body of the request'),
    }),
    body: 'path',
    options: {
      name: optional(text('default: the name of the file, or else the CID of the text')),
      skipInvalid: optional(flag('leave out lines that are not rules, instead of refusing the list')),
    },
    result: change,
  }),
}
