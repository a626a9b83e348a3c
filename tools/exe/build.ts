// Builds `dist/exe/potluck`: the running Node.js with the built package embedded in it. Needs Node.js 26.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempDisposableSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { version } from '../../src/home/version.ts'
import { heapFlags } from '../../src/node/heap.ts'
import { root } from '../npm.js'
import { payloadFiles } from './payload.ts'

using staging = mkdtempDisposableSync(join(tmpdir(), 'potluck-exe-'))
const assets: Record<string, string> = {}
const hash = createHash('sha256')
for (const [index, [path, bytes]] of [...payloadFiles()].entries()) {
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
