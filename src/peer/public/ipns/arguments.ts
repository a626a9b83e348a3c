// Checks the arguments of the operations on IPNS keys, and finds the key that a user means.
import * as commands from '../../../advice/commands.ts'
import { advise } from '../../../base/suggestions.ts'
import { acceptPartial, type Concluded, requireConclusive } from '../../../core/inconclusive.ts'
import { formatIpnsName, parseIpnsName } from '../../../core/ipns-name.ts'
import { parseRef } from '../../../core/ref.ts'
import { NodeError } from '../../home/errors.ts'
import { ipnsLimits } from '../../node/ipns/limits.ts'
import type { StoredKey } from '../../node/ipns/record.ts'

/** Throws REQUEST_INVALID. */
export function labelOf(given: string): string {
  const label = given.normalize('NFC')
  if (label === 'self') throw new NodeError('REQUEST_INVALID', "'self' is the name of this peer's own key")

  const { labelCharactersMax } = ipnsLimits
  const isValid = label.trim() !== '' && label.length <= labelCharactersMax && !/[\p{Cc}\p{Cs}]/u.test(label)
  if (isValid) return label

  const why = `the name of an IPNS key must have from 1 to ${labelCharactersMax} characters, and no control characters`
  throw new NodeError('REQUEST_INVALID', why)
}

/** Throws KEY_EXISTS. */
export function requireFreeLabel(keys: readonly StoredKey[], label: string): void {
  if (keys.some((key) => key.label === label))
    throw new NodeError('KEY_EXISTS', `another IPNS key is called '${label}' already; choose another name`)
}

/** Throws REQUEST_INVALID and REF_INVALID. */
export function requireValue(value: string): void {
  const [, namespace, root = ''] = /^\/(ipfs|ipns)\/([^/]+)/.exec(value) ?? []
  if (!namespace) throw new NodeError('REQUEST_INVALID', 'the value of an IPNS name must begin with /ipfs/ or /ipns/')

  const isDomain = root.includes('.')
  if (namespace === 'ipfs') parseRef(value)
  else if (!isDomain) parseIpnsName(root)
}

/** Like `findIpnsKey`, among removed keys that are sorted from the last removed one. Throws KEY_UNKNOWN. */
export function findRemovedKey<Key extends StoredKey>(listing: Concluded<Key[]>, given: string): Key {
  const bareName = given.replace(/^\/ipns\//, '')
  const isMeant = ({ label, name }: Key): boolean =>
    label === given.normalize('NFC') || formatIpnsName(name) === bareName

  const key = acceptPartial(listing).find(isMeant)
  if (key) return key

  requireConclusive(listing)
  throw new NodeError(
    'KEY_UNKNOWN',
    advise`no removed IPNS key is called '${given}'; '${commands.ipnsLsRemoved()}' lists them`,
  )
}

/** The label of a restored key: its own, unless another key has taken that. */
export function restoredLabel(keys: readonly StoredKey[], label: string): string {
  const taken = new Set(keys.map((key) => key.label))
  const stem = label.slice(0, ipnsLimits.labelCharactersMax - '-restored-1000'.length).toWellFormed()

  let free = label
  for (let number = 1; taken.has(free); number++)
    free = number === 1 ? `${stem}-restored` : `${stem}-restored-${number}`
  return free
}
