// A choice of the user that this browser remembers in its local storage, such as the order of files. The peer never sees it.
import { useState } from 'preact/hooks'

/**
 * The value is null until one has been chosen.
 * @param {string} key
 * @returns {[string | null, (value: string) => void]}
 */
export function useRemembered(key) {
  const [value, set] = useState(() => localStorage.getItem(`potluck.${key}`))
  return [
    value,
    (next) => {
      set(next)
      localStorage.setItem(`potluck.${key}`, next)
    },
  ]
}
