// A *place* is a path below a folder, a name or a pin's label. Its content changes, so the rule for a directory there
// names the place, besides the CIDs that it has now. Pure.

import { parseCid } from '../../../core/cid.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { withoutNamePrefix } from '../../../core/ref.ts'
import { type ContentPath, type PathRoot, rootOfName } from './roots.ts'

export interface Place {
  /** The folder, name or label. */
  source: string
  /** A folder is recognized by these under any name. */
  folderIds?: readonly string[] | undefined
  names: readonly string[]
}

/** What a link or publication was made of. Only a link that follows a folder or name has a `source`. */
export interface GivenRef {
  ref: string
  source?: { name: string; folderIds?: readonly string[] | undefined } | undefined
}

const keyPrefix = 'place '

/** The rules of a denylist never apply to such a root. */
export function isPlaceRoot({ key }: PathRoot): boolean {
  return key.startsWith(keyPrefix)
}

export function pathsOfPlace({ source, folderIds = [], names }: Place): ContentPath[] {
  const keys = [`name ${source.normalize('NFC')}`, ...folderIds.map((id) => `folder ${id}`)]
  const path = names.filter(Boolean).join('/').normalize('NFC')

  return keys.map((key) => ({ root: { key: keyPrefix + key, modern: () => key, legacy: () => key }, path }))
}

/** No name or label has its control character. */
export const diskSource = '\tdisk'

/** For an absolute path outside shared folders. */
export function placeOnDisk(path: string): Place {
  return { source: diskSource, names: path.split(/[\\/]/).filter(Boolean) }
}

/** Undefined for a CID or an IPNS name. Without a `source`, the REF's first name is taken for it. */
export function placeOf({ ref, source }: GivenRef): Place | undefined {
  const text = withoutNamePrefix(normalizeRef(ref))
  const names = text.split('/')
  if (!source && (/^(\/ip[fn]s\/|ip[fn]s:\/\/)/.test(text) || parseCid(names[0]))) return undefined

  const { name, folderIds } = source ?? { name: names[0]! }
  return { source: name, folderIds, names: names.slice(name.split('/').length).filter(Boolean) }
}

/** The place or IPNS path that a REF is. Empty for a CID. */
export function pathsOfRef(given: GivenRef): ContentPath[] {
  const place = placeOf(given)
  if (place) return pathsOfPlace(place)

  const [, name = '', below = ''] = /^(?:\/ipns\/|ipns:\/\/)([^/]+)(.*)$/s.exec(normalizeRef(given.ref)) ?? []
  const root = rootOfName(name)
  return root ? [{ root, path: below.split('/').filter(Boolean).join('/') }] : []
}

/** The names that lead from `outer` to `inner`. Undefined unless `inner` is at or below `outer`. */
export function namesBetween(outer: readonly ContentPath[], inner: readonly ContentPath[]): string[] | undefined {
  for (const { root, path } of outer) {
    const innerPath = inner.find((candidate) => candidate.root.key === root.key)?.path
    const isBelow = path === '' || `${innerPath}/`.startsWith(`${path}/`)
    if (innerPath !== undefined && isBelow) return innerPath.slice(path.length).split('/').filter(Boolean)
  }
  return undefined
}
