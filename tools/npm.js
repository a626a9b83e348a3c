// Runs npm from an install script. Plain JavaScript, because install scripts run on whichever Node.js runs npm.
import { execFileSync, execSync } from 'node:child_process'
import { existsSync, lstatSync, realpathSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = resolve(fileURLToPath(new URL('..', import.meta.url)))

export const isGlobalInstall =
  process.env.npm_command === 'install' &&
  (process.env.npm_config_global === 'true' || process.env.npm_config_location === 'global')

/** Whether this is the temporary clone that npm makes to install from a git URL. */
export const isTemporaryClone = basename(root).startsWith('git-clone')

/** @param {string} prefix */
export const globalPath = (prefix) => join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules/potluck')

/** The path of the globally installed package if that is a symbolic link to this directory. */
export function globalLink() {
  const prefix = process.env.npm_config_global_prefix
  if (!isGlobalInstall || !prefix) return undefined
  const path = globalPath(prefix)
  const isLinked = existsSync(path) && lstatSync(path).isSymbolicLink() && realpathSync(path) === realpathSync(root)
  return isLinked ? path : undefined
}

/**
 * Runs `npm install` for the project in `directory`, whatever the npm command that started this script was asked to do.
 *
 * @param {string} directory
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} [variables]
 */
export function installLocally(directory, args, variables) {
  const inherited = /^npm_config_(global|location|prefix|omit|dry_run|install_links|allow_scripts)$/i
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !inherited.test(name)))
  npm(['install', '--no-save', ...args], { cwd: directory, env: { ...env, ...variables } })
}

/**
 * Output goes to stderr, because programs read the stdout of `npm pack`.
 *
 * @param {string[]} args Words that need no quoting in a shell.
 * @param {{ cwd: string, env?: NodeJS.ProcessEnv }} options
 */
export function npm(args, options) {
  const { npm_execpath: cli, npm_node_execpath: node = process.execPath } = process.env
  const words = [...args, '--no-audit', '--no-fund']
  if (cli?.endsWith('npm-cli.js')) execFileSync(node, [cli, ...words], { ...options, stdio: ['ignore', 2, 2] })
  else execSync(`npm ${words.join(' ')}`, { ...options, stdio: ['ignore', 2, 2] })
}
