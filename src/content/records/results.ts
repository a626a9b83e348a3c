// Records as callers see them: siblings in the order in which they are shown, and the version as text.

import { versionText } from './encoding.ts'
import { RecordsError, shownKey } from './errors.ts'
import type { Found, ShownSibling } from './types.ts'
import { type SiblingSet, shownOrder, versionOf, type Write } from './version.ts'

export function foundOf(key: string, set: SiblingSet): Found {
  const siblings = shownSiblings(set)
  const first = siblings[0]
  return { key, siblings, winner: first?.value === undefined ? undefined : first, context: contextOf(set), set }
}

export function shownSiblings(set: SiblingSet): ShownSibling[] {
  return shownOrder(set).map(({ write }) => shown(write))
}

export function contextOf(set: SiblingSet): string {
  return versionText(versionOf(set))
}

function shown({ value, author, id, atMs }: Write): ShownSibling {
  return { value, author, writeId: id, atMs }
}

/** The error of a conditional write whose condition does not hold. */
export function mismatch(key: string, set: SiblingSet): RecordsError {
  return mismatchAt(key, contextOf(set))
}

export function mismatchAt(key: string, version: string): RecordsError {
  return new RecordsError(
    'VERSION_MISMATCH',
    `'${shownKey(key)}' has changed, and its version is now ${version}; read it again before you retry`,
  )
}
