// A service survives an upgrade of Node.js, and the Windows script restarts the peer only when it should.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { serviceCommand } from '../../src/peer/autostart/stable-command.ts'
import { windowsLoginItem } from '../../src/peer/autostart/windows-login.ts'

const commandFor = (execPath, link, more = {}) =>
  serviceCommand({
    execPath,
    script: '/usr/local/bin/potluck',
    searchPath: '/run/user/1/fnm_multishells/7/bin:/usr/bin:/usr/local/bin',
    realPath: (path) => (path === link ? execPath : path),
    ...more,
  })

test('a versioned path is replaced by a lasting link to it', {
  skip: process.platform === 'win32' && 'POSIX paths',
}, () => {
  for (const [execPath, link] of [
    ['/opt/homebrew/Cellar/node@24/24.1.0_1/bin/node', '/opt/homebrew/opt/node@24/bin/node'],
    ['/snap/node/1042/bin/node', '/snap/node/current/bin/node'],
    ['/opt/node-v26.1.0/bin/node', '/usr/local/bin/node'],
  ])
    assert.deepEqual(commandFor(execPath, link), {
      command: [link, '--max-semi-space-size=4', '/usr/local/bin/potluck'],
      versionedPath: undefined,
    })
  const managed = '/home/anna/.fnm/v26.1.0/bin/node'
  assert.equal(commandFor(managed, '/run/user/1/fnm_multishells/7/bin/node').versionedPath, managed)
})

test('a single executable is the whole command', () => {
  assert.deepEqual(commandFor('/opt/potluck', '', { isSingleExecutable: true }).command, ['/opt/potluck'])
})

const options = {
  name: 'potluck',
  userHome: 'C:\\Users\\Zoë',
  home: 'D:\\',
  command: ['C:\\Zoë & co\\p.exe'],
  installId: 'a1b2',
}

/** The commands that the script runs, given their exit codes. */
function runScript(exitCodes, { isReplaced = false } = {}) {
  const { text } = windowsLoginItem(options)
  assert.match(text, /^[ -~\n]+$/)
  const commands = []
  class ActiveXObject {
    FileExists = () => true
    OpenTextFile = () => ({ ReadAll: () => (isReplaced && commands.length > 0 ? 'other' : text), Close() {} })
    Run = (command) => exitCodes[commands.push(command) - 1] ?? assert.fail('started too often')
  }
  runInNewContext(text, { ActiveXObject, WScript: { Sleep() {} } })
  return commands
}

test('the Windows script restarts after failures until a clean stop or a new installation', () => {
  assert.equal(runScript([1, 1, 0]).length, 3)
  const [command] = runScript([1], { isReplaced: true })
  assert.ok(
    command.endsWith(
      '/c "set UV_THREADPOOL_SIZE=16&& "C:\\Zoë & co\\p.exe" "--home" "D:\\\\" start --no-create --log text >>"D:\\service.log" 2>&1"',
    ),
  )
  assert.throws(() => windowsLoginItem({ ...options, home: 'C:\\%TEMP%' }), { code: 'SERVICE_FAILED' })
})
