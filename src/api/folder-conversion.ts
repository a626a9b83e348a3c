// Schemas for making a plain folder private: the options and the result of `folder/set`, and the progress that
// `folder/status` reports afterwards. docs/reference/private.md describes the steps.
import type { PeerId } from '../core/peer.ts'
import { flag, list, object, optional, type TypeOf, text, word } from './schema.ts'

export const conversionOptions = {
  private: optional(flag('make the folder private on all machines, with its versions; this cannot be undone')),
  yes: optional(flag('with `private`: continue even if keys or links are affected')),
  dryRun: optional(flag('with `private`: only report which machines could read the folder and what would be affected')),
}

const affected = object({
  kind: word(
    ['key', 'device', 'upload link', 'link', 'publication'],
    'a link or publication continues to show the plaintext; keys, devices and upload links stop working for the folder',
  ),
  name: text('the name of a key or device, the REF of a link, or a published CID'),
  peerId: optional(text<PeerId>('the machine that serves a link')),
})
export type Affected = TypeOf<typeof affected>

export const converted = object({
  changed: flag('false if the folder was private already, or in a dry run'),
  readers: list(text<PeerId>(), 'the machines that can read the folder; they have seen it unencrypted'),
  affected: list(affected),
  unasked: list(text<PeerId>(), 'machines that are offline, whose links are not known'),
  locked: optional(flag('the folder has locks: holders keep its unencrypted copies until the locks expire')),
})
export type Converted = TypeOf<typeof converted>

export const converting = object(
  {
    waitingFor: word(
      ['access', 'move', 'copies', 'lost', 'machines'],
      '`access`, `move`: this machine does not use the private folder yet. Otherwise only unencrypted copies are left to delete',
    ),
    peers: optional(list(text<PeerId>(), 'the machines being waited for')),
    why: optional(text('an error message')),
  },
  'the folder is being made private',
)
