// Operations on IPNS names. `name/publish` and `name/resolve` are in names.ts, under the paths that Kubo uses.

import { allowPartial } from './listing.ts'
import { byIpnsName, resolved } from './names.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import { bytes, count, flag, nullable, object, optional, quantity, type TypeOf, text } from './schema.ts'

const byKey = positional<[name: string]>({ name: text('the name of a key, such as www') })

const key = object({
  key: text('the name that the key was given'),
  name: text('/ipns/k51…'),
  value: nullable(text()),
  sequence: nullable(count()),
  copies: count('on how many machines the key is stored and can be read'),
  note: optional(text('why the value is not published')),
  restorableUntil: optional(text('ISO 8601; only for a removed key')),
})
export type IpnsKeyInfo = TypeOf<typeof key>

export const ipnsOperations = {
  create: operation({
    path: 'ipns/create',
    summary: 'Create an IPNS key',
    allows: 'manage',
    positional: byKey,
    result: key,
  }),
  import: operation({
    path: 'ipns/import',
    summary: 'Import an IPNS key; repeating this never brings back an older value',
    allows: 'manage',
    positional: positional<[name: string, key: Uint8Array | AsyncIterable<Uint8Array>]>({
      ...byKey.fields,
      key: bytes("an Ed25519 or RSA key, as 'ipfs key export' writes it"),
    }),
    body: 'key',
    options: {
      sequence: optional(count("the sequence number of the name's last record", { maximum: Number.MAX_SAFE_INTEGER })),
      value: optional(text("that record's /ipfs/ or /ipns/ path; it stays private until its content is published")),
      ttlMs: optional(quantity('duration', 'how long readers may cache that value; default: 5 minutes')),
    },
    result: key,
  }),
  export: operation({
    path: 'ipns/export',
    summary: "Read the secret of an IPNS key, in the format of 'ipfs key export'",
    allows: 'manage',
    positional: byKey,
    options: { dryRun: optional(flag('do not record that the key has been exported')) },
    gives: 'bytes',
  }),
  list: operation({
    path: 'ipns/ls',
    summary: 'List the IPNS keys and their values',
    allows: 'read',
    options: { ...allowPartial, removed: optional(flag('list the removed keys that can be restored instead')) },
    gives: 'many',
    result: key,
  }),
  remove: operation({
    path: 'ipns/rm',
    summary: 'Remove an IPNS key, which can be restored for 7 days; its last record stays valid until it expires',
    allows: 'manage',
    positional: byKey,
    result: key,
  }),
  restore: operation({
    path: 'ipns/restore',
    summary: 'Restore an IPNS key that was removed within the last 7 days',
    allows: 'manage',
    positional: byKey,
    result: key,
  }),
  /** Yields the value of a name once it is found, and each later one, until the signal aborts. */
  watch: operation({
    path: 'ipns/watch',
    summary: 'Stream the value of an IPNS name, and each later one, until the request is closed',
    allows: 'read',
    positional: byIpnsName,
    gives: 'watch',
    result: resolved,
  }),
}

export type IpnsImportOptions = OptionsOf<typeof ipnsOperations.import>
