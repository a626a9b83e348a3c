// Operations on names: values that all members keep and agree on, and IPNS names, which everybody in the network can resolve.
import { byRef } from './content.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { count, either, flag, list, nullable, object, optional, quantity, type TypeOf, text, word } from './schema.ts'

const byName = positional<[name: string]>({ name: text('a name, such as team/handbook') })
const byPrefix = positional<[prefix?: string]>({ prefix: optional(text('how the names begin; default: all')) })

const name = object({
  name: text(),
  value: nullable(text(), 'the value to use; null when the name has none (removed, or never set)'),
  version: text('for `ifVersion`'),
  conflicts: list(nullable(text()), 'what others wrote at the same time; null stands for a removal'),
  acks: count('answers or durable copies that counted'),
  wanted: count('how many were wanted'),
  stale: optional(flag('fewer owners answered than a quorum: there may be something newer')),
})
export type NameInfo = TypeOf<typeof name>

const past = object({
  name: text(),
  value: nullable(text(), 'null for a removal, and for a value that was not kept'),
  author: text(),
  at: text('wall time of its author, ISO 8601'),
})
export type PastValue = TypeOf<typeof past>

const ipnsFields = {
  name: text('/ipns/k51…'),
  value: text(),
  sequence: count(),
  validUntil: text('ISO 8601'),
}
const resolved = object(ipnsFields)
export type IpnsInfo = TypeOf<typeof resolved>
const published = object({
  ...ipnsFields,
  servers: count('servers of the DHT that took it; with none it is published as soon as one is reachable'),
})

const level = either([word(['one', 'quorum', 'all']), count(undefined, { minimum: 1 })], 'one, quorum, all, a number')
const strict = { strict: optional(flag('count owners only, a quorum of them at least')) }
const writing = {
  w: optional(level),
  ...strict,
  ifVersion: optional(text('write only if this is the present version; `none` if there must be no value')),
}

export const nameOperations = {
  get: operation({
    path: 'name/get',
    summary: 'The value of a name',
    allows: 'read',
    positional: byName,
    options: { r: optional(level), ...strict },
    result: name,
    nullIfUnknown: 'value',
  }),
  set: operation({
    path: 'name/set',
    summary: 'Set a name to a CID or text',
    allows: 'write',
    positional: positional<[name: string, value: string]>({ ...byName.fields, value: text('a CID or text') }),
    options: { ...writing, merge: optional(flag('in place of all values of a conflict')) },
    result: name,
  }),
  remove: operation({
    path: 'name/rm',
    summary: 'Remove a name',
    allows: 'write',
    positional: byName,
    options: writing,
    result: name,
  }),
  list: operation({
    path: 'name/ls',
    summary: 'Names that begin with a prefix',
    allows: 'read',
    positional: byPrefix,
    gives: 'many',
    result: name,
  }),
  /** Every change, until the signal aborts. */
  watch: operation({
    path: 'name/watch',
    summary: 'Changes of names, until the request is closed',
    allows: 'read',
    positional: byPrefix,
    gives: 'watch',
    result: name,
  }),
  history: operation({
    path: 'name/history',
    summary: 'Values that were replaced, newest first',
    allows: 'read',
    positional: byName,
    gives: 'many',
    result: past,
  }),
  publish: operation({
    path: 'name/publish',
    summary: "IPNS: point this peer's name at content",
    allows: 'write',
    positional: byRef,
    options: {
      lifetimeMs: optional(
        quantity('duration', 'how long the record is valid after this peer was last there; default 48 h'),
      ),
    },
    result: published,
  }),
  resolve: operation({
    path: 'name/resolve',
    summary: 'IPNS: what the name of a key points at',
    allows: 'read',
    positional: positional<[name: string]>({ name: text('k51…, 12D3KooW… or /ipns/…') }),
    result: resolved,
  }),
}

export type NameReadOptions = OptionsOf<typeof nameOperations.get>
export type NameWriteOptions = OptionsOf<typeof nameOperations.remove>
