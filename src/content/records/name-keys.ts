// Validates a name, and converts it to the key of its record. Pure.
import { limits } from '../../core/limits.ts'
import { RecordsError } from './errors.ts'
import { namePrefix } from './name-targets.ts'

/** The name of Kubo's mutable file tree. No other name begins with a slash, so no user had this one before the tree. */
export const fileTreeName = '/kubo-files'

/** Throws KEY_INVALID, with the reason, unless the name is valid. */
export function keyOf(name: string): string {
  const fault = nameFault(name)
  if (fault) throw new RecordsError('KEY_INVALID', `${quoted(name)} cannot be a name: ${fault}`)

  // Normalize, because Unicode can encode the same letter in several ways that users cannot distinguish.
  return namePrefix + name.normalize('NFC')
}

/** What is wrong with a name; undefined if nothing is. */
function nameFault(name: string): string | undefined {
  if (name === '') return 'it is empty'
  if (Buffer.byteLength(name) > limits.nameKeyBytesMax) return `it has more than ${limits.nameKeyBytesMax} bytes`
  if (controlCharacters.test(name) || !name.isWellFormed()) return 'it has control characters'

  const isInFileTree = `${name}/`.startsWith(`${fileTreeName}/`)
  const segments = name.split('/').slice(isInFileTree ? 1 : 0)
  if (segments.includes('.') || segments.includes('..')) return "it has '.' or '..' as a path segment"
  if (segments.includes('')) return "it begins or ends with '/', or has two in a row"
  return undefined
}

/** Control and invisible formatting characters, and line and paragraph separators. */
const controlCharacters = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u

export function quoted(name: string): string {
  const shortened = name.length > 80 ? `${name.slice(0, 80)}…` : name
  return JSON.stringify(shortened)
}
