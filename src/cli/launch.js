#!/usr/bin/env node
// Starts the program on a supported Node.js. This file is plain JavaScript so that an old Node.js can run it: it then
// uses the newer runtime that was installed with potluck, or says what is missing. An installed package and an
// unchanged checkout run the bundle from tools/bundle.js, which starts in half the time. A changed checkout runs from
// source.

// An `import` would read every export of a module, and so load its lazy parts. An old Node.js has no other way.
const builtin = (name) => process.getBuiltinModule?.(name) ?? import(name)
const { existsSync, readFileSync } = await builtin('node:fs')
const { fileURLToPath } = await builtin('node:url')

const root = new URL('../../', import.meta.url)
const bundle = 'dist/bundle/main.js'
const major = Number(process.versions.node.split('.')[0])
const isWindows = process.platform === 'win32'
const startsPeer = hasStartCommand(process.argv)

// Node.js reads two settings only at startup, so the launcher may have to start it a second time to apply them.
//
// The first is this V8 flag (see src/peer/node/heap.ts). BusyBox's `env` cannot pass it in a shebang line.
const heapFlag = '--max-semi-space-size=4'
const hasHeapFlag = /--max[-_]semi[-_]space[-_]size/.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)

// The second is the size of the thread pool. A peer needs a larger pool because a hanging disk blocks some of the
// threads (see src/base/disk-calls.ts). Services and the single executable pass the heap flag, but may not set this.
const peerDefaults = { UV_THREADPOOL_SIZE: '16' }
const restartEnv = startsPeer ? { ...peerDefaults, ...process.env } : process.env
// True if a peer starts without a pool size, so that only a restart would apply the default.
const lacksThreads = restartEnv.UV_THREADPOOL_SIZE !== process.env.UV_THREADPOOL_SIZE

// The arguments of the second start.
const nodeArgs = hasHeapFlag ? process.execArgv : [heapFlag, ...process.execArgv]
const restartArgs = [...nodeArgs, fileURLToPath(import.meta.url), ...process.argv.slice(2)]

// `process.channel` is the IPC channel to a parent process, such as a launcher that has called `runChild`.
const hasParentChannel = Boolean(process.channel)

if (major < 26) {
  await runOnOwnRuntime()
} else if (isWindows && lacksThreads && !hasParentChannel) {
  // Windows has no `execve`, so the program runs as a child process there.
  await runChild(process.execPath)
} else {
  await runInThisProcess()
}

async function runInThisProcess() {
  if (needsRestart()) process.execve(process.execPath, [process.execPath, ...restartArgs], restartEnv)
  if (process.env.POTLUCK_LAUNCHED && hasParentChannel) endWithParent()

  const { createRequire, enableCompileCache } = await builtin('node:module')
  const cacheDirectory = compileCacheDirectory()
  if (cacheDirectory) enableCompileCache(cacheDirectory)

  // Keep lmdb from loading a second native library. It only speeds up long strings in MessagePack, and we store only
  // numbers in that format.
  process.env.MSGPACKR_NATIVE_ACCELERATION_DISABLED ??= 'true'
  diagnoseLmdbFailure(createRequire)

  // Only the bundle has `keepCompiled`, which saves the code compiled so far for the next start.
  const cannotLoad = (error) => fail((diagnosis) => diagnosis.loadFailure(error))
  const { main, keepCompiled } = await load(cacheDirectory).catch(cannotLoad)
  await main(keepCompiled, cannotLoad)
}

/**
 * Whether to replace this process with one that has the heap flag and the larger thread pool. Only long-running
 * commands are worth a second start.
 */
function needsRestart() {
  const isConfigured = hasHeapFlag && !lacksThreads
  if (isConfigured || isWindows || !process.execve) return false

  // `execve` keeps only the standard streams open, so an IPC channel or `<(command)` would be lost.
  if (hasParentChannel || process.argv.some((arg) => /\/fd\/\d+/.test(arg))) return false

  return startsPeer || process.argv.includes('bench')
}

/** True for `potluck start`. */
function hasStartCommand(args) {
  return args.some((arg, at) => {
    if (arg !== 'start') return false
    if (args[at - 1] !== 'service') return true

    // `service start` is another command. But in `--home service start`, `service` is the name of a directory.
    return args[at - 2] === '--home'
  })
}

