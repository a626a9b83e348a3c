// Selects the files that the single executable carries. They keep the layout of an installed package, so the program finds them
// in the usual way.
import { existsSync, globSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative, sep } from 'node:path'
import { type BuildResult, buildSync } from 'esbuild'
import { licensesOf } from '../licenses.js'
import nativePackages from '../native-packages.json' with { type: 'json' }
import { root } from '../npm.js'

const ownFiles = [
  'package.json',
  'LICENSE',
  'src/cli/{launch,joined,diagnosis}.js',
  'src/interfaces/page/**',
  'dist/bundle/{*.js,LICENSES}',
]
const rendezvousFiles = `dist/hyperdht/{index.cjs,LICENSES,${process.platform}-${process.arch}/*}`
const fuseFiles = `dist/fuse/{index.cjs,LICENSES,prebuilds/${process.platform}-${process.arch}*/*}`

/** Returns the contents by path, relative to the package. */
export function payloadFiles(): Map<string, Uint8Array> {
  const packages = withDependencies([...nativePackages, ...pagePackages()], root, new Set())
  const patterns = [...packages].map((path) => `${path}/**/*.{js,cjs,mjs,json,node}`)
  const files = new Map<string, Uint8Array>()
  for (const path of find([...ownFiles, rendezvousFiles, fuseFiles, ...patterns]).filter(fitsThisNode))
    files.set(path, readFileSync(join(root, path)))
  const inputs = [...packages]
  for (const path of workerScripts()) {
    const { outputFiles, metafile } = bundled(path)
    files.set(path.replace(/^src(.*)\.ts$/, 'dist$1.js'), outputFiles[0]!.contents)
    inputs.push(...Object.keys(metafile.inputs))
  }
  files.set('node_modules/LICENSES', Buffer.from(licensesOf(inputs)))
  return files
}

/** Native packages also ship builds for other versions of Node.js. */
function fitsThisNode(path: string): boolean {
  const abi = /\.abi(\d+)\.[^/]*node$/.exec(path)?.[1]
  return abi === undefined || abi === process.versions.modules
}

function find(patterns: string[]): string[] {
  return globSync(patterns, { cwd: root })
    .filter((path) => statSync(join(root, path)).isFile())
    .map((path) => path.replaceAll(sep, '/'))
    .sort()
}

/** The packages that the peer serves to browsers. */
function pagePackages(): string[] {
  const entryPoints = [join(root, 'src/interfaces/page/main.js')]
  const options = { bundle: true, format: 'esm', packages: 'external', write: false, metafile: true } as const
  return Object.values(buildSync({ entryPoints, ...options }).metafile.outputs)
    .flatMap(({ imports }) => imports)
    .map(({ path }) => path.split('/', path.startsWith('@') ? 2 : 1).join('/'))
}

/** Adds the directories of these packages and their dependencies to `found`. Those for other systems are not installed. */
function withDependencies(names: string[], importer: string, found: Set<string>): Set<string> {
  for (const name of names) {
    const candidates = createRequire(join(importer, 'package.json')).resolve.paths(name) ?? []
    const directory = candidates
      .map((path) => join(path, name))
      .find((path) => path.startsWith(root) && existsSync(path))
    if (!directory) continue
    const path = relative(root, directory).replaceAll(sep, '/')
    if (found.has(path)) continue
    found.add(path)
    const { dependencies, optionalDependencies } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
    withDependencies(Object.keys({ ...dependencies, ...optionalDependencies }), directory, found)
  }
  return found
}

/** Worker threads are started by path, so the main bundle does not contain them. */
function workerScripts(): string[] {
  return find(['src/**/*.ts']).filter((path) => /\bparentPort\b/.test(readFileSync(join(root, path), 'utf8')))
}

function bundled(path: string): BuildResult<{ write: false; metafile: true }> {
  const banner = { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" }
  const options = { bundle: true, platform: 'node', format: 'esm', write: false, metafile: true, banner } as const
  return buildSync({ absWorkingDir: root, entryPoints: [join(root, path)], external: nativePackages, ...options })
}
