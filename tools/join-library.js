// Compiles the library into a few files, since loading a thousand modules would take most of the time of `createPeer`. Packages stay
// outside: an application shares classes such as CID with them, and can update them.
import { readFile, writeFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { root } from './npm.js'

/** Modules that are loaded by their path, below `src` and `dist` alike. */
const separate = [
  'interfaces/library/runtime-check',
  'content/files/system/file-thread',
  'peer/thumbnails/decoder-process',
]

/**
 * Threads, child processes and assets are found relative to the module that needs them, so each module gets the URL that it would have
 * in `dist`.
 *
 * @type {import('esbuild').Plugin}
 */
const ownUrls = {
  name: 'own-urls',
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const module = relative(join(root, 'src'), path).split(sep).join('/').replace(/\.ts$/, '')
      const url = `new URL('../${module}.js', import.meta.url).href`
      return { contents: (await readFile(path, 'utf8')).replaceAll('import.meta.url', url), loader: 'ts' }
    })
  },
}

/** @satisfies {import('esbuild').BuildOptions} */
const common = {
  absWorkingDir: root,
  bundle: true,
  splitting: true,
  packages: 'external',
  format: 'esm',
  platform: 'node',
  // As in any ES module. esbuild would supply a function that throws.
  define: { require: 'undefined' },
  // Indentation is a quarter of the size. Names stay for stack traces, and lines stay short enough to be shown in them.
  minifyWhitespace: true,
  lineLimit: 160,
  metafile: true,
  logLevel: 'error',
}

export async function joinLibrary() {
  const { build } = await import('esbuild')
  const entryPoints = separate.map((out) => ({ in: `./src/${out}`, out }))
  await build({ ...common, entryPoints, outdir: 'dist', chunkNames: 'joined/separate-[hash]' })
  const { metafile } = await build({
    ...common,
    entryPoints: ['src/index.ts'],
    outdir: 'dist/joined',
    plugins: [ownUrls],
  })
  // An error's `name` is that of its class. `keepNames` would keep it, but slows down every closure.
  for (const path of Object.keys(metafile.outputs)) {
    const [renamed] = /\w+Error\d+\s*=\s*class|class\s+_\w+Error/.exec(await readFile(join(root, path), 'utf8')) ?? []
    if (renamed) throw new Error(`joining has renamed an error: ${renamed}`)
  }
  // Splitting does not keep the order of imports, and the check must come first.
  await writeFile(
    join(root, 'dist/index.js'),
    "import './interfaces/library/runtime-check.js'\nexport * from './joined/index.js'\n",
  )
}
