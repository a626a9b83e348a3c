// Makes a globally installed command self-contained. Does nothing when potluck is installed as a dependency.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { globalLink, isGlobalInstall, isTemporaryClone, npm, root } from './npm.js'

if (existsSync(join(root, 'src/cli/main.ts'))) {
  // `npm install --global .` only links to the checkout. Replace the link with a copy; `npm link` is not affected.
  if (globalLink() && !isTemporaryClone) npm(['install', '--global', '--install-links', '.'], { cwd: root })
} else if (isGlobalInstall) {
  // This script may be running on the Node.js of a checkout. The command will run on the one that runs npm.
  const node = process.env.npm_node_execpath ?? process.execPath
  const major = Number.parseInt(execFileSync(node, ['--version'], { encoding: 'utf8' }).slice(1), 10)
  if (major < 24) await import('./install-runtime.js')
}
