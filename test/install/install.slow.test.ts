// Every documented way to install gives a program that works after its source is deleted. Each starts from a fresh clone of the
// working tree and uses the Node.js that runs npm, which may be too old for potluck. Needs git and the npm registry.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { chmod, cp, lstat, mkdir, readdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import manifest from '../../package.json' with { type: 'json' }
import { noFuse } from '../mount/fuse.ts'
import { trackedPaths } from '../tidy/source.ts'
import { giveToUser, ordinaryUser, reachableDirectory } from '../twins/ordinary-user.ts'
import { checkFiles, mainJob, run, startPeer, writeFiles } from './main-job.ts'

const maxPackages = 299
const maxMegabytes = 170

const root = join(import.meta.dirname, '../..')
const top = await reachableDirectory('potluck-install-')
const origin = join(top, 'origin')
const tarball = join(top, `potluck-${manifest.version}.tgz`)
const isWindows = process.platform === 'win32'
const script = (name) => (isWindows ? `${name}.cmd` : name)
const executable = join(top, isWindows ? 'potluck.exe' : 'potluck')
const remove = (path) => rm(path, { recursive: true, force: true, maxRetries: 5 })

const searchPath = process.env.PATH.split(delimiter).filter((path) => !path.includes('node_modules'))
const fromRunner = /^(path|node_compile_cache|node_test_.*|npm_(?!config_).*|npm_config_.*prefix)$/i
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !fromRunner.test(name))),
  PATH: searchPath.join(delimiter),
  XDG_CACHE_HOME: join(top, 'cache'),
}
const withCurrentNode = { ...env, PATH: [dirname(process.execPath), ...searchPath].join(delimiter) }
const npmCommand = searchPath.map((path) => join(path, script('npm'))).find((path) => existsSync(path))
const npm = (cwd, ...args) => run(npmCommand, ['--prefer-offline', '--no-audit', '--no-fund', ...args], { cwd, env })
const git = (...args) => run('git', args, { cwd: origin })
const gitUrl = (path) => `git+${pathToFileURL(path)}`

/** Calls `use` with a clone in which nothing is installed, then deletes the clone. */
async function withClone(use, name = 'clone') {
  const path = join(top, name)
  await git('clone', '--quiet', origin, path)
  await use(path).finally(() => remove(path))
}

before(async () => {
  for (const path of await trackedPaths()) await cp(join(root, path), join(origin, path))
  await git('init', '--quiet')
  await git('add', '--all')
  await git('-c', 'user.name=test', '-c', 'user.email=test@example.org', 'commit', '--no-gpg-sign', '-qm', 'Snapshot')
  await withClone(async (clone) => {
    await npm(clone, 'pack', '--pack-destination', top)
    await npm(clone, 'run', 'build:exe')
    await rename(join(clone, 'dist/exe', isWindows ? 'potluck.exe' : 'potluck'), executable)
  })
})
after(() => remove(top))

async function checkCommand(command, env) {
  const options = { cwd: top, env: { ...env, POTLUCK_HOME: join(top, 'unused home') } }
  assert.equal(await run(command, ['--version'], options), manifest.version)
  assert.match(await run(command, ['--help'], options), /Exit codes/)
  assert.ok(!existsSync(options.env.POTLUCK_HOME), 'help creates no home')
  await mainJob(command, env, { hasThumbnails: command !== executable, hasFuse: !noFuse })
}

async function checkGlobal(prefix) {
  await checkCommand(join(prefix, isWindows ? '' : 'bin', script('potluck')), env)
}

async function newProject(name) {
  const project = join(top, name)
  await mkdir(project)
  await writeFile(join(project, 'package.json'), '{ "private": true, "type": "module" }')
  return project
}

async function checkLibrary(cwd) {
  await cp(join(import.meta.dirname, 'library-user.ts'), join(cwd, 'main.ts'))
  const flags = '--strict --skipLibCheck --noEmit --module nodenext --target esnext --types node'.split(' ')
  const tsc = [join(root, 'node_modules/typescript/bin/tsc'), '--typeRoots', join(root, 'node_modules/@types')]
  await run(process.execPath, [...tsc, ...flags, 'main.ts'], { cwd, env })
  await writeFiles(join(cwd, 'photos'))
  await run(process.execPath, ['main.ts'], { cwd, env })
  await checkFiles(join(cwd, 'fetched'))
  await checkCommand(join(cwd, 'node_modules/.bin', script('potluck')), withCurrentNode)
}

