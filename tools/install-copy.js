// Builds a self-contained package from this checkout, with the dependencies of the lock file, and puts it in place of a global
// installation. It only reads the checkout, and needs no install script of any package, so npm's policy for those does not matter.
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { installLocally, needsRuntime, root, systemNode } from './npm.js'

const manifest = JSON.parse(fs.readFileSync(join(root, 'package.json'), 'utf8'))
const alwaysPacked = ['LICENSE', 'README.md']
const sources = [...alwaysPacked, 'CHANGELOG.md', 'package-lock.json', 'tsconfig.json', 'src', 'tools']
const buildTools = /^(esbuild|hyperdht|typescript|@types\/node)$/
const loadLmdb = "import('lmdb').catch((error) => { console.error(error.message); process.exit(1) })"
const launcher = manifest.bin.potluck

/**
 * `target` is replaced only once the new program has started, and is restored if `finish` throws. A failure is reported and
 * ends the process.
 *
 * @param {string} target
 * @param {() => void} [finish]
 */
export function installCopy(target, finish) {
  // Ctrl-C ends the running step instead, so that the temporary directories are removed.
  process.on('SIGINT', () => {})
  /** @type {string[]} */
  const temporary = []
  /** @param {string} parent */
  const directoryIn = (parent) => {
    fs.mkdirSync(parent, { recursive: true })
    const path = fs.mkdtempSync(join(parent, '.potluck-'))
    temporary.push(path)
    return path
  }
  let failure
  try {
    const staging = directoryIn(dirname(target))
    const staged = join(staging, 'potluck')
    // The compilers treat files below `node_modules` differently, and /tmp may be small or `noexec`.
    const workspace = directoryIn(process.env.npm_config_cache ?? tmpdir())
    build(workspace)
    assemble(workspace, staged)
    if (needsRuntime()) run('installing Node.js', staged, ['tools/install-runtime.js'])
    run('loading the database library', staged, ['--eval', loadLmdb])
    run('starting the program', staged, [launcher, '--version'], { NODE_COMPILE_CACHE: join(workspace, 'compiled') })
    replace(target, staged, join(staging, 'earlier'), finish)
  } catch (error) {
    const { message, signal } = /** @type {Error & { signal?: string }} */ (error)
    failure = signal ? 'npm was interrupted' : message.replace(/^Command failed.*/s, 'npm failed, see above')
  }
  for (const path of temporary) fs.rmSync(path, { recursive: true, force: true, maxRetries: 5 })
  if (failure === undefined) return
  console.error(`potluck was not installed, and an earlier installation is unchanged: ${failure}`)
  process.exit(1)
}

/** @param {string} workspace */
function build(workspace) {
  for (const path of sources) copySource(path, workspace)
  const devDependencies = Object.fromEntries(
    Object.entries(manifest.devDependencies).filter(([name]) => buildTools.test(name)),
  )
  fs.writeFileSync(join(workspace, 'package.json'), JSON.stringify({ ...manifest, devDependencies, scripts: {} }))
  const flags = ['--ignore-scripts', '--include=optional', '--package-lock', '--no-engine-strict', '--loglevel=error']
  installLocally(workspace, [...flags, '--include=dev'])
  run('the build', workspace, ['tools/build.js', '--no-types'])
  installLocally(workspace, [...flags, '--omit=dev'])
}

/**
 * Copies contents but not modes: other users must be able to read what root installs from a private clone.
 *
 * @param {string} path
 * @param {string} to
 */
function copySource(path, to) {
  if (fs.statSync(join(root, path)).isFile()) return fs.writeFileSync(join(to, path), fs.readFileSync(join(root, path)))
  fs.mkdirSync(join(to, path))
  for (const name of fs.readdirSync(join(root, path)))
    if (name !== 'node_modules' && !name.startsWith('.')) copySource(join(path, name), to)
}

/**
 * Moves what `npm pack` would take, and the dependencies. `files` in package.json must list plain paths.
 *
 * @param {string} workspace
 * @param {string} staged
 */
function assemble(workspace, staged) {
  for (const path of [...manifest.files, ...alwaysPacked, 'node_modules']) {
    if (path.startsWith('!')) fs.rmSync(join(staged, path.slice(1)), { recursive: true, force: true })
    else move(join(workspace, path), join(staged, path))
  }
  copySource('package.json', staged)
  fs.chmodSync(join(staged, launcher), 0o755)
}

/**
 * @param {string} from
 * @param {string} to
 */
function move(from, to) {
  fs.mkdirSync(dirname(to), { recursive: true })
  try {
    fs.renameSync(from, to)
  } catch {
    // They are on different file systems.
    fs.cpSync(from, to, { recursive: true, verbatimSymlinks: true })
  }
}

/**
 * @param {string} target
 * @param {string} staged
 * @param {string} earlier Where the present `target` is moved, which may be a dangling link.
 * @param {() => void} [finish]
 */
function replace(target, staged, earlier, finish) {
  const isUpgrade = fs.lstatSync(target, { throwIfNoEntry: false }) !== undefined
  if (isUpgrade) renameWithRetry(target, earlier)
  try {
    renameWithRetry(staged, target)
    finish?.()
  } catch (error) {
    fs.rmSync(target, { recursive: true, force: true, maxRetries: 5 })
    if (isUpgrade) renameWithRetry(earlier, target)
    throw error
  }
}

/**
 * @param {string} step For the message.
 * @param {string} cwd
 * @param {string[]} args
 * @param {NodeJS.ProcessEnv} [variables]
 */
function run(step, cwd, args, variables) {
  const env = { ...process.env, ...variables }
  const { status } = spawnSync(systemNode, args, { cwd, env, stdio: ['ignore', 'ignore', 2] })
  if (status !== 0) throw new Error(`${step} failed, see above`)
}

/**
 * A virus scanner on Windows briefly locks programs that have just run, and with them their directory.
 *
 * @param {string} from
 * @param {string} to
 */
export function renameWithRetry(from, to, retries = process.platform === 'win32' ? 10 : 0) {
  for (let attempt = 0; ; attempt++) {
    try {
      return fs.renameSync(from, to)
    } catch (error) {
      const { code = '' } = /** @type {NodeJS.ErrnoException} */ (error)
      if (attempt >= retries || !['EPERM', 'EBUSY', 'EACCES'].includes(code)) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10 * 2 ** attempt)
    }
  }
}
