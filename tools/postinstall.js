// Makes a globally installed command self-contained. Does nothing when potluck is installed as a dependency.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, renameSync, rmSync, unlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { globalLink, globalPath, isGlobalInstall, isTemporaryClone, npm, root } from './npm.js'

if (existsSync(join(root, 'src/cli/main.ts'))) {
  // `npm install --global .` only links to the checkout. Replace the link with a copy; `npm link` is not affected.
  const link = globalLink()
  if (link && !isTemporaryClone) replaceWithCopy(link)
} else if (isGlobalInstall) {
  // This script may be running on the Node.js of a checkout. The command will run on the one that runs npm.
  const node = process.env.npm_node_execpath ?? process.execPath
  const major = Number.parseInt(execFileSync(node, ['--version'], { encoding: 'utf8' }).slice(1), 10)
  if (major < 24) await import('./install-runtime.js')
}

/**
 * Installs under a temporary prefix first. In the real one, a nested npm would collide with the outer npm's backup of the previous
 * version.
 *
 * @param {string} link
 */
function replaceWithCopy(link) {
  const prefix = mkdtempSync(join(dirname(link), '.potluck-staging-'))
  try {
    const inherited = Object.entries(process.env).filter(([name]) => !/^npm_config_prefix$/i.test(name))
    const env = { ...Object.fromEntries(inherited), npm_config_prefix: prefix }
    npm(['install', '--global', '--install-links', '.'], { cwd: root, env })
    unlinkSync(link)
    renameSync(globalPath(prefix), link)
  } finally {
    rmSync(prefix, { recursive: true, force: true })
  }
}
