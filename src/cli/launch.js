#!/usr/bin/env node
// Starts the program on a Node.js that can run it. This file is plain JavaScript that an old Node.js understands: it
// looks for the newer one that the project brings along, or says what is missing. An installed package and a fresh checkout run
// what tools/bundle.js has made, which starts in half the time; a checkout that has changed runs from its source.
import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = new URL('../../', import.meta.url)
const bundle = 'dist/bundle/main.js'
const major = Number(process.versions.node.split('.')[0])
const isWindows = process.platform === 'win32'
const startsPeer = process.argv.some(
  (arg, at, all) => arg === 'start' && (all[at - 1] !== 'service' || all[at - 2] === '--home'),
)

// V8 reads this flag only at startup (see src/peer/node/heap.ts), and BusyBox's `env` cannot pass it in the first line.
const heapFlag = '--max-semi-space-size=4'
const hasHeapFlag = /--max[-_]semi[-_]space[-_]size/.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)
const nodeArgs = [...(hasHeapFlag ? [] : [heapFlag]), ...process.execArgv]
const restartArgs = [...nodeArgs, fileURLToPath(import.meta.url), ...process.argv.slice(2)]
// Node.js reads this only at startup too. A disk that hangs keeps some of the threads (see src/base/disk-calls.ts).
const restartEnv = startsPeer ? { UV_THREADPOOL_SIZE: '16', ...process.env } : process.env

if (major >= 24) {
  if (needsRestart()) process.execve(process.execPath, [process.execPath, ...restartArgs], restartEnv)
  if (process.env.POTLUCK_LAUNCHED && process.channel) {
    delete process.env.POTLUCK_LAUNCHED
    process.channel.unref()
    // The launcher was killed outright; whoever did that meant the program.
    process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
  }
  const { createRequire, enableCompileCache } = await import('node:module')
  const compiled = compiledAt()
  if (compiled) enableCompileCache(compiled)
  // lmdb brings a second library of machine code, for long texts in a format in which we keep numbers alone.
  process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED ??= 'true'
  // A command loads lmdb only when it opens a home, and would report a failure then as a bug.
  const { dlopen } = process
  process.dlopen = (...args) => {
    try {
      return dlopen(...args)
    } catch (error) {
      if (!/@lmdb[\\/]/.test(args[1])) throw error
      exitWith(createRequire(import.meta.url)('./diagnosis.js').loadFailure(error))
    }
  }
  const { main, keepCompiled } = await load(compiled).catch((error) => fail(({ loadFailure }) => loadFailure(error)))
  await main(keepCompiled)
} else {
  const brought = ['node_modules/node/bin', 'runtime']
    .map((directory) => fileURLToPath(new URL(`${directory}/${isWindows ? 'node.exe' : 'node'}`, root)))
    .find((path) => existsSync(path))
  if (brought) {
    const { spawn } = await import('node:child_process')
    const child = spawn(brought, restartArgs, {
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      env: { ...restartEnv, POTLUCK_LAUNCHED: '1' },
    })
    // The child ends in its own time: a signal for this process is passed on. On Windows the console signals the child
    // too, and `kill` would terminate it at once.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'])
      process.on(signal, () => isWindows || child.kill(signal))
    const cannotStart = () => fail(({ runtimeFailure }) => runtimeFailure(brought))
    child.on('error', cannotStart)
    // 127 is the exit code of the dynamic loader; the program never uses it.
    child.on('exit', (code, signal) => (code === 127 ? cannotStart() : process.exit(signal ? 1 : code)))
  } else await fail(({ oldNode }) => oldNode())
}

/** Prints the sentence that `explain` takes from diagnosis.js, which a successful start does not load, and exits. */
async function fail(explain) {
  exitWith(explain(await import('./diagnosis.js')))
}

function exitWith(sentence) {
  console.error(sentence)
  process.exit(1)
}

async function load(compiled) {
  const path = await entry()
  if (path !== bundle) return import(new URL(path, root).href)
  const { runJoined } = await import('./joined.js')
  // A peer runs much that no other command needs, which would be read in vain.
  const cache = compiled && `${compiled}/${startsPeer ? 'peer' : 'command'}`
  return runJoined(fileURLToPath(new URL(bundle, root)), cache)
}

/** Whether to replace this process with one that has the heap flag and the threads. Only long-running commands are worth a second start. */
function needsRestart() {
  // Services and the single executable pass the flag themselves.
  const lacksThreads = restartEnv.UV_THREADPOOL_SIZE !== process.env.UV_THREADPOOL_SIZE
  if ((hasHeapFlag && !lacksThreads) || isWindows || !process.execve) return false
  // Only the standard streams stay open, so an IPC channel or `<(command)` would be lost.
  if (process.channel || process.argv.some((arg) => /\/fd\/\d+/.test(arg))) return false
  return startsPeer || process.argv.includes('bench')
}

/** The module to run, from the root. */
async function entry() {
  const has = (path) => existsSync(new URL(path, root))
  if (!has('src/cli/main.ts')) return has(bundle) ? bundle : 'dist/cli/main.js'
  if (!has(bundle)) return 'src/cli/main.ts'
  const { stateOfSources } = await import('./sources.js')
  // A build that is running, or was interrupted, has not written this file yet.
  const stamp = 'dist/bundle/made-from'
  const isCurrent = has(stamp) && readFileSync(new URL(stamp, root), 'utf8') === stateOfSources(fileURLToPath(root))
  return isCurrent ? bundle : 'src/cli/main.ts'
}

/**
 * Where Node.js keeps what it has compiled. By default that is a folder below /tmp which the first user of a machine owns, who
 * could put code there for others to run.
 */
function compiledAt() {
  const { NODE_COMPILE_CACHE, XDG_CACHE_HOME, LOCALAPPDATA, HOME } = process.env
  if (NODE_COMPILE_CACHE) return NODE_COMPILE_CACHE
  const caches = XDG_CACHE_HOME || LOCALAPPDATA || (HOME && `${HOME}/.cache`)
  return caches && `${caches}/potluck/compiled`
}
