// Expands local paths that the shell did not expand: a quoted `~/photos`, `--home=~/x`, or a `file://` URL from a file
// manager.

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { sep } from 'node:path'

const startsWithTilde = /^~(\/|$)/
/** `file://`, and also the slash before a Windows drive letter, as in `file:///C:/photos`. */
const fileUrlPrefix = /^file:\/\/(\/(?=[A-Z]:))?/

/** If the working directory has an entry named `~`, a leading `~` refers to that entry and is not expanded. */
export function expandPath(text: string): string {
  if (startsWithTilde.test(text.replace(sep, '/')) && !existsSync('~')) return homedir() + text.slice(1)
  if (!text.startsWith('file:///')) return text

  try {
    return decodeURIComponent(text.replace(fileUrlPrefix, ''))
  } catch {
    // The percent-encoding is invalid, so the text is taken as a plain path.
    return text
  }
}
