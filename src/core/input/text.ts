// Cleans a short typed or pasted value before it is parsed: removes quotes, invisible characters and extra spaces.
import { limits } from '../limits.ts'

/** Removes surrounding white space, invisible characters and one pair of quotes or angle brackets. */
export function unquote(text: string): string {
  const trimmed = text.replace(/\p{Cf}/gu, '').trim()
  const isQuoted = /^["'`“„‘«<].*["'`”“’»>]$/s.test(trimmed)
  return isQuoted ? trimmed.slice(1, -1).trim() : trimmed
}

/** A number, duration or date in lower case, with ASCII digits and single spaces. Empty if the text is too long. */
export function normalizeValue(text: string): string {
  if (text.trim().length > limits.typedValueCharactersMax) return ''
  // Only full-width forms are folded: NFKC would also turn 10³ into 103.
  const halfWidth = unquote(text).replace(/[！-～]/g, (character) => character.normalize('NFKC'))
  return halfWidth.replace(/\s+/g, ' ').toLowerCase()
}

/** Quotes input for an error message, truncated to 80 characters. */
export function quoted(text: string): string {
  return `'${text.length > 80 ? `${text.slice(0, 80)}…` : text}'`
}
