// Downloads Node.js from the npm registry into `runtime/`, where the launcher finds it if the system's Node.js is too old.
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { installLocally, root } from './npm.js'

const version = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).devDependencies.node
const system = `${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`
// These are the packages that the `node` package installs.
const name = system === 'darwin-arm64' ? `node-bin-${system}` : `node-${system}`
const executable = process.platform === 'win32' ? 'node.exe' : 'node'
const download = join(root, 'runtime/download')

try {
  mkdirSync(download, { recursive: true })
  writeFileSync(join(download, 'package.json'), '{}')
  installLocally(download, ['--ignore-scripts', `${name}@${version}`])
  const node = join(download, 'node_modules', name, 'bin', executable)
  chmodSync(node, 0o755)
  // The official builds do not run everywhere, for example not with musl.
  execFileSync(node, ['--version'])
  renameSync(node, join(root, 'runtime', executable))
} catch (error) {
  console.error(`potluck could not install Node.js ${version} for ${system}: ${error}`)
  console.error('Install Node.js 24 or newer from https://nodejs.org, then install potluck again.')
  process.exitCode = 1
} finally {
  rmSync(download, { recursive: true, force: true })
}
