// The paths in the arguments of Kubo's `files/*` calls. Pure. Throws REQUEST_INVALID.
import type { TreePath } from '../../../peer/kubo/files/lookup.ts'
import { invalid } from '../foreign-call.ts'
import { segmentsOfPath } from './entries.ts'

/** Where a call takes both kinds, such a path means content by its CID or IPNS name, and not an entry of the tree. */
export function isContentPath(text: string): boolean {
  return /^\/ip[fn]s\/[^/]/.test(text)
}

export function treePathOf(text: string): TreePath {
  if (text === '') throw invalid('paths must not be empty')
  if (!text.startsWith('/')) throw invalid('paths must start with a leading slash')

  return segmentsOfPath(text)
}

/** A destination that ends with a slash is a directory, in which the entry keeps its `name`. */
export function destinationOf(text: string, name: string | undefined): TreePath {
  return treePathOf(text.endsWith('/') ? text + (name ?? '') : text)
}
