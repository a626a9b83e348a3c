// Runs commands for a running peer in processes that have the program loaded already. Loading it takes nine tenths of the CPU time
// of such a command, and tests give thousands.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sleep, systemClock } from '../../src/base/clock.ts'
import { stateOfSources } from '../../src/cli/sources.js'

/** About how long a new process takes before its first request. Peers get as much time between two commands as from a script. */
const startMs = 250
/** These use stdin, timers that outlast the command, or the end of a process. */
const needingProcess = ['-', '--password', '--timeout', 'start', 'stop']
/** The only commands that reuse a process without a running peer. */
const settingUp = ['join', 'config']

/** By the root of a release; undefined if it has no current bundle. */
const idle = new Map()

export function canReuseProcess(root: string, args: string[], isPeerRunning: boolean): boolean {
  if (args.some((arg) => needingProcess.includes(arg))) return false
  if (!isPeerRunning) return idle.get(root) !== undefined && settingUp.includes(args[0])
  if (idle.has(root)) return idle.get(root) !== undefined
  // The first one gets a new process, which fills the compile cache for all others that do.
  idle.set(root, hasCurrentBundle(root) ? [] : undefined)
  return false
}

function hasCurrentBundle(root: string): boolean {
  const stamp = join(root, 'dist/bundle/made-from')
  return existsSync(stamp) && readFileSync(stamp, 'utf8') === stateOfSources(root)
}

/** `running` has the process while it runs the command, so that a test that ends can kill it. */
export async function runInReusedProcess(root: string, args: string[], running: Set<unknown>) {
  const child = idle.get(root).pop() ?? start(root)
  running.add(child)
  hold(child, 'ref')
  const done = new AbortController()
  const ended = once(child, 'exit', done).then(([code]) => ({ code, stdout: '', stderr: 'its process has ended' }))
  const ran = sleep(systemClock, startMs).then(async () => {
    child.send({ args, cwd: process.cwd(), env: { ...process.env } }, () => {})
    return (await once(child, 'message'))[0]
  })
  const result = await Promise.race([ran, ended])
  done.abort()
  running.delete(child)
  hold(child, 'unref')
  if (child.connected && !child.killed) idle.get(root).push(child)
  return result
}

function start(root: string) {
  const options = { execArgv: [], stdio: ['ignore', 'ignore', 'inherit', 'ipc'] }
  return fork(new URL('command-process.js', import.meta.url), [root], options)
}

function hold(child, how: 'ref' | 'unref'): void {
  child[how]()
  child.channel?.[how]()
}
