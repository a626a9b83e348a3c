// Names of people's files in commands that a message tells them to run. They copy the line as it is, so a name must arrive as one
// argument, whatever is in it. For shells that follow POSIX, and for programs that take `--` as the end of their flags.
import { platform } from './platform.ts'

/** A name or path as a shell takes it for one argument, also where it begins like a flag. */
export function shellWord(text: string): string {
  const flagless = text.startsWith('-') ? '-- ' : ''
  if (/^[\p{L}\p{M}\p{N}_./:@%+,=-]+$/u.test(text)) return flagless + text
  // cmd has no single quotes, and on Windows a backslash is literal unless a quote follows.
  if (platform.name === 'win32' && !/["$`]|\\$/.test(text)) return `${flagless}"${text}"`
  return flagless + (/["$`\\!]/.test(text) ? `'${text.replaceAll("'", "'\\''")}'` : `"${text}"`)
}
