// A fingerprint of a checkout's source: the names, sizes and modification times of its files. The bundle, which starts
// faster, is used only while this is unchanged. Plain JavaScript, since the launcher calls it before loading anything
// else.

// An `import` would load the lazy parts of the module too. The Node.js that runs a build may have no other way.
const { readdirSync, readFileSync, statSync } = process.getBuiltinModule?.('node:fs') ?? (await import('node:fs'))

/** `root` is the directory of the checkout. */
export function stateOfSources(root) {
  const lines = []
  const folders = ['src']

  // The loop also visits the subdirectories that it appends.
  for (const folder of folders) {
    for (const entry of readdirSync(`${root}/${folder}`, { withFileTypes: true })) {
      const path = `${folder}/${entry.name}`
      if (entry.isDirectory()) {
        folders.push(path)
      } else {
        const { size, mtimeMs } = statSync(`${root}/${path}`)
        lines.push(`${path} ${size} ${mtimeMs}`)
      }
    }
  }

  // Include the installed packages. Their list is compared by content, because npm often rewrites it without changes.
  const installed = readFileSync(`${root}/node_modules/.package-lock.json`, 'utf8')
  return `${lines.sort().join('\n')}\n${installed}`
}
