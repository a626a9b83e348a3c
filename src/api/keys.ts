// Operations on access keys, with which other programs use the cluster over S3, WebDAV, Kubo's RPC and the Pinning
// Service API.
import { unconfirmed } from './confirmation.ts'
import { allowPartial } from './listing.ts'
import { operation, positional } from './operation.ts'
import { flag, list, nullable, object, optional, type TypeOf, text } from './schema.ts'

const fields = {
  name: text(),
  id: text("S3's access key ID, and WebDAV's user name"),
  folders: nullable(
    list(text()),
    'the folders that the key can use; null: all that are not private. With null or `publish`, it can use /api/v0 and /pins',
  ),
  readOnly: flag(),
  appendOnly: optional(flag('the key can add objects over S3, but not replace or delete them')),
  admin: optional(
    flag('the key can bypass governance mode and lift legal holds, and works only on the machine that created it'),
  ),
  api: optional(flag("the key can also use the `api.remote` listener, and never has an admin's rights")),
  publish: optional(flag('what the key uploads and pins is published; it works only on admins')),
  ipns: optional(text('the IPNS name that the key may move')),
  countsAsAdmin: optional(flag('the key can bypass governance mode and lift legal holds now, with or without `admin`')),
  device: optional(flag('the key belongs to a paired device, and works only on the machine that created it')),
  maker: text('peer ID of the machine that made the key'),
  made: text('ISO 8601'),
  problem: optional(text('why the key does not work on this machine')),
}
const key = object(fields)
export type KeyInfo = TypeOf<typeof key>

const endingKey = object({
  name: text(),
  id: text(),
  mayBeKept: flag(
    'false for admin keys, publishing keys of potluck 0.7.0 and paired devices, which work only on the machine that made them',
  ),
})
export type EndingKey = TypeOf<typeof endingKey>
export const endingKeys = optional(list(endingKey, "the access keys that end with this machine's membership"))

export const keyOperations = {
  create: operation({
    path: 'key/create',
    summary: 'Create an access key for S3, WebDAV, /api/v0 and /pins',
    allows: 'manage',
    positional: positional<[name: string]>({ name: text('what the key is for') }),
    options: {
      folders: optional(
        list(
          text(),
          'limit the key to these folders; a private folder must be named here, and any folder for `publish`',
        ),
      ),
      readOnly: optional(flag('the key cannot change anything')),
      appendOnly: fields.appendOnly,
      admin: fields.admin,
      api: fields.api,
      publish: fields.publish,
      ipns: optional(text('with `publish`: the one IPNS key whose name it may move')),
    },
    result: object({ ...fields, secret: text("S3's secret key, WebDAV's password, and a bearer token") }),
  }),
  list: operation({
    path: 'key/ls',
    summary: 'List the access keys of the cluster, without their secrets',
    allows: 'manage',
    options: allowPartial,
    gives: 'many',
    result: key,
  }),
  keep: operation({
    path: 'key/keep',
    summary:
      'Reactivate an access key that stopped working when another machine lost its rights; that machine may still know the secret',
    allows: 'manage',
    positional: positional<[name: string]>({ name: text('name or ID of the key') }),
    result: object({ ...fields, changed: flag('false if the key was still active') }),
  }),
  remove: operation({
    path: 'key/rm',
    summary: 'Revoke an access key on all machines',
    allows: 'manage',
    positional: positional<[name: string]>({ name: text('name or ID of the key') }),
    result: object({ name: text(), id: text(), unconfirmed }),
  }),
}
