// Normalizes, validates and compares the names of folders and machines as people type them.

const leadingDotSlashes = /^(\.\/+)+/
const trailingSlashes = /(?<!\/)\/+$/

/** Removes what shell completion adds to a name: `./photos/` is `photos`. A valid name is never changed. */
export function folderName(text: string): string {
  const name = text.replace(leadingDotSlashes, '').replace(trailingSlashes, '')
  return name || text
}

/** A letter, digit or symbol, followed by those, accents, dashes, spaces and harmless punctuation. */
const label = /^[\p{L}\p{N}\p{So}][\p{L}\p{M}\p{N}\p{So}\p{Pd} ._'‘’´()[\]&+,#@!:・-]*$/u

/** True for a valid machine or zone name: no control characters, markup or path separators. */
export function isLabel(text: string): boolean {
  return label.test(text) && text === text.trim()
}

/** A machine name reduced to the characters that older versions accept: `Anna's MacBook` is `Annas MacBook`. */
export function basicMachineName(name: string): string {
  const basic = name.replace(/[^\p{L}\p{N} ._-]/gu, '').replace(/^[ ._-]+/, '')
  return basic.trim() || 'unnamed'
}

/** Ignores case, Unicode normalization and the kind of apostrophe. */
export function isSameMachineName(a: string, b: string): boolean {
  const fold = (name: string): string => name.trim().normalize('NFC').replace(/[‘’´]/g, "'").toLowerCase()
  return fold(a) === fold(b)
}
