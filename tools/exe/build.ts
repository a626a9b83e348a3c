// Builds `dist/exe/potluck`: the running Node.js with the built package embedded in it. Needs Node.js 26.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { globSync, mkdirSync, mkdtempDisposableSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { buildSync } from 'esbuild'
import { version } from '../../src/home/version.ts'
import { heapFlags } from '../../src/node/heap.ts'
import { section } from '../licenses.js'
import { root } from '../npm.js'
import { payloadFiles } from './payload.ts'

/** The `node` package keeps it in a dependency, and the official archives beside `node.exe` or `bin`. */
function licenseOfNode(): string {
  const directory = dirname(process.execPath)
  const [path] = globSync(['../node_modules/node-*/LICENSE', 'LICENSE', '../LICENSE'], { cwd: directory })
    .map((path) => join(directory, path))
    .filter((path) => readFileSync(path, 'utf8').startsWith('Node.js is licensed'))
  if (!path) throw new Error(`the license of ${process.execPath} was not found: run 'npm install' first`)
  return section(`Node.js ${process.versions.node}`, readFileSync(path, 'utf8'))
}

const files = payloadFiles()
const others = [...files].flatMap(([path, bytes]) => (path.endsWith('/LICENSES') ? [Buffer.from(bytes)] : []))
const licenses = [section('potluck', readFileSync(join(root, 'LICENSE'), 'utf8')), licenseOfNode(), ...others].join('')
files.set('LICENSES', Buffer.from(licenses))

using staging = mkdtempDisposableSync(join(tmpdir(), 'potluck-exe-'))
const assets: Record<string, string> = {}
const hash = createHash('sha256')
for (const [index, [path, bytes]] of [...files].entries()) {
  const staged = join(staging.path, String(index))
  writeFileSync(staged, bytes)
  assets[path] = staged
  hash.update(`${path}\0${bytes.length}\0`).update(bytes)
}

const main = join(staging.path, 'main.cjs')
const define = { buildId: JSON.stringify(`${version}-${hash.digest('hex').slice(0, 16)}`) }
buildSync({
  entryPoints: [join(import.meta.dirname, 'main.ts')],
  outfile: main,
  bundle: true,
  platform: 'node',
  define,
})

mkdirSync(join(root, 'dist/exe'), { recursive: true })
writeFileSync(join(root, 'dist/exe/LICENSES'), licenses)
const output = join(root, 'dist/exe', process.platform === 'win32' ? 'potluck.exe' : 'potluck')
const config = join(staging.path, 'sea.json')
writeFileSync(
  config,
  JSON.stringify({ main, output, assets, execArgv: heapFlags, disableExperimentalSEAWarning: true }),
)
execFileSync(process.execPath, ['--build-sea', config], { stdio: ['ignore', 'ignore', 'inherit'] })
// Embedding invalidates the signature, and macOS on Apple silicon runs only signed programs.
if (process.platform === 'darwin') execFileSync('codesign', ['--force', '--sign', '-', output], { stdio: 'inherit' })
console.log(`${output}: ${Math.round(statSync(output).size / 1e6)} MB`)
