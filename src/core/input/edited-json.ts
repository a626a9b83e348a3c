// Parses JSON that was edited by hand. It may have comments, trailing commas, typographic quotes and non-breaking
// spaces.

// Both patterns match strings first, so that nothing inside a string is taken for a comment or a comma.
/** A string, a `//` or `#` comment, a block comment, or any kind of space or invisible character. */
const stringOrExtra = /"(?:[^"\\\n]|\\.)*"|(?:\/\/|#).*|\/\*[\s\S]*?\*\/|[\p{Zs}\p{Cf}]/gu
/** A string, or a comma before a closing bracket. */
const stringOrTrailingComma = /"(?:[^"\\\n]|\\.)*"|,(?=\s*[\]}])/g

/** Throws the SyntaxError of `JSON.parse`; its line and column refer to the original text. */
export function parseEditedJson(text: string): unknown {
  try {
    return JSON.parse(withoutExtras(text))
  } catch {
    // Replace typographic quotes only now, because they are valid inside strings.
    return JSON.parse(withoutExtras(text.replace(/[“”„]/g, '"')))
  }
}

/** Replaces comments, unusual spaces and trailing commas with spaces, so that all positions stay the same. */
function withoutExtras(text: string): string {
  const blank = (token: string): string => (token.startsWith('"') ? token : token.replace(/[^\n]/g, ' '))
  return text.replace(stringOrExtra, blank).replace(stringOrTrailingComma, blank)
}
