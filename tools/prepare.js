// npm runs this after installing a checkout's dependencies, and before it packs or links a checkout. In the latter cases it may not
// have installed the build tools, so this script does.
import { existsSync, mkdirSync, unlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { installFuse } from './fuse.js'
import { globalLink, installLocally, isGlobalInstall, isTemporaryClone, root } from './npm.js'

const { npm_command: command = '', npm_config_local_prefix: project = root, npm_package_resolved } = process.env
const isPacking = npm_package_resolved !== undefined && resolve(npm_package_resolved) === root
const link = globalLink()

// For a global install from a git URL, npm runs `npm install` in its temporary clone. That command inherits `--global` and replaces
// the target directory with a link to the clone, which npm then deletes. Restore the directory before npm unpacks into it.
// package.json bundles one dependency so that npm unpacks the others after this point and not concurrently.
if (link && isTemporaryClone && isPacking) {
  unlinkSync(link)
  mkdirSync(link)
}

// npm packs its temporary clone next, which runs this script again. postinstall.js builds a copy of a globally linked checkout.
const isBuiltLater = process.env.POTLUCK_PREPARING === root || ((link || isTemporaryClone) && !isPacking)
if (!isBuiltLater) {
  const hasTools = ['esbuild', 'typescript'].every((name) => existsSync(join(root, 'node_modules', name)))
  const isOwnInstall = !isGlobalInstall && !isPacking && command !== 'link' && resolve(project) === root
  // After a `git pull`, the installed dependencies may be outdated.
  if (isGlobalInstall || (!hasTools && !isOwnInstall))
    installLocally(root, ['--include=dev', ...(isTemporaryClone ? ['--ignore-scripts'] : [])], {
      POTLUCK_PREPARING: root,
    })
  // A checkout installed with `--omit=dev` runs from its source. So do the tests, whose runner makes the bundle if it is outdated.
  if (!isOwnInstall || (hasTools && command !== 'install-test')) await import('./build.js')
  else installFuse()
}
