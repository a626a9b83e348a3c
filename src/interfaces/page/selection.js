// What a click does to the selection in a list. Pure.

/**
 * Toggles `name`. With an `anchor`, as for a click with Shift, the whole range from `anchor` to `name` gets the new
 * state of `name`.
 * @param {Set<string>} selected
 * @param {{ names: string[], name: string, anchor?: string | undefined }} click
 */
export function toggled(selected, { names, name, anchor = name }) {
  const from = names.indexOf(anchor)
  const to = names.indexOf(name)
  const range = from < 0 || to < 0 ? [name] : names.slice(Math.min(from, to), Math.max(from, to) + 1)

  const next = new Set(selected)
  for (const inRange of range) {
    if (selected.has(name)) next.delete(inRange)
    else next.add(inRange)
  }
  return next
}
