// Where in the page somebody is: the address after `#`, such as `#/folders/photos/summer`. Links are plain links, so that going back,
// bookmarks and new tabs work as everywhere.
import { useEffect, useState } from 'preact/hooks'

/** The names of the place that an address leads to, and what stands behind `?`. */
export function placeOf(address) {
  const [path, query] = address.replace(/^#\/?/, '').split('?')
  return { names: path.split('/').filter(Boolean).map(decoded), query: new URLSearchParams(query) }
}

function decoded(name) {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}

/** The address of a place, for `href`; more of it, such as `?file=…`, can be added. */
export const to = (...names) => `#/${names.map(encodeURIComponent).join('/')}`

/** Goes to an address that `to` made. */
export function go(address) {
  location.hash = address
}

export function usePlace() {
  const [place, set] = useState(() => placeOf(location.hash))
  useEffect(() => {
    const changed = () => set(placeOf(location.hash))
    addEventListener('hashchange', changed)
    // It may have changed since it was drawn.
    changed()
    return () => removeEventListener('hashchange', changed)
  }, [])
  return place
}
