// What is made from a checkout: the README's test line, the tarball, a git URL, the library and the single executable.
// The versions of npm and Node.js vary between the tests. The main job runs once with the package and once with the executable.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { cp, glob, lstat, mkdir, readdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import manifest from '../../package.json' with { type: 'json' }
import { globalPath } from '../../tools/npm.js'
import { noClients } from '../interfaces/library/clients/load.ts'
import { noFuse } from '../peer/fuse/fuse.ts'
import { giveToUser } from '../twins/ordinary-user.ts'
import {
  attempt,
  checkVersion,
  commandIn,
  documented,
  home,
  isWindows,
  newClone,
  onPath,
  remove,
  root,
  script,
  top,
  type,
  userWith,
  withSystemd,
} from './account.ts'
import { checkFiles, mainJob, run, startPeer, writeFiles } from './main-job.ts'

const maxPackages = 304
const maxMegabytes = 173.7

const clone = await newClone('clone')
const tarball = join(home, `potluck-${manifest.version}.tgz`)
const executable = join(home, isWindows ? 'potluck.exe' : 'potluck')
const jobEnv = (user) => ({ ...user.env, XDG_CACHE_HOME: join(top, 'cache') })

const origin = await newClone('origin')
const gitUrl = `git+${pathToFileURL(origin)}`
type(
  'git init -q && git add --all && git -c user.name=test -c user.email=test@example.org commit --no-gpg-sign -qm Snapshot',
  await userWith({ npm: 12, node: 22 }),
  origin,
)

/** Types a line of the installation page, with a prefix of its own, and returns that. */
async function installGlobally(source, user) {
  const line = await documented('docs/reference/install.md', `from ${source}`)
  const prefix = join(home, source)
  type(
    `${line.replaceAll('git+URL', gitUrl).replace(/potluck-[\d.]+tgz/g, `potluck-${manifest.version}.tgz`)} --prefix "${prefix}"`,
    user,
  )
  return prefix
}

async function newProject(name) {
  const project = join(home, name)
  await mkdir(project)
  await writeFile(join(project, 'package.json'), '{ "private": true, "type": "module" }')
  await giveToUser(project)
  return project
}

async function checkLibrary(cwd, user) {
  await cp(join(import.meta.dirname, 'library-user.ts'), join(cwd, 'main.ts'))
  await giveToUser(cwd)
  const flags = '--strict --skipLibCheck --noEmit --module nodenext --target esnext --types node'.split(' ')
  const tsc = [join(root, 'node_modules/typescript/bin/tsc'), '--typeRoots', join(root, 'node_modules/@types')]
  await run(process.execPath, [...tsc, ...flags, 'main.ts'], { cwd })
  await writeFiles(join(cwd, 'photos'))
  type('node main.ts', user, cwd)
  await checkFiles(join(cwd, 'fetched'))
  await checkVersion(join(cwd, 'node_modules/.bin', script('potluck')), user)
}

test("the README's test line with npm 12 and Node.js 22 runs tests on the project's Node.js", async () => {
  for await (const path of glob('test/**/*.test.ts', { cwd: clone })) await rm(join(clone, path))
  await writeFile(join(clone, 'tools/slow-tests.json'), '[]')
  await writeFile(join(clone, 'test/one.test.ts'), "console.log('runs on', process.versions.node)")
  const output = type(await documented('README.md', 'run the tests'), await userWith({ npm: 12, node: 22 }), clone)
  assert.ok(output.includes(`runs on ${manifest.devDependencies.node}`), output)
})

test('`npm link` puts the checkout itself on the PATH', async () => {
  const user = await userWith({ npm: 12, node: 22 })
  const prefix = join(home, 'linked')
  type('npm link', { ...user, env: { ...user.env, npm_config_prefix: prefix } }, clone)
  assert.ok((await lstat(globalPath(prefix))).isSymbolicLink())
  await checkVersion(commandIn(prefix), user)
})

test('the checkout makes the tarball, and the executable with its licenses', async () => {
  type(`npm pack --pack-destination "${home}" && npm run build:exe`, await userWith({ npm: 12, node: 22 }), clone)
  await rename(join(clone, 'dist/exe', isWindows ? 'potluck.exe' : 'potluck'), executable)
  const licenses = await readFile(join(clone, 'dist/exe/LICENSES'), 'utf8')
  for (const text of ['Node.js is licensed', 'OpenLDAP Public License', 'LZ4 Library', 'libsodium', '\nfastify '])
    assert.ok(licenses.includes(text), text)
  await remove(clone)
})

test('a global install from the tarball with npm 12 and Node.js 22', async () => {
  const user = await userWith({ npm: 12, node: 22 })
  await checkVersion(commandIn(await installGlobally('a tarball', user)), user)
})

