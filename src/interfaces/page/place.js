// Routing by URL fragment, such as `#/folders/photos/summer`. Navigation uses ordinary links, so that the Back button,
// bookmarks and new tabs work.
import { useLayoutEffect, useState } from 'preact/hooks'

/** Parses a fragment into its path segments (`names`) and its query. */
export function placeOf(address) {
  const [path, query] = address.replace(/^#\/?/, '').split('?')
  return { names: path.split('/').filter(Boolean).map(decoded), query: new URLSearchParams(query) }
}

/** Decodes percent escapes. Text with a stray `%` stays as it is. */
export function decoded(name) {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}

/** Builds a fragment for `href` from path segments. A query such as `?file=…` can be appended. */
export const to = (...names) => `#/${names.map(encodeURIComponent).join('/')}`

/** Goes to an address that `to` made. */
export function go(address) {
  location.hash = address
}

export function usePlace() {
  const [place, set] = useState(() => placeOf(location.hash))
  useLayoutEffect(() => {
    const changed = () => set(placeOf(location.hash))
    addEventListener('hashchange', changed)
    return () => removeEventListener('hashchange', changed)
  }, [])
  return place
}
