// Quotes file names in the commands that messages suggest. Users paste the command unchanged, so any name must arrive
// as one argument. Assumes a POSIX shell (or cmd on Windows) and a program whose flags end at `--`.
import { platform } from './platform.ts'

/** Quotes a name or path as one argument, and puts `--` before it if it could be mistaken for a flag. */
export function shellWord(text: string): string {
  return (text.startsWith('-') ? '-- ' : '') + shellQuote(text)
}

/** Quotes text as one argument, for the value of a flag or where the caller places `--` itself. */
export function shellQuote(text: string): string {
  const needsNoQuotes = /^[\p{L}\p{M}\p{N}_./:@%+,=-]+$/u.test(text)
  if (needsNoQuotes) return text

  // cmd has no single quotes, and on Windows a backslash is literal unless a quote follows.
  if (platform.name === 'win32' && !/["$`]|\\$/.test(text)) return `"${text}"`

  const isSafeInDoubleQuotes = !/["$`\\!]/.test(text)
  if (isSafeInDoubleQuotes) return `"${text}"`

  // A single quote is written by closing the quotes, escaping it, and opening them again.
  const escaped = text.replaceAll("'", "'\\''")
  return `'${escaped}'`
}
