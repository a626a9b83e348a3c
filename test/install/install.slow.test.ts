// The README's install line gives an ordinary user a program that works after the clone is gone, and the uninstall line keeps the
// home. It uses the system's npm and Node.js, which may be too old for potluck. The extended tests cover the other ways and versions.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { readdir, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { globalPath } from '../../tools/npm.js'
import { noFuse } from '../peer/fuse/fuse.ts'
import {
  checkVersion,
  commandIn,
  documented,
  isWindows,
  newClone,
  type,
  userPrefix,
  userWith,
  withSystemd,
} from './account.ts'
import { mainJob, run } from './main-job.ts'

const user = await userWith()
const clone = await newClone('clone')
const command = commandIn(userPrefix)
const modules = dirname(globalPath(userPrefix))

test("the README's install line works without root, and says what to add to the PATH", async () => {
  const before = await readdir(clone)
  const output = type(await documented('README.md', 'install'), user, clone)
  assert.deepEqual(await readdir(clone), before, 'nothing is written to the clone')
  assert.deepEqual(await readdir(modules), ['potluck'])
  assert.match(output, /PATH/)
  if (!isWindows) assert.equal(type(`${/export PATH=.*/.exec(output)[0]}; command -v potluck`, user).trim(), command)
})

test('the installed command does the main job without the clone', async (t) => {
  await rename(clone, `${clone} away`)
  t.after(() => rename(`${clone} away`, clone))
  await checkVersion(command, user)
  assert.match(await run(command, ['--help'], user), /Exit codes/)
  assert.ok(!existsSync(user.env.POTLUCK_HOME), 'help creates no home')
  // As the user of the test, who may be the only one allowed to mount.
  await mainJob(command, { ...user.env, XDG_CACHE_HOME: `${userPrefix}-cache` }, { hasFuse: !noFuse })
})

test('the uninstall line removes the command and its service, and keeps the home', async () => {
  const isLinux = process.platform === 'linux'
  const owner = isLinux ? await withSystemd(user) : user
  await run(command, ['config', 'rendezvous', 'off'], owner)
  const units = []
  for (const flags of isLinux ? [[], ['--home', `${user.env.POTLUCK_HOME}-friend`]] : [])
    units.push(JSON.parse(await run(command, [...flags, '--json', 'service', 'install', '--no-start'], owner)).file)
  const inHome = () => readdir(user.env.POTLUCK_HOME, { recursive: true })
  const before = await inHome()

  type(await documented('docs/reference/install.md', 'uninstall'), owner, clone)
  assert.ok(!(await readdir(dirname(command))).some((name) => name.startsWith('potluck')))
  assert.ok(!existsSync(globalPath(userPrefix)))
  for (const unit of units) assert.ok(!existsSync(unit), 'the service is removed')
  assert.deepEqual(await inHome(), before)
})
