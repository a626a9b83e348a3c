// Installing the command from a clone with other versions of npm and Node.js, over earlier installations, and with npm's own commands.
// The result is always the package with which install.slow.test.ts does the main job, so here it only has to start.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { appendFile, lstat, readdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { globalPath } from '../../tools/npm.js'
import { ordinaryUser } from '../twins/ordinary-user.ts'
import {
  attempt,
  checkVersion,
  commandIn,
  documented,
  home,
  isWindows,
  newClone,
  top,
  type,
  userPrefix,
  userWith,
} from './account.ts'

const installLine = await documented('README.md', 'install')
const clone = await newClone('clone')
const command = commandIn(userPrefix)
const installed = globalPath(userPrefix)

test('npm 12 only links the clone, and the command then names the remedy', { skip: isWindows }, async () => {
  const user = await userWith({ npm: 12, node: 26 })
  type('npm install --global --prefix ~/.local .', user, clone)
  const { status, output } = attempt('~/.local/bin/potluck --version', user)
  assert.equal(status, 1)
  assert.match(output, /^potluck is not completely installed.*\n$/)
  assert.ok(output.includes(`'${installLine}' in ${clone}`), output)
})

test("the README's line with npm 12 and Node.js 22 replaces that link", async () => {
  const user = await userWith({ npm: 12, node: 22 })
  type(installLine, user, clone)
  assert.ok((await lstat(installed)).isDirectory())
  assert.ok(existsSync(join(clone, 'package.json')))
  assert.ok(isWindows || existsSync(join(installed, 'runtime/LICENSE')))
  await checkVersion(command, user)
})

test('a new version that does not start leaves the earlier one in place', async () => {
  const user = await userWith({ npm: 10, node: 26 })
  const broken = await newClone('broken clone')
  await appendFile(join(broken, 'src/cli/main.ts'), "throw new Error('a mistake')\n")
  const { status, output } = attempt(installLine, user, broken)
  assert.notEqual(status, 0)
  assert.match(output, /potluck cannot be loaded \(a mistake\)/)
  assert.match(output, /an earlier installation is unchanged/)
  assert.deepEqual(await readdir(dirname(installed)), ['potluck'])
  await checkVersion(command, user)
})

test('npm 10 with Node.js 20 upgrades it with `npm install --global .`', async () => {
  const user = await userWith({ npm: 10, node: 20 })
  await writeFile(join(installed, 'earlier'), '')
  type(`npm install --global --prefix "${userPrefix}" .`, user, clone)
  assert.ok((await lstat(installed)).isDirectory())
  assert.ok(!existsSync(join(installed, 'earlier')))
  assert.deepEqual(await readdir(dirname(installed)), ['potluck'])
  await checkVersion(command, user)
})

test('root installs from a private clone for all users, and leaves no file in it', {
  skip: !ordinaryUser && 'needs root',
}, async () => {
  const user = await userWith({ npm: 11, node: 26 })
  const prefix = join(top, 'usr')
  type('chmod -R go-rwx .', user, clone)
  const rootUser = {
    cwd: home,
    env: { ...user.env, HOME: top, npm_config_cache: join(home, '.npm'), npm_config_prefix: prefix },
  }
  type('npm install --global .', rootUser, clone)
  assert.equal(type('find . -user root', user, clone), '')
  await checkVersion(commandIn(prefix), user)
})
