// Finds the name that a mistyped one probably stands for. Only for suggestions and warnings: never act on a guess.

/** A shorter name is one typo away from too many unrelated names. */
const typoCharactersMin = 4

/**
 * The names that differ from `typed` only in case, character width and punctuation or, if there are none, those that
 * also have one typo.
 */
export function similarNames(typed: string, names: readonly string[]): string[] {
  const folded = fold(typed)
  if (folded === '') return []

  const equal = names.filter((name) => fold(name) === folded)
  if (equal.length > 0) return equal

  const characters = [...folded]
  return names.filter((name) => isOneTypoApart(characters, [...fold(name)]))
}

function fold(name: string): string {
  const lowerCase = name.normalize('NFKC').toLowerCase()
  return lowerCase.replace(/[^\p{L}\p{M}\p{N}]/gu, '')
}

/** Whether one character was added, left out, replaced, or swapped with the next. */
function isOneTypoApart(a: readonly string[], b: readonly string[]): boolean {
  if (a.length < b.length) return isOneTypoApart(b, a)
  if (a.length < typoCharactersMin || a.length > b.length + 1) return false

  const at = a.findIndex((character, index) => character !== b[index])
  if (a.length > b.length) return a.toSpliced(at, 1).join('') === b.join('')

  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at]
  const restAt = at + (isSwap ? 2 : 1)
  return a.slice(restAt).join('') === b.slice(restAt).join('')
}
