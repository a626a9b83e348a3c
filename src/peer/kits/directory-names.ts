// Chooses the directory into which each folder of a recovery kit is restored. Pure.

/** File systems allow 255 bytes in a name. The remainder is reserved for a numeric suffix. */
const directoryBytesMax = 240

/**
 * Turns folder names into unique directory names. Folder names may contain slashes, be equal, or differ only in case. A
 * numbered duplicate never takes another folder's name.
 */
export function directoriesOf(names: readonly string[]): string[] {
  const safeNames = names.map(safeNameOf)
  const keyOf = (directory: string): string => directory.normalize('NFC').toLowerCase()
  const reserved = new Set(safeNames.map(keyOf))
  const taken = new Set<string>()

  return safeNames.map((name) => {
    const isFree = (directory: string): boolean =>
      !taken.has(keyOf(directory)) && (directory === name || !reserved.has(keyOf(directory)))

    let directory = name
    for (let number = 2; !isFree(directory); number++) directory = `${name}-${number}`

    taken.add(keyOf(directory))
    return directory
  })
}

function safeNameOf(name: string): string {
  // Replace slashes and control characters, and the names '', '.' and '..'.
  const replaced = name.replace(/[/\\\p{Cc}]/gu, '_').replace(/^\.{0,2}$/, '_')

  const characters = [...replaced].slice(0, directoryBytesMax)
  while (Buffer.byteLength(characters.join('')) > directoryBytesMax) characters.pop()
  return characters.join('')
}
