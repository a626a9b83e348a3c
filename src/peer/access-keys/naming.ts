// Validates the options of a new access key, generates its name and secret, and finds keys by name.
// access-keys.ts stores them.
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { Random } from '../../base/random.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import { NodeError } from '../home/errors.ts'
import { type Known, keyLimits, type StoredKey } from './record.ts'

export const invalid = (why: Sentence): NodeError => new NodeError('REQUEST_INVALID', why)

export function kindOf(
  flags: Record<'readOnly' | 'appendOnly' | 'admin', boolean>,
): Pick<StoredKey, 'isReadOnly' | 'isAppendOnly' | 'isAdmin' | 'isKept'> {
  for (const [name, value] of Object.entries(flags)) {
    if (typeof value !== 'boolean') throw invalid(`${name} must be true or false`)
  }
  if (Object.values(flags).filter(Boolean).length > 1)
    throw invalid('a key can be only one of read-only, append-only and admin')

  const { readOnly, appendOnly, admin } = flags
  return { isReadOnly: readOnly || appendOnly, isAppendOnly: appendOnly, isAdmin: admin, isKept: !admin }
}

/**
 * The fields that make a key one for the remote API. Its operations know no appending, and read any plain content by
 * CID. So `folders` cannot limit such a key; they only add to a key that publishes, which has none otherwise.
 */
export function apiFieldsOf(
  api: boolean,
  { isLimited, appendOnly, admin }: Record<'isLimited' | 'appendOnly' | 'admin', boolean>,
): Partial<Pick<StoredKey, 'isApi'>> {
  if (typeof api !== 'boolean') throw invalid('api must be true or false')
  if (!api) return {}

  if (isLimited || appendOnly || admin)
    throw invalid(
      'a key for the API cannot be limited to folders, append-only or admin; create a separate key for that',
    )

  return { isApi: true }
}

/** Throws REQUEST_INVALID unless the options of a key that publishes go together. */
export function requireValidPublishing(
  { publish, ipns }: { publish: boolean; ipns: string | undefined },
  others: Record<'readOnly' | 'appendOnly' | 'admin', boolean>,
): void {
  if (typeof publish !== 'boolean') throw invalid('publish must be true or false')
  if (ipns !== undefined && !publish)
    throw invalid(advise`only a key that publishes can move an IPNS name; add ${option('publish')}`)

  if (publish && Object.values(others).some(Boolean))
    throw invalid('a key that publishes cannot be read-only, append-only or admin')
}

export function named<Key extends Known>(all: readonly Key[], name: string): Key {
  const found = all.filter(({ id, key }) => id === name || key.name === name)
  if (!found[0]) throw new NodeError('KEY_UNKNOWN', advise`there is no key '${name}'; '${commands.keyLs()}' shows all`)
  if (found.length > 1)
    throw invalid(`several keys are called '${name}'; give one of the IDs ${found.map(({ id }) => id).join(', ')}`)

  return found[0]
}

export function requireRoom(names: readonly string[], name: string): void {
  if (names.includes(name))
    throw new NodeError('KEY_EXISTS', advise`there is a key '${name}' already; '${commands.keyRm()}' removes it`)
  if (names.length >= keyLimits.keysMax) throw invalid(`a cluster can have at most ${keyLimits.keysMax} keys`)
}

/** The first name that is not taken, in a series like `phone`, `phone-2`, `phone-3`. */
export function freeName(stem: string, taken: readonly string[]): string {
  let name = stem
  for (let number = 2; taken.includes(name); number++) name = `${stem}-${number}`
  return name
}

/** Letters and digits only, so that it needs no quoting in a shell, a URL or a configuration file. */
export function newSecret(random: Random): string {
  return Buffer.from(random.bytes(keyLimits.secretBytes))
    .toString('base64url')
    .replaceAll('-', 'x')
    .replaceAll('_', 'y')
}
