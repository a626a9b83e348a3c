// Builds `dist/exe/potluck`: the running Node.js with the built package embedded in it. Needs Node.js 26.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempDisposableSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { version } from '../../src/peer/home/version.ts'
import { heapFlags } from '../../src/peer/node/heap.ts'
import { section } from '../licenses.js'
import { downloadNode, root } from '../npm.js'
import { payloadFiles } from './payload.ts'

/** The `node` package has no text: npm prunes the dependency that it took the binary from. That is still in npm's cache. */
function licenseOfNode(): string {
  using download = mkdtempDisposableSync(join(tmpdir(), 'potluck-node-'))
  const text = readFileSync(join(downloadNode(download.path, process.versions.node), 'LICENSE'), 'utf8')
  return section(`Node.js ${process.versions.node}`, text)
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
