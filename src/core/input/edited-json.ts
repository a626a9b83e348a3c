// Parses JSON that was edited by hand: it may have comments, trailing commas, typographic quotes and non-breaking spaces.

/** Throws the SyntaxError of `JSON.parse`; its line and column refer to the original text. */
export function parseEditedJson(text: string): unknown {
  try {
    return JSON.parse(withoutExtras(text))
  } catch {
    return JSON.parse(withoutExtras(text.replace(/[“”„]/g, '"')))
  }
}

/** Replaces comments, unusual spaces and trailing commas with spaces. Strings are matched first, and left unchanged. */
function withoutExtras(text: string): string {
  const blank = (token: string): string => (token.startsWith('"') ? token : token.replace(/[^\n]/g, ' '))
  return text
    .replace(/"(?:[^"\\\n]|\\.)*"|(?:\/\/|#).*|\/\*[\s\S]*?\*\/|[\p{Zs}\p{Cf}]/gu, blank)
    .replace(/"(?:[^"\\\n]|\\.)*"|,(?=\s*[\]}])/g, blank)
}
