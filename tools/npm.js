// Runs npm from an install script. Plain JavaScript, because install scripts run on whichever Node.js runs npm.
import { execFileSync, execSync } from 'node:child_process'
import { existsSync, lstatSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = resolve(fileURLToPath(new URL('..', import.meta.url)))

export const isGlobalInstall =
  process.env.npm_command === 'install' &&
  (process.env.npm_config_global === 'true' || process.env.npm_config_location === 'global')

/** Whether this is the temporary clone that npm makes to install from a git URL. */
export const isTemporaryClone = basename(root).startsWith('git-clone')

/** The Node.js that runs npm, and so will run the command. A script may be running on the one that a checkout brings. */
export const systemNode = process.env.npm_node_execpath ?? process.execPath

export const needsRuntime = () =>
  Number.parseInt(execFileSync(systemNode, ['--version'], { encoding: 'utf8' }).slice(1), 10) < 26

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
  const env = environmentWithout(/^npm_config_(global|location|prefix|omit|dry_run|install_links|allow_scripts)$/i)
  npm(['install', '--no-save', ...args], { cwd: directory, env: { ...env, ...variables } }, [endAtCtrlC])
}

/** After Ctrl-C, npm first completes its downloads, which takes minutes if the registry does not answer. */
const endAtCtrlC = `--import=data:text/javascript,process.on('SIGINT',()=>process.kill(process.pid,'SIGKILL'))`

/**
 * Installs the official build of Node.js for this system below `directory`, and returns the directory of its package.
 *
 * @param {string} directory
 * @param {string} version
 */
export function downloadNode(directory, version) {
  const system = `${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`
  // These are the packages that the `node` package installs.
  const name = system === 'darwin-arm64' ? `node-bin-${system}` : `node-${system}`
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), '{}')
  installLocally(directory, ['--ignore-scripts', `${name}@${version}`])
  return join(directory, 'node_modules', name)
}

/**
 * Runs a global npm command on the package that is installed under `prefix`.
 *
 * @param {'rebuild' | 'uninstall'} command
 * @param {string} prefix
 */
export function npmGlobally(command, prefix) {
  const env = { ...environmentWithout(/^npm_config_prefix$/i), npm_config_prefix: prefix }
  npm([command, '--global', '--ignore-scripts', '--loglevel=error', 'potluck'], { cwd: root, env })
}

/** @param {RegExp} names */
const environmentWithout = (names) =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => !names.test(name)))

/**
 * Output goes to stderr, because programs read the stdout of `npm pack`.
 *
 * @param {string[]} args Words that need no quoting in a shell.
 * @param {{ cwd: string, env?: NodeJS.ProcessEnv }} options
 * @param {string[]} [nodeFlags]
 */
function npm(args, options, nodeFlags = []) {
  const cli = process.env.npm_execpath
  const words = [...args, '--no-audit', '--no-fund', '--no-update-notifier']
  if (cli?.endsWith('npm-cli.js'))
    execFileSync(systemNode, [...nodeFlags, cli, ...words], { ...options, stdio: ['ignore', 2, 2] })
  else execSync(`npm ${words.join(' ')}`, { ...options, stdio: ['ignore', 2, 2] })
}
