// Expands local paths that the shell did not expand: a quoted `~/photos`, `--home=~/x`, or a `file://` URL from a file
// manager.

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { sep } from 'node:path'

/** If the working directory has an entry named `~`, a leading `~` refers to that entry and is not expanded. */
export function expandPath(text: string): string {
  if (/^~(\/|$)/.test(text.replace(sep, '/')) && !existsSync('~')) return homedir() + text.slice(1)
  try {
    return text.startsWith('file:///') ? decodeURIComponent(text.replace(/^file:\/\/(\/(?=[A-Z]:))?/, '')) : text
  } catch {
    return text
  }
}
