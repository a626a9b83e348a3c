// Twins are paths in the shared state that differ only in Unicode form. A disk that treats the forms as one name has a
// single index entry for them, whose version tag lists the paths and their own tags. Pure.

export interface StoredVersion {
  path: string
  tag: string
}

/** Separates an ordinary tag from the list of twins. No file name can contain this character. */
const separator = '\0'

/** Combines the tags of twins into one. Returns the ordinary tag if the entry stands only for its own path. */
export function joinTags(path: string, versions: readonly StoredVersion[]): string | undefined {
  const [first] = versions
  if (!first) return undefined
  if (versions.length === 1 && first.path === path) return first.tag

  const pairs = versions.map((version) => [version.path, version.tag])
  return first.tag + separator + JSON.stringify(pairs.sort())
}

export function splitTag(path: string, joined: string): StoredVersion[] {
  const [tag, list] = joined.split(separator)
  const pairs: [string, string][] = list ? JSON.parse(list) : []

  // Drop twins of another path. They occur because an entry briefly keeps its old tag when its directory is moved.
  const twins = pairs.filter(([stored]) => stored.normalize() === path.normalize())
  return twins.length > 0 ? twins.map(([path, tag]) => ({ path, tag })) : [{ path, tag: tag! }]
}

/** Marks a queued file that cannot be written, because its twin has other content. */
export const blockedTag = (tag: string): string => tag + separator

export const isBlocked = (tag: string | undefined): boolean => tag?.endsWith(separator) === true

export const isJoined = (tag: string | undefined): boolean => tag?.includes(separator) === true
