// `npm run install:command [PREFIX]` and `npm run uninstall:command [PREFIX]`. Unlike `npm install --global`, they need neither root
// nor npm's permission to run scripts, and can tell the user about the PATH and remove the service.
import { spawnSync } from 'node:child_process'
import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmdirSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { basename, delimiter, dirname, join, resolve } from 'node:path'
import { oldGlibc } from '../src/cli/diagnosis.js'
import { installCopy } from './install-copy.js'
import { globalPath, npmGlobally, systemNode } from './npm.js'

const isWindows = process.platform === 'win32'
const [action, chosen] = process.argv.slice(2)
const { INIT_CWD = '.', PATH = '', npm_config_global_prefix: npmPrefix } = process.env

/** @param {string} prefix */
const binOf = (prefix) => (isWindows ? prefix : join(prefix, 'bin'))
/** @param {string} prefix */
const isInstalled = (prefix) => lstatSync(globalPath(prefix), { throwIfNoEntry: false }) !== undefined

const prefixes = chosen ? [resolve(INIT_CWD, chosen)] : [npmPrefix ?? [], join(homedir(), '.local')].flat()
const writable = prefixes.filter((prefix) => [binOf(prefix), dirname(globalPath(prefix))].every(canWrite))

if (action === 'install') install(writable.find(isInstalled) ?? writable[0])
else uninstall(writable.find(isInstalled))

/** @param {string | undefined} prefix */
function install(prefix) {
  if (!prefix)
    fail(
      `${prefixes.join(' or ')} is not a directory that you can write to: name another one after 'npm run install:command'`,
    )
  const problem = oldGlibc()
  if (problem) fail(problem)
  console.log(`Building potluck for ${prefix}`)
  // Without scripts, `npm rebuild` only creates the command: a link, or on Windows a batch file.
  installCopy(globalPath(prefix), () => npmGlobally('rebuild', prefix))

  const bin = binOf(prefix)
  console.log(`Installed ${join(bin, 'potluck')}`)
  const found = PATH.split(delimiter).find((directory) => existsSync(join(directory, 'potluck')))
  if (found !== undefined && realpathSync(found) === realpathSync(bin)) return
  console.log(
    found === undefined ? `${bin} is not on your PATH.` : `Your PATH leads to another potluck first, in ${found}.`,
    isWindows
      ? `Put ${bin} first in the variable Path of your account.`
      : `Run this, and add it to your shell's profile:\n  export PATH="${bin.replace(/["$`\\]/g, '\\$&')}:$PATH"`,
  )
}

/** @param {string | undefined} prefix */
function uninstall(prefix) {
  if (!prefix) {
    const foreign = prefixes.find(isInstalled)
    fail(foreign ? `only root can uninstall potluck from ${foreign}` : `potluck is not in ${prefixes.join(' or ')}`)
  }
  const launcher = join(globalPath(prefix), 'src/cli/launch.js')
  const serviceFile = shutDown([launcher])
  for (const home of friendHomes()) {
    shutDown([launcher, '--home', home])
    console.error(`Your friend's copies stay in ${home}, but are no longer updated or served; tell your friend`)
  }
  for (const file of serviceFile ? siblingsOf(serviceFile) : [])
    if (/^(org\.)?potluck(-\w+)?\.(service|plist|js)$/.test(basename(file)))
      console.error(
        `The service ${file} starts another home and remains installed; if it uses this installation, stop it and delete that file`,
      )
  try {
    npmGlobally('uninstall', prefix)
  } catch {
    fail('potluck was not uninstalled: npm failed, see above')
  }
  console.log(`Uninstalled potluck from ${prefix}; its home directory and your folders are unchanged`)
}

/**
 * Removes the service of one home and stops its peer. Returns the path that its service file has or would have.
 *
 * @param {string[]} command
 * @returns {string | undefined}
 */
function shutDown(command) {
  // A service that is left behind would try to start the missing program forever.
  const service = [...command, 'service']
  const { status, stdout } = spawnSync(systemNode, [...service, 'status', '--json'], { encoding: 'utf8' })
  if (status !== 0) console.error('potluck cannot report whether it has a service; if so, that remains installed')
  const { installed, file } = JSON.parse(status === 0 ? stdout : '{}')
  if (installed && spawnSync(systemNode, [...service, 'remove'], { stdio: 'inherit' }).status !== 0)
    fail('potluck was not uninstalled, because its service could not be removed')
  // A peer that was started by hand would go on without its files, and without a command to stop it. 6: none is running.
  const stop = spawnSync(systemNode, [...command, 'stop'], { encoding: 'utf8' })
  if (stop.status !== 6) process.stderr.write(`${stop.stdout}${stop.stderr}`)
  return file
}

/** The homes that src/peer/operations/setup/second-home.ts makes. */
function friendHomes() {
  const first = resolve(process.env.POTLUCK_HOME || join(homedir(), '.potluck'))
  return siblingsOf(first).filter((path) => path.startsWith(first) && /^-friend\d*$/.test(path.slice(first.length)))
}

/** @param {string} path */
function siblingsOf(path) {
  try {
    return readdirSync(dirname(path)).map((name) => join(dirname(path), name))
  } catch {
    return []
  }
}

/**
 * Whether this user can write to the directory, or create it.
 *
 * @param {string} path
 * @returns {boolean}
 */
function canWrite(path) {
  try {
    accessSync(path, constants.W_OK)
    // That call ignores access control lists.
    if (isWindows) rmdirSync(mkdtempSync(join(path, '.potluck-')))
    return true
  } catch (error) {
    const isMissing = /** @type {NodeJS.ErrnoException} */ (error).code === 'ENOENT'
    return isMissing && dirname(path) !== path && canWrite(dirname(path))
  }
}

/**
 * @param {string} sentence
 * @returns {never}
 */
function fail(sentence) {
  console.error(sentence)
  process.exit(1)
}
