// A choice of the user that this browser remembers in its local storage, such as the order of files. The peer never sees it.
import { useState } from 'preact/hooks'

/**
 * Like `useState`, but stores the value under `key`. The value is null until the user has chosen one.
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
