// A Linux and a Windows machine with the same interface, inside the system that test/wine/run sets up.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { openSync, readFileSync } from 'node:fs'
import { until } from '../twins/until.ts'

export const driveC = `${process.env.WINEPREFIX}/drive_c`
export const windowsNode = 'Z:\\node_modules\\windows-node\\bin\\node.exe'
const { NODE_TEST_CONTEXT: _, ...env } = process.env
let started = 0

function begin(system, command) {
  const output = `/tmp/output-${started++}`
  const files = ['stdout', 'stderr'].map((name) => openSync(`${output}.${name}`, 'a'))
  const child =
    system === 'windows'
      ? spawn('wine', [windowsNode, 'test/wine/parent.cjs', `Z:${output}`, ...command], { env, stdio: 'ignore' })
      : spawn(command[0], command.slice(1), { env, stdio: ['ignore', ...files] })
  const read = (name) => readFileSync(`${output}.${name}`, 'utf8')
  const ended = once(child, 'exit').then(([code]) => ({ code, stdout: read('stdout'), stderr: read('stderr') }))
  return { child, read, ended }
}

export const onWindows = (...command) => begin('windows', command)

export async function outputOf({ ended }) {
  const { code, stdout, stderr } = await ended
  assert.equal(code, 0, stderr + stdout)
  return stdout
}

export function machine(system, name, home) {
  const node = system === 'windows' ? windowsNode : process.execPath
  const run = (...args) => begin(system, [node, 'src/cli/launch.js', '--home', home, '--json', ...args])
  const lines = async (...args) =>
    (await outputOf(run('--timeout', '2m', ...args)))
      .trim()
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line))
  return {
    run,
    lines,
    json: async (...args) => (await lines(...args))[0],
    async start(listen = '/ip4/127.0.0.1/tcp/0', ...flags) {
      const ports = ['--listen', listen, '--api', '127.0.0.1:0', '--gateway', '127.0.0.1:0']
      const peer = run('start', '--name', name, ...ports, ...flags, '--no-mdns', '--no-upnp')
      await until(`${name} is ready`, () => peer.read('stdout').includes('\n') || peer.child.exitCode !== null, {
        everyMs: 100,
      })
      assert.equal(peer.child.exitCode, null, peer.read('stderr') + peer.read('stdout'))
      return { ...peer, ...JSON.parse(peer.read('stdout')) }
    },
  }
}
