// Decides which names are hidden from browsers and from the public, unless the user asks for them. Pure.

/** Web sites need `.well-known`, for certificates and for other services' checks (RFC 8615). */
export function isHiddenName(name: string): boolean {
  return name.startsWith('.') && name !== '.well-known'
}

/** `path` is relative to what was given out, so a hidden file that the user has named is not affected. */
export function isHiddenPath(path: string): boolean {
  return path.split('/').some(isHiddenName)
}
