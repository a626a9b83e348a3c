// A newcomer's commands with real processes: `start --open`, the service operations of the running peer, and `risk`.
// The service manager and the browser are fakes that record how they were called.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { Shell } from '../twins/shell.ts'
import { until } from '../twins/until.ts'

const skip = process.platform !== 'linux' && 'uses stand-ins for systemd and xdg-open'

test('one command opens the page, and start at login leaves the peer running', { skip }, async () => {
  await using shell = await Shell.open()
  await shell.machine('laptop', { calls: '', 'notes/a.txt': 'only here' }, { ordinary: true })
  const home = shell.home('laptop')
  const standIn = (name: string, rest: string) =>
    writeFile(join(shell.folder, 'bin', name), `#!/bin/sh\necho "${name} $*" >>"$HOME/calls"\n${rest}\n`)
  await standIn('xdg-open', '')
  await standIn('systemctl', 'case "$*" in *is-active*) exit 3;; esac; echo running')
  const calls = async (pattern: RegExp) => (await readFile(join(home, 'calls'), 'utf8')).match(pattern) ?? []

  await shell.leaveRunning('laptop', 'env DISPLAY=:9 potluck start --open', /is ready/)
  const api = await readFile(join(home, '.potluck/api.json'), 'utf8')
  const again = await shell.type('laptop', 'DISPLAY=:9 potluck start --open')
  assert.equal(again.code, 0, again.stderr)
  await until('the page was opened twice', async () => (await calls(/^xdg-open http.*#open=/gm)).length === 2)

  const { address, token } = JSON.parse(api)
  const ask = async (path: string) => {
    const headers = { authorization: `Bearer ${token}`, accept: 'application/json', 'content-type': 'application/json' }
    return await (await fetch(`${address}/api/v1/${path}`, { method: 'POST', headers, body: '{}' })).json()
  }
  assert.deepEqual(await ask('setup'), { step: 'name' })
  const { file, starts } = await ask('service/install')
  assert.deepEqual([file, starts], [join(home, '.config/systemd/user/potluck.service'), 'boot'])
  assert.match(await readFile(file, 'utf8'), /^ExecStart=.*launch\.js" "--home" .* "start" "--no-create"$/m)
  assert.match((await shell.type('laptop', 'potluck service status')).stdout, /started by hand/)
  await ask('service/remove')
  assert.equal((await ask('service/status')).installed, false)
  assert.deepEqual(await calls(/restart|--now| start| stop/g), [])
  assert.deepEqual(await calls(/(en|dis)able potluck/g), ['enable potluck', 'disable potluck'])

  await standIn('systemctl', 'case "$*" in *enable*) echo no bus >&2; exit 1;; esac; echo running')
  assert.match((await ask('service/install')).error.message, /was not installed.*no bus/)
  assert.ok(!existsSync(file))
  await standIn('systemctl', 'echo offline')
  assert.deepEqual(await ask('service/status'), { available: false, installed: false, enabled: false, running: false })

  const { stdout } = await shell.type('laptop', 'potluck folder share notes && potluck risk')
  assert.match(stdout, /^data would be lost if this machine died\n\nloss: in notes, 1 file .*\n {4}a\.txt\n.*invite/m)
  assert.deepEqual(await ask('setup'), { step: 'done' })
  assert.equal(await readFile(join(home, '.potluck/api.json'), 'utf8'), api)
})
