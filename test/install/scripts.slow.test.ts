// Tests the install and uninstall scripts with an unresponsive registry, an invalid prefix and a running peer. No test
// here builds the program.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { globalPath, root } from '../../tools/npm.js'
import { Program } from '../twins/program.ts'

const skip = process.platform === 'win32' && 'it needs process groups'

function script(program, args, variables) {
  const npm = process.env.npm_execpath ?? execFileSync('sh', ['-c', 'realpath "$(command -v npm)"']).toString().trim()
  const home = { HOME: program.directory, POTLUCK_HOME: program.path('home') }
  const env = { PATH: process.env.PATH, npm_execpath: npm, npm_config_cache: program.path('cache'), ...home }
  const options = { env: { ...env, ...variables }, detached: true }
  const child = spawn(process.execPath, [join(root, 'tools/install-command.js'), ...args], options)
  const ended = Promise.all([once(child, 'close'), text(child.stderr), text(child.stdout)])
  return { pid: child.pid, result: ended.then(([[code], stderr]) => ({ code, stderr })) }
}

test('one Ctrl-C ends an installation whose registry does not answer, and nothing is left', { skip }, async () => {
  await using program = await Program.open()
  await using registry = createServer((socket) => socket.on('error', () => {}).resume())
  await once(registry.listen(0, '127.0.0.1'), 'listening')
  const asked = once(registry, 'connection')
  const variables = {
    npm_config_registry: `http://127.0.0.1:${registry.address().port}`,
    npm_config_replace_registry_host: 'always',
  }
  const { pid, result } = script(program, ['install', program.path('prefix')], variables)
  await Promise.race([asked, result.then(({ stderr }) => assert.fail(stderr))])
  process.kill(-pid, 'SIGINT')
  const { code, stderr } = await result
  assert.equal(code, 1)
  assert.match(stderr, /not installed.*interrupted/)
  assert.deepEqual(readdirSync(dirname(globalPath(program.path('prefix')))), [])
})

test('a prefix that is a file is refused with the reason', { skip }, async () => {
  await using program = await Program.open()
  writeFileSync(program.path('file'), '')
  const { code, stderr } = await script(program, ['install', program.path('file')]).result
  assert.equal(code, 1)
  assert.match(stderr, /file is not a directory that you can write to/)
})

test('uninstalling stops the peers that were started by hand, also for a friend, and keeps their homes', {
  skip,
}, async () => {
  await using program = await Program.open()
  const installed = globalPath(program.path('prefix'))
  mkdirSync(join(installed, 'src/cli'), { recursive: true })
  writeFileSync(join(installed, 'package.json'), '{ "name": "potluck", "version": "0.0.0", "type": "module" }')
  const launcher = new URL('../../src/cli/launch.js', import.meta.url)
  writeFileSync(join(installed, 'src/cli/launch.js'), `import ${JSON.stringify(launcher)}`)
  const peer = await program.start('home')
  const exit = once(peer.process, 'exit')
  const friendExit = once((await program.start('home-friend2')).process, 'exit')
  const { code, stderr } = await script(program, ['uninstall', program.path('prefix')]).result
  assert.equal(code, 0, stderr)
  assert.match(stderr, /stopped the peer/)
  assert.match(stderr, /friend's copies stay in .*home-friend2/)
  assert.deepEqual(await exit, [0, null])
  assert.deepEqual(await friendExit, [0, null])
  assert.deepEqual([existsSync(installed), existsSync(join(peer.home, 'identity.key'))], [false, true])
})
