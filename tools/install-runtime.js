// Downloads Node.js from the npm registry into `runtime/`, where the launcher finds it if the system's Node.js is too old.
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runtimeFailure } from '../src/cli/diagnosis.js'
import { installLocally, root } from './npm.js'

const newest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).devDependencies.node
const system = `${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`
// These are the packages that the `node` package installs.
const name = system === 'darwin-arm64' ? `node-bin-${system}` : `node-${system}`
const executable = process.platform === 'win32' ? 'node.exe' : 'node'
const download = join(root, 'runtime/download')
const unpacked = join(download, 'node_modules', name)
const node = join(unpacked, 'bin', executable)

/**
 * Returns the result of starting it. The official builds do not run everywhere, for example not with musl.
 *
 * @param {string} version
 */
function tryVersion(version) {
  installLocally(download, ['--ignore-scripts', `${name}@${version}`])
  chmodSync(node, 0o755)
  return spawnSync(node, ['--version'], { encoding: 'utf8' })
}

try {
  mkdirSync(download, { recursive: true })
  writeFileSync(join(download, 'package.json'), '{}')
  let result = tryVersion(newest)
  if (result.stderr?.includes('libatomic')) {
    console.error(`Node.js ${newest} needs libatomic, which this system lacks, so potluck will use Node.js 24`)
    result = tryVersion('24')
  }
  if (result.status === 0) {
    renameSync(join(unpacked, 'LICENSE'), join(root, 'runtime/LICENSE'))
    renameSync(node, join(root, 'runtime', executable))
  } else {
    console.error(runtimeFailure(node))
    process.exitCode = 1
  }
} catch (error) {
  const reason = `${error}`.split('\n')[0]
  console.error(
    `potluck could not download Node.js for ${system} (${reason}): try again, or install Node.js 24 or newer`,
  )
  process.exitCode = 1
} finally {
  rmSync(download, { recursive: true, force: true })
}
