// Runs the potluck command and other programs in the network namespaces of the NAT lab.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'

const launch = join(import.meta.dirname, '../../../src/cli/launch.js')

/** What it starts is killed with `closing`. */
export function machineAt({ namespace, address }, closing, variables = {}) {
  const { path: directory } = closing.use(mkdtempDisposableSync(join(tmpdir(), 'potluck-place-')))
  const env = { ...process.env, POTLUCK_HOME: join(directory, 'home'), ...variables }
  const inside = (args) => ['netns', 'exec', namespace, ...args]
  const start = (args, more = {}, stderr = 'ignore') => {
    const child = spawn('ip', inside(args), { env: { ...env, ...more }, stdio: ['pipe', 'pipe', stderr] })
    const exited = once(child, 'exit')
    closing.defer(() => child.kill('SIGKILL') && exited)
    return child
  }
  const potluck = async (...args) => {
    const { stdout } = await promisify(execFile)('ip', inside([process.execPath, launch, '--json', ...args]), { env })
    return JSON.parse(stdout.split('\n')[0])
  }
  const startPeer = async (settings) => {
    for (const [key, value] of Object.entries(settings)) await potluck('config', key, value)
    const { stdout, stderr } = start([process.execPath, launch, '--json', 'start'], {}, 'pipe')
    const messages = text(stderr)
    for await (const line of createInterface(stdout)) return JSON.parse(line)
    throw new Error(`the peer did not start: ${await messages}`)
  }
  return { address, directory, start, potluck, startPeer }
}
