// A shared directory on a file system that answers no call, as a network share whose server has gone.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { eventually } from './folder.ts'
import { install, Machine } from './machine.ts'
import { enterSandbox, env, lacks, rootShell, userShell } from './sandbox.ts'

const skip = (await enterSandbox()) ?? lacks('bindfs') ?? (!existsSync('/dev/fuse') && 'no FUSE')

test('a peer starts, runs its other folders and stops while the disk of one hangs', { skip }, async (t) => {
  await install()
  const [machine, top] = [new Machine(`${env.HOME}/home`), env.HOME]
  const filesOf = async (name) => (await machine.api.wait({ folder: name })).folders[0].files
  await userShell('mkdir docs real share; touch real/first', top)
  const server = spawn('bindfs', ['-f', '-o', 'attr_timeout=0,entry_timeout=0', `${top}/real`, `${top}/share`], { env })
  t.after(() => machine.stop('SIGKILL').finally(() => server.kill('SIGKILL')))
  await eventually(() => rootShell(`findmnt ${top}/share`))
  await machine.start()
  for (const name of ['docs', 'share']) await machine.api.folders.share(`${top}/${name}`)
  await machine.stop('SIGTERM')
  server.kill('SIGSTOP')
  await machine.start()
  await machine.stop('SIGTERM')
  await machine.start()
  await userShell('touch docs/new real/second', top)
  assert.equal(await filesOf('docs'), 1)
  assert.match((await machine.api.status()).safety.message, /share cannot be opened: .* does not answer/)
  server.kill('SIGCONT')
  await eventually(async () => assert.equal(await filesOf('share'), 2))
})
