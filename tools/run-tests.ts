// Runs a test suite with the test runner of Node.js, without relying on a shell to expand patterns.
//
//   node tools/run-tests.ts quick|slow|extended|all [--record] [--real|--virtual] [--node-flag=value...] [--except=PATH_PREFIX...]
//     [PATH_PREFIX...]
//
// With --record, a run that passes stores the time of its files in test/costs.tsv. --real and --virtual divide a suite by the kind
// of time in its files. They are meant to run side by side: the virtual half takes the processor time that the real one leaves.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, getPriority, setPriority, tmpdir } from 'node:os'
import { join, posix, relative, sep } from 'node:path'
import slowFiles from './slow-tests.json' with { type: 'json' }
import { formatCosts, readCosts } from './test-costs.ts'
import { batchesOf, testFiles, usesRealTime } from './test-files.ts'

const root = join(import.meta.dirname, '..')
const [suite = 'quick', ...args] = process.argv.slice(2)
const except = '--except='
const normalized = (path: string): string => posix.normalize(path.replaceAll('\\', '/'))
const half = args.find((arg) => arg === '--real' || arg === '--virtual')
const flags = args.filter((arg) => arg.startsWith('-') && !arg.startsWith(except) && arg !== '--record' && arg !== half)
const prefixes = args.filter((arg) => !arg.startsWith('-')).map(normalized)
const excluded = args.filter((arg) => arg.startsWith(except)).map((arg) => normalized(arg.slice(except.length)))

const inSuite = testFiles(root, suite, slowFiles)
const unmatched = [...prefixes, ...excluded].find((prefix) => !inSuite.some((path) => path.startsWith(prefix)))
if (unmatched) {
  console.error(`no test file of the suite '${suite}' starts with '${unmatched}'`)
  process.exit(1)
}
const files = inSuite
  .filter((path) => prefixes.length === 0 || prefixes.some((prefix) => path.startsWith(prefix)))
  .filter((path) => !excluded.some((prefix) => path.startsWith(prefix)))
  .filter((path) => !half || usesRealTime(root, path) === (half === '--real'))
// Without files, Node.js would look for some itself.
if (files.length === 0) {
  console.error('no test file is left to run')
  process.exit(1)
}

// Tests start the program hundreds of times. A current bundle and the compile cache each halve the cost of a start.
execFileSync(process.execPath, ['tools/bundle.js', '--if-stale'], { cwd: root, stdio: 'inherit' })
// For what several test files need, such as the installations of earlier releases.
const shared = mkdtempSync(join(tmpdir(), 'potluck-tests-'))
const env = {
  NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/compiled'),
  ...process.env,
  POTLUCK_DESKTOP: 'off',
  POTLUCK_TEST_SHARED: shared,
}

// A peer keeps an inherited priority other than 0. Otherwise it would yield to the busy tests beside it.
if (getPriority() === 0) setPriority(process.platform === 'win32' ? 10 : 1)
if (half === '--virtual') setPriority(Math.min(getPriority() + 9, 19))

// Many tests wait for sockets, the disk or timers, so one process per core would leave the cores idle.
const spareProcesses = half ? { '--real': 1, '--virtual': 0 }[half] : 2
const concurrency = Math.min(availableParallelism() + spareProcesses, 8)
const costsFile = join(root, 'test/costs.tsv')
const recorded = readCosts(costsFile)
const secondsOf = (file: string): number => recorded.get(file)?.wallSeconds ?? 10
// Such a file starts its process again in namespaces of its own, and would take a whole batch there.
const restartsItself = (file: string): boolean =>
  /enterSandbox|process\.argv\.slice\(1\)/.test(readFileSync(join(root, file), 'utf8'))
// The helpers of these files enter a sandbox, or make and remove a user's home once.
const needsProcess = (file: string): boolean =>
  /^test\/(folders\/real-disks\/|install\/(clone|install|package)\.)/.test(file) || restartsItself(file)
const batches = batchesOf(files, { secondsOf, needsProcess, concurrency })

// The runner sorts its files by name, and gives each a process.
const scratch = mkdtempSync(join(root, '.test-batches-'))
const costLog = join(shared, 'costs.tsv')
const entries = batches.map((batch, at) => {
  const entry = join(scratch, `${String(at).padStart(3, '0')}-${batch[0]?.replaceAll('/', '-')}.mjs`)
  const module = JSON.stringify(new URL('./run-batch.ts', import.meta.url))
  writeFileSync(entry, `import { runBatch } from ${module}\nawait runBatch(...${JSON.stringify([batch, costLog])})\n`)
  return relative(root, entry).replaceAll(sep, '/')
})

const defaults = [
  `--test-concurrency=${concurrency}`,
  // As the program sets it (src/peer/node/heap.ts). Otherwise tests with large buffers spend a third of their time collecting garbage.
  '--external-memory-accounted-in-global-limit',
  `--import=${new URL('./untracked-promises.js', import.meta.url)}`,
  `--import=${new URL('./seeded-properties.js', import.meta.url)}`,
  ...(half === '--virtual' ? [] : [`--test-timeout=${suite === 'quick' ? 300_000 : 900_000}`]),
  ...(flags.some((flag) => flag.startsWith('--test-reporter=')) ? [] : ['--test-reporter=spec']),
]
const runner = spawn(process.execPath, ['--test', ...defaults, ...flags, ...entries], {
  cwd: root,
  env,
  stdio: 'inherit',
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => runner.kill(signal))
const [code] = await once(runner, 'exit')
const measured = readCosts(costLog)
for (const directory of [scratch, shared]) rmSync(directory, { recursive: true, force: true })

// A test that ends its process would otherwise take the rest of its batch with it, unnoticed if the exit code is 0.
const unfinished = files.filter((file) => !measured.has(file))
if (unfinished.length > 0) console.error(`${unfinished.length} files did not run to their end: ${unfinished.join(' ')}`)
process.exitCode = code === 0 && unfinished.length > 0 ? 1 : (code ?? 1)

if (process.env.POTLUCK_TEST_COSTS) appendFileSync(process.env.POTLUCK_TEST_COSTS, formatCosts(measured))
if (args.includes('--record') && process.exitCode === 0) {
  const existing = testFiles(root, 'all', slowFiles)
  writeFileSync(costsFile, formatCosts(new Map([...recorded, ...measured].filter(([file]) => existing.includes(file)))))
}
