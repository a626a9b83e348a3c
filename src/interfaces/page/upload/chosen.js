// The files that a user picks or drops, with their paths, and the uploads that they become.

/**
 * @typedef {{ path: string, file: File }[] & { emptyDirectories?: string[] }} Chosen A browser's picker does not report
 * empty directories, so only dropped files have that list.
 */

/**
 * The files chosen in a file input, including the contents of directories.
 * @param {Iterable<File>} list
 * @returns {Chosen}
 */
export const filesOfInput = (list) => [...list].map((file) => ({ path: file.webkitRelativePath || file.name, file }))

/**
 * The dropped files, including the contents of directories. Call it during the drop event, because the browser clears
 * `items` afterwards.
 * @param {Pick<DataTransfer, 'items'>} transfer
 * @returns {Promise<Chosen>}
 */
export async function filesOfDrop({ items }) {
  const entries = [...items].flatMap((item) => item.webkitGetAsEntry?.() ?? [])
  const files = []
  const emptyDirectories = []

  for (let entry = entries.pop(); entry; entry = entries.pop()) {
    const path = entry.fullPath.slice(1)
    if (entry.isFile) {
      const fileEntry = /** @type {FileSystemFileEntry} */ (entry)
      files.push({ path, file: await new Promise((resolve, reject) => fileEntry.file(resolve, reject)) })
      continue
    }

    const children = await childrenOf(/** @type {FileSystemDirectoryEntry} */ (entry))
    if (children.length === 0) emptyDirectories.push(path)
    for (const child of children) entries.push(child)
  }

  return Object.assign(files, { emptyDirectories })
}

/** @param {FileSystemDirectoryEntry} directory */
async function childrenOf(directory) {
  const reader = directory.createReader()
  const children = []

  // `readEntries` returns up to 100 entries per call, and an empty array at the end.
  for (;;) {
    /** @type {FileSystemEntry[]} */
    const some = await new Promise((resolve, reject) => reader.readEntries(resolve, reject))
    if (some.length === 0) return children
    children.push(...some)
  }
}

/**
 * The uploads to the directory `names` of a folder.
 * @param {Chosen} chosen
 * @param {{ folder: string, names: string[], isMedia: (file: File) => boolean }} place
 * @returns {import('./requests.js').Upload[]}
 */
export function uploadsOf(chosen, { folder, names, isMedia }) {
  /** @type {(path: string, file: File) => import('./requests.js').Upload} */
  const uploadOf = (path, file) => ({
    folder,
    path: [...names, path].join('/'),
    file,
    isMedia: isMedia(file),
    // `anyName` skips a photo that is already there under any name, since a phone's picker may rename it each time.
    // Files within a chosen directory have stable names.
    anyName: isMedia(file) && !path.includes('/'),
    isPicked: path.includes('/') && chosen.emptyDirectories === undefined,
    offset: 0,
    restarts: 0,
  })

  const files = chosen.map(({ path, file }) => uploadOf(path, file))
  const directories = chosen.emptyDirectories ?? []
  return [...files, ...directories.map((path) => ({ ...uploadOf(path, new File([], '')), isDirectory: true }))]
}
