// An ordinary user's account for the installation tests: an empty home, a global npm prefix that the user cannot write to, and clones of
// the working tree. Paths contain a space and an apostrophe. Needs git and the npm registry.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { chmod, cp, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { after } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }
import { trackedPaths } from '../tidy/source.ts'
import { giveToUser, ordinaryUser, reachableDirectory } from '../twins/ordinary-user.ts'
import { run } from './main-job.ts'

export const root = join(import.meta.dirname, '../..')
export const isWindows = process.platform === 'win32'
export const script = (name) => (isWindows ? `${name}.cmd` : name)
export const commandIn = (prefix) => join(prefix, isWindows ? '' : 'bin', script('potluck'))
export const remove = (path) => rm(path, { recursive: true, force: true, maxRetries: 5 })

process.umask(0o022)
export const top = await reachableDirectory('potluck-install-')
after(() => remove(top))
export const home = join(top, "anna's home")
const npmPrefix = join(top, 'system')
/** Where the README's line installs. Windows ignores the mode of npm's prefix. */
export const userPrefix = isWindows ? npmPrefix : join(home, '.local')
await mkdir(npmPrefix, { mode: 0o555 })
await mkdir(home)
await giveToUser(home)

export const searchPath = process.env.PATH.split(delimiter).filter((path) => !path.includes('node_modules'))
export const onPath = (name) => searchPath.map((path) => join(path, name)).find((path) => existsSync(path))
const fromRunner =
  /^(path|tmpdir|node_compile_cache|node_test_.*|xdg_.*|potluck_home|potluck_test_.*|init_cwd|npm_.*)$/i
const configured = (name) => run(onPath(script('npm')), ['config', 'get', name], { cwd: top })
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !fromRunner.test(name))),
  PATH: searchPath.join(delimiter),
  HOME: home,
  // The name of the service follows from this, so that a developer's own service is never touched.
  POTLUCK_HOME: join(home, 'test-home'),
  npm_config_prefix: npmPrefix,
  npm_config_registry: await configured('registry'),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
  ...(!ordinaryUser && { npm_config_cache: await configured('cache') }),
}

/** Downloads a major version of a package once, and returns its directory. */
async function download(name, major) {
  const prefix = join(top, `${name}-${major}`)
  const flags = ['--ignore-scripts', '--no-bin-links', '--no-audit', '--prefer-offline', '--prefix', prefix]
  if (!existsSync(prefix)) await run(onPath(script('npm')), ['install', ...flags, `${name}@${major}`], { cwd: top })
  return join(prefix, 'node_modules', name)
}

/**
 * Returns the `spawn` options of the user with these major versions of npm and Node.js. The default, and the only choice on Windows,
 * is the system's, which is copied because root's may be out of the user's reach.
 */
export async function userWith({ npm, node } = {}) {
  const user = { ...ordinaryUser, cwd: home, env }
  if (isWindows) return user
  const bin = join(top, `npm ${npm} node ${node}`, 'bin')
  if (!existsSync(bin)) {
    const system = `${process.platform}-${process.arch}`
    const nodePackage = system === 'darwin-arm64' ? `node-bin-${system}` : `node-${system}`
    await mkdir(bin, { recursive: true })
    if (node) await symlink(join(await download(nodePackage, node), 'bin/node'), join(bin, 'node'))
    else await cp(realpathSync(onPath('node')), join(bin, 'node'))
    const npmDirectory = npm ? await download('npm', npm) : join(bin, '../npm')
    if (!npm) await cp(join(realpathSync(onPath('npm')), '../..'), npmDirectory, { recursive: true })
    await chmod(join(bin, 'node'), 0o755)
    await chmod(join(npmDirectory, 'bin/npm-cli.js'), 0o755)
    await symlink(join(npmDirectory, 'bin/npm-cli.js'), join(bin, 'npm'))
  }
  return { ...user, env: { ...env, PATH: `${bin}${delimiter}${env.PATH}` } }
}

/** Returns a copy of the working tree that belongs to the user, and in which nothing is installed. */
export async function newClone(name) {
  const clone = join(home, name)
  for (const path of await trackedPaths()) await cp(join(root, path), join(clone, path))
  await giveToUser(clone)
  return clone
}

/** Types a line into the user's shell. */
export function attempt(line, user, cwd = user.cwd) {
  const { status, stdout, stderr } = spawnSync(line, {
    ...user,
    cwd,
    shell: true,
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  })
  return { status, stdout, stderr, output: `${stdout}${stderr}` }
}

/** The same for a line that must succeed. Returns its output. */
export function type(line, user, cwd) {
  const { status, output } = attempt(line, user, cwd)
  assert.equal(status, 0, `${line}\n${output}`)
  return output
}

/** The command in a block of a document whose comment starts with these words. */
export async function documented(path, comment) {
  const line = new RegExp(`^(npm .*?) +# ${comment}`, 'm').exec(await readFile(join(root, path), 'utf8'))?.[1]
  assert.ok(line, `${path} has no command to ${comment}`)
  return line
}

export async function checkVersion(command, user) {
  assert.equal(await run(command, ['--version'], user), manifest.version)
}

/** Returns the user with a mock of systemd first on the PATH. */
export async function withSystemd(user) {
  const bin = join(top, 'systemd')
  await mkdir(bin, { recursive: true })
  for (const name of ['systemctl', 'loginctl'])
    await writeFile(join(bin, name), '#!/bin/sh\necho running\n', { mode: 0o755 })
  return { ...user, env: { ...user.env, PATH: `${bin}${delimiter}${user.env.PATH}` } }
}