test("the README's global install from a clone, over an earlier version", async () => {
  assert.match(await readFile(join(root, 'README.md'), 'utf8'), /npm install --global \.(\s|`)/)
  const prefix = join(top, 'from clone')
  const earlier = join(prefix, isWindows ? '' : 'lib', 'node_modules/potluck')
  await mkdir(earlier, { recursive: true })
  await writeFile(join(earlier, 'package.json'), '{ "name": "potluck", "version": "0.1.0" }')
  await withClone((clone) => npm(clone, 'install', '--global', '.', '--prefix', prefix), "anna's clone")
  assert.deepEqual(await readdir(dirname(earlier)), ['potluck'])
  await checkGlobal(prefix)
})

test('a global install from the tarball', async () => {
  const prefix = join(top, 'from tarball')
  await npm(top, 'install', '--global', tarball, '--prefix', prefix)
  await checkGlobal(prefix)
})

test('a global install from a git URL', async () => {
  const prefix = join(top, 'from git')
  await withClone((clone) => npm(top, 'install', '--global', gitUrl(clone), '--prefix', prefix))
  await checkGlobal(prefix)
})

test('a typed library from a git URL', async () => {
  const project = await newProject('git user')
  await withClone((clone) => npm(project, 'install', gitUrl(clone)))
  await checkLibrary(project)
})

test('a typed library from the tarball, within the size limits', async (t) => {
  const project = await newProject('tarball user')
  await npm(project, 'install', tarball)
  await checkLibrary(project)

  const modules = join(project, 'node_modules')
  for (const system of ['linux-x64', 'linux-arm64', 'darwin-arm64'])
    assert.ok(existsSync(join(modules, 'potluck/dist/fuse/prebuilds', system)), `FUSE for ${system}`)
  const packages = Object.keys(JSON.parse(await readFile(join(modules, '.package-lock.json'), 'utf8')).packages).length
  let megabytes = 0
  // As on a disk with blocks of 4 KiB, whatever the file system here.
  for (const path of await readdir(modules, { recursive: true }))
    megabytes += (Math.ceil((await lstat(join(modules, path))).size / 4096) * 4096) / 1e6
  t.diagnostic(`${packages} packages, ${Math.ceil(megabytes)} MB`)
  assert.ok(packages <= maxPackages, `${packages} packages`)
  assert.ok(megabytes <= maxMegabytes, `${megabytes} MB`)
})

test('the single executable, with nothing but fusermount3 on the PATH', async () => {
  const helper = searchPath.map((path) => join(path, 'fusermount3')).find((path) => existsSync(path))
  await mkdir(join(top, 'bin'))
  if (helper) await symlink(helper, join(top, 'bin/fusermount3'))
  await checkCommand(executable, { ...env, PATH: join(top, 'bin') })
})

test('the executable installs a service whose command works after the cache is cleared', {
  skip: process.platform !== 'linux' && 'uses a stand-in for systemd',
}, async () => {
  const home = join(top, 'service user')
  await mkdir(home)
  for (const name of ['systemctl', 'loginctl'])
    await writeFile(join(home, name), '#!/bin/sh\necho running\n', { mode: 0o755 })
  // As root, the unit would be written to /etc.
  await Promise.all([giveToUser(home), chmod(executable, 0o755)])
  const options = { ...ordinaryUser, cwd: home, env: { HOME: home, PATH: home } }

  const { file } = JSON.parse(await run(executable, ['--json', 'service', 'install'], options))
  const [, line] = /^ExecStart=(.*)$/m.exec(await readFile(file, 'utf8'))
  const words = [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word)
  assert.deepEqual(words, [executable, '--home', join(home, '.potluck'), 'start', '--no-create'])

  await rm(join(home, '.cache'), { recursive: true })
  await using scope = new AsyncDisposableStack()
  const { api } = await startPeer(scope, words[0], words[2], options)
  assert.equal((await fetch(api)).status, 200)
})