test('a typed library from the tarball with npm 10 and Node.js 26, within the size limits', async (t) => {
  const user = await userWith({ npm: 10, node: 26 })
  const project = await newProject('tarball user')
  type(`npm install "${tarball}"`, user, project)
  await checkLibrary(project, user)

  const modules = join(project, 'node_modules')
  await mainJob(join(modules, '.bin', script('potluck')), jobEnv(user), { hasFuse: !noFuse })
  for (const system of ['linux-x64', 'linux-arm64', 'darwin-arm64'])
    assert.ok(existsSync(join(modules, 'potluck/dist/fuse/prebuilds', system)), `FUSE for ${system}`)
  for (const part of ['bundle', 'fuse', 'hyperdht'])
    assert.ok(existsSync(join(modules, 'potluck/dist', part, 'LICENSES')))
  const packages = Object.keys(JSON.parse(await readFile(join(modules, '.package-lock.json'), 'utf8')).packages).length
  let megabytes = 0
  // As on a disk with blocks of 4 KiB, whatever the file system here.
  for (const path of await readdir(modules, { recursive: true }))
    megabytes += (Math.ceil((await lstat(join(modules, path))).size / 4096) * 4096) / 1e6
  t.diagnostic(`${packages} packages, ${Math.ceil(megabytes)} MB`)
  assert.ok(packages <= maxPackages, `${packages} packages`)
  assert.ok(megabytes <= maxMegabytes, `${megabytes} MB`)
})

test('publint and attw accept the tarball', { skip: noClients }, async () => {
  const bin = join(root, 'test/interfaces/library/clients/node_modules/.bin')
  await run(join(bin, script('publint')), ['run', tarball, '--strict'])
  await run(join(bin, script('attw')), [tarball])
})

test('the library can be required, and gives an old Node.js one sentence', async () => {
  const project = join(home, 'tarball user')
  const program = "require('potluck').createPeer({ temporary: true }).then((peer) => peer.close())"
  type(`node --input-type=commonjs --eval "${program}"`, await userWith({ npm: 10, node: 26 }), project)
  const { output } = attempt(`node --eval "import('potluck')"`, await userWith({ npm: 12, node: 22 }), project)
  assert.match(output, /Error: potluck needs Node.js 26 or newer, and this is 22/)
})

test('a package without its own Node.js prints the command that downloads one', { skip: isWindows }, async () => {
  const user = await userWith({ npm: 12, node: 22 })
  const command = join(home, 'tarball user/node_modules/.bin/potluck')
  const { status, output } = attempt(`"${command}" --version`, user)
  assert.equal(status, 1)
  type(/^potluck needs Node.js 26 .* run: (.*)\n$/.exec(output)[1], user)
  await checkVersion(command, user)
})

test('a global install from a git URL with npm 12 and Node.js 22', async () => {
  const user = await userWith({ npm: 12, node: 22 })
  await checkVersion(commandIn(await installGlobally('a git URL', user)), user)
})

test('a typed library from a git URL with npm 11 and Node.js 26', async () => {
  const user = await userWith({ npm: 11, node: 26 })
  const project = await newProject('git user')
  type(`npm install --allow-git=root "${gitUrl}"`, user, project)
  await checkLibrary(project, user)
})

test('the single executable, with nothing but fusermount3 on the PATH', async () => {
  const bin = join(top, 'bin')
  await mkdir(bin)
  if (onPath('fusermount3')) await symlink(onPath('fusermount3'), join(bin, 'fusermount3'))
  const env = { ...jobEnv(await userWith({ npm: 12, node: 22 })), PATH: bin }
  await checkVersion(executable, { env })
  await mainJob(executable, env, { hasThumbnails: false, hasFuse: !noFuse })
})

test('the executable installs a service whose command works after the cache is cleared', {
  skip: process.platform !== 'linux' && 'uses a stand-in for systemd',
}, async () => {
  const user = await withSystemd(await userWith({ npm: 12, node: 22 }))
  // systemd cannot start a path with an apostrophe directly.
  const moved = join(top, 'potluck')
  await rename(executable, moved)
  const options = { ...user, env: { HOME: home, PATH: user.env.PATH.split(delimiter)[0] } }

  const { file } = JSON.parse(await run(moved, ['--json', 'service', 'install'], options))
  const [, line] = /^ExecStart=(.*)$/m.exec(await readFile(file, 'utf8'))
  const words = [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word)
  assert.deepEqual(words, [moved, '--home', join(home, '.potluck'), 'start', '--no-create'])

  await rm(join(home, '.cache'), { recursive: true })
  await using scope = new AsyncDisposableStack()
  const { api } = await startPeer(scope, words[0], words[2], options)
  assert.equal((await fetch(api)).status, 200)
})