/**
 * If the channel closes, the parent launcher was killed by a signal that it cannot forward, such as SIGKILL. That
 * signal was meant for the program, so end this process too.
 */
function endWithParent() {
  delete process.env.POTLUCK_LAUNCHED
  process.channel.unref()
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
}

/**
 * Prints a diagnosis if lmdb's native library cannot be loaded. It is first loaded when a command opens a home
 * directory, and a failure there would otherwise be reported as a bug.
 */
function diagnoseLmdbFailure(createRequire) {
  const { dlopen } = process
  process.dlopen = (...args) => {
    try {
      return dlopen(...args)
    } catch (error) {
      if (!/@lmdb[\\/]/.test(args[1])) throw error
      exitWith(createRequire(import.meta.url)('./diagnosis.js').loadFailure(error))
    }
  }
}

/** Runs the program on the Node.js that was installed with potluck, or says that a newer one is needed. */
async function runOnOwnRuntime() {
  const executable = isWindows ? 'node.exe' : 'node'
  const ownRuntime = ['node_modules/node/bin', 'runtime']
    .map((directory) => fileURLToPath(new URL(`${directory}/${executable}`, root)))
    .find((path) => existsSync(path))

  if (ownRuntime) await runChild(ownRuntime)
  else await fail((diagnosis) => diagnosis.oldNode())
}

/** Runs the program as a child process with the Node.js executable `runtime`, and exits when the child does. */
async function runChild(runtime) {
  const { spawn } = await import('node:child_process')
  const child = spawn(runtime, restartArgs, {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    env: { ...restartEnv, POTLUCK_LAUNCHED: '1' },
  })

  // Forward signals, and let the child shut down by itself. Do not forward them on Windows: the console signals the
  // child too, and `kill` would terminate it at once.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK']) {
    process.on(signal, () => {
      if (!isWindows) child.kill(signal)
    })
  }

  const cannotStart = () => fail((diagnosis) => diagnosis.runtimeFailure(runtime))
  child.on('error', cannotStart)
  child.on('exit', (code, signal) => {
    // Exit code 127 means that the dynamic loader could not start Node.js. The program itself never uses it.
    if (code === 127) cannotStart()
    else process.exit(signal ? 1 : code)
  })
}

/** Prints a message and exits. `messageFrom` picks the message from diagnosis.js, which is loaded only on a failure. */
async function fail(messageFrom) {
  const diagnosis = await import('./diagnosis.js')
  exitWith(messageFrom(diagnosis))
}

function exitWith(sentence) {
  console.error(sentence)
  process.exit(1)
}

async function load(cacheDirectory) {
  const path = await entry()
  if (path !== bundle) return import(new URL(path, root).href)

  const { runJoined } = await import('./joined.js')
  const cache = cacheDirectory && `${cacheDirectory}/${cacheName()}`
  return runJoined(fileURLToPath(new URL(bundle, root)), cache)
}

/** `start` and `send` run code that other commands do not need, so they have their own caches. A wrong guess only costs time. */
function cacheName() {
  if (startsPeer) return 'peer'
  return process.argv.includes('send') ? 'send' : 'command'
}

/** The path of the module to run, relative to the package root. */
async function entry() {
  const has = (path) => existsSync(new URL(path, root))
  if (!has('src/cli/main.ts')) return has(bundle) ? bundle : 'dist/cli/main.js'
  if (!has(bundle)) return 'src/cli/main.ts'

  const { stateOfSources } = await import('./sources.js')
  // This file has the fingerprint of the bundle's sources. It is missing if a build is running or was interrupted.
  const stamp = 'dist/bundle/made-from'
  const isCurrent = has(stamp) && readFileSync(new URL(stamp, root), 'utf8') === stateOfSources(fileURLToPath(root))
  return isCurrent ? bundle : 'src/cli/main.ts'
}

/**
 * The directory for cached compiled code. The default of Node.js is avoided, because it is below /tmp and belongs to
 * the first user who creates it, who could plant code there for other users to run.
 */
function compileCacheDirectory() {
  const { NODE_COMPILE_CACHE, XDG_CACHE_HOME, LOCALAPPDATA, HOME } = process.env
  if (NODE_COMPILE_CACHE) return NODE_COMPILE_CACHE
  const caches = XDG_CACHE_HOME || LOCALAPPDATA || (HOME && `${HOME}/.cache`)
  return caches && `${caches}/potluck/compiled`
}
