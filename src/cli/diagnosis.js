// Says in one sentence why the program cannot start on this system, and what to do about it. The launcher loads this
// file only after a failure, and the install scripts use it too. It is plain JavaScript, so that an old Node.js can run
// it.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = resolve(fileURLToPath(new URL('../..', import.meta.url)))
/** @param {string} path */
const has = (path) => existsSync(join(root, path))
const isCheckout = has('src/cli/main.ts')
const reinstall = "run 'npm run install:command' in a clone of the potluck repository"

/** Returns an error message if glibc is too old for lmdb's prebuilt library; undefined otherwise, or without glibc. */
export function oldGlibc() {
  const { header } = /** @type {{ header: { glibcVersionRuntime?: string } }} */ (process.report.getReport())
  const found = header.glibcVersionRuntime
  if (!found || found.localeCompare('2.34', 'en', { numeric: true }) >= 0) return undefined
  return `potluck needs glibc 2.34 or newer, and this system has ${found}: upgrade to Debian 12, Ubuntu 22.04 or RHEL 9, or use Docker`
}

/** Returns an error message if the installation is incomplete, as when npm was not allowed to run install scripts. */
function unbuilt() {
  const isBuilt = has(isCheckout ? 'node_modules/lmdb' : 'dist')
  if (isBuilt) return undefined

  const remedy = isCheckout ? `run 'npm run install:command' in ${root}` : reinstall
  return `potluck is not completely installed, probably because npm did not run its install scripts: ${remedy}`
}

export function oldNode() {
  const download = `run: node "${join(root, 'tools/install-runtime.js')}"`
  const sentence = `potluck needs Node.js 26 or newer, and this is ${process.versions.node}: upgrade it, or to download one for potluck alone, ${download}`
  return oldGlibc() ?? unbuilt() ?? sentence
}

/**
 * Returns the message for a failure to load the program. Rethrows `error` if POTLUCK_DEBUG is set, or if it may be a
 * bug in the source of a checkout, whose developer needs the stack trace.
 *
 * @param {Error} error
 */
export function loadFailure(error) {
  const knownCause = oldGlibc() ?? unbuilt()
  if (process.env.POTLUCK_DEBUG || (isCheckout && !knownCause)) throw error
  return knownCause ?? `potluck cannot be loaded (${error.message.split('\n')[0]}): to reinstall potluck, ${reinstall}`
}

/** @param {string} node A downloaded Node.js that does not start. */
export function runtimeFailure(node) {
  const { stderr, error } = spawnSync(node, ['--version'], { encoding: 'utf8' })
  const reason = error?.message ?? stderr.split('\n')[0]

  const remedy = reason?.includes('libatomic')
    ? ' without libatomic: install the package libatomic1 (libatomic on Fedora and RHEL), or'
    : ` (${reason}): install`
  return oldGlibc() ?? `potluck's own Node.js cannot start${remedy} Node.js 26 or newer`
}
