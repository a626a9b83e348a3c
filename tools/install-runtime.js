// Downloads Node.js from the npm registry into `runtime/`, where the launcher finds it if the system's Node.js is too old.
import { spawnSync } from 'node:child_process'
import { chmodSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runtimeFailure } from '../src/cli/diagnosis.js'
import { downloadNode, root } from './npm.js'

const newest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).devDependencies.node
const executable = process.platform === 'win32' ? 'node.exe' : 'node'
const download = join(root, 'runtime/download')

/**
 * The official builds do not run everywhere, for example not with musl.
 *
 * @param {string} version
 */
function downloadAndStart(version) {
  const directory = downloadNode(download, version)
  const node = join(directory, 'bin', executable)
  chmodSync(node, 0o755)
  return { directory, node, ...spawnSync(node, ['--version'], { encoding: 'utf8' }) }
}

try {
  const result = downloadAndStart(newest)
  if (result.status === 0) {
    renameSync(join(result.directory, 'LICENSE'), join(root, 'runtime/LICENSE'))
    renameSync(result.node, join(root, 'runtime', executable))
  } else {
    console.error(runtimeFailure(result.node))
    process.exitCode = 1
  }
} catch (error) {
  const reason = `${error}`.split('\n')[0]
  console.error(`potluck could not download Node.js (${reason}): try again, or install Node.js 26 or newer`)
  process.exitCode = 1
} finally {
  rmSync(download, { recursive: true, force: true })
}
