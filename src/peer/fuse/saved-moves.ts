// Parses the file in which a mount saves its due moves (due-moves.ts). It is JSON with two lists of pairs: each
// directory with its version tag, and each path with its target.

export const nothingSaved = JSON.stringify({ tags: [], targets: [] })

type Pairs = [string, string][]

const isText = (value: unknown): boolean => typeof value === 'string'

/** Matches a path with a zero byte, or with a name that is empty, `.` or `..`. */
const unsafePath = /(^|\/)\.{0,2}(\/|$)|\0/
const isPath = (value: unknown): boolean => typeof value === 'string' && !unsafePath.test(value)

function isPairs(value: unknown, isValid: (half: unknown) => boolean): value is Pairs {
  const isPair = (pair: unknown): boolean => Array.isArray(pair) && pair.length === 2 && pair.every(isValid)
  return Array.isArray(value) && value.every(isPair)
}

/** A damaged file counts as empty. Files that had yet to move then stay where they are, and remain ignored. */
export function parseSaved(text: string): { tags: Pairs; targets: Pairs } {
  try {
    const { tags, targets } = JSON.parse(text)
    if (isPairs(tags, isText) && isPairs(targets, isPath)) return { tags, targets }
  } catch {
    // Not a JSON object.
  }
  return { tags: [], targets: [] }
}
