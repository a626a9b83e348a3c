#!/usr/bin/env node
// Starts the program on a Node.js that can run it. This file alone is plain JavaScript that an old Node.js understands: it
// looks for the newer one that the project brings along, or says what is missing. An installed package and a fresh checkout run
// what tools/bundle.js has made, which starts in half the time; a checkout that has changed runs from its source.
import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = new URL('../../', import.meta.url)
const bundle = 'dist/bundle/main.js'
const major = Number(process.versions.node.split('.')[0])
const isWindows = process.platform === 'win32'

// V8 reads this flag only at startup (see src/node/heap.ts), and BusyBox's `env` cannot pass it in the first line.
const heapFlag = '--max-semi-space-size=4'
const hasHeapFlag = /--max[-_]semi[-_]space[-_]size/.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)
const nodeArgs = [...(hasHeapFlag ? [] : [heapFlag]), ...process.execArgv]
const restartArgs = [...nodeArgs, fileURLToPath(import.meta.url), ...process.argv.slice(2)]

if (major >= 24) {
  if (needsRestart()) process.execve(process.execPath, [process.execPath, ...restartArgs], process.env)
  if (process.env.POTLUCK_LAUNCHED && process.channel) {
    delete process.env.POTLUCK_LAUNCHED
    process.channel.unref()
    // The launcher was killed outright; whoever did that meant the program.
    process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
  }
  const { enableCompileCache } = await import('node:module')
  const compiled = compiledAt()
  if (compiled) enableCompileCache(compiled)
  // lmdb brings a second library of machine code, for long texts in a format in which we keep numbers alone.
  process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED ??= 'true'
  const path = await entry()
  if (path === bundle) {
    const { runJoined } = await import('./joined.js')
    // A peer runs much that no other command needs, which would be read in vain.
    const cache = compiled && `${compiled}/${process.argv.includes('start') ? 'peer' : 'command'}`
    const { main, keepCompiled } = runJoined(fileURLToPath(new URL(bundle, root)), cache)
    await main(keepCompiled)
  } else {
    const { main } = await import(new URL(path, root).href)
    await main()
  }
} else {
  const brought = ['node_modules/node/bin', 'runtime']
    .map((directory) => fileURLToPath(new URL(`${directory}/${isWindows ? 'node.exe' : 'node'}`, root)))
    .find((path) => existsSync(path))
  if (brought) {
    const { spawn } = await import('node:child_process')
    const child = spawn(brought, restartArgs, {
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, POTLUCK_LAUNCHED: '1' },
    })
    // The child ends in its own time: a signal for this process is passed on. On Windows the console signals the child
    // too, and `kill` would terminate it at once.
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'])
      process.on(signal, () => isWindows || child.kill(signal))
    child.on('error', (error) => {
      console.error(`potluck needs Node.js 24 or newer, and cannot run its own copy: ${error.message}`)
      process.exit(1)
    })
    child.on('exit', (code, signal) => process.exit(signal ? 1 : code))
  } else {
    console.error(`potluck needs Node.js 24 or newer; this is ${process.versions.node}. See https://nodejs.org`)
    const installer = fileURLToPath(new URL('tools/install-runtime.js', root))
    console.error(`To download a copy for potluck alone, run: node "${installer}"`)
    process.exit(1)
  }
}

/** Whether to replace this process with one that has the heap flag. Only long-running commands are worth a second start. */
function needsRestart() {
  if (hasHeapFlag || isWindows || !process.execve) return false
  // Only the standard streams stay open, so an IPC channel or `<(command)` would be lost.
  if (process.channel || process.argv.some((arg) => /\/fd\/\d+/.test(arg))) return false
  return process.argv.some((arg) => ['start', 'bench'].includes(arg))
}

/** The module to run, from the root. */
async function entry() {
  const has = (path) => existsSync(new URL(path, root))
  if (!has('src/cli/main.ts')) return has(bundle) ? bundle : 'dist/cli/main.js'
  if (!has(bundle)) return 'src/cli/main.ts'
  const { stateOfSources } = await import('./sources.js')
  const madeFrom = readFileSync(new URL('dist/bundle/made-from', root), 'utf8')
  return madeFrom === stateOfSources(fileURLToPath(root)) ? bundle : 'src/cli/main.ts'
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
