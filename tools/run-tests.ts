// Runs a test suite with the test runner of Node.js, without relying on a shell to expand patterns.
//
//   node tools/run-tests.ts quick|slow|all [--node-flag=value...] [--except=PATH_PREFIX...] [PATH_PREFIX...]
import { execFileSync, spawn } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { join, posix } from 'node:path'
import slowFiles from './slow-tests.json' with { type: 'json' }
import { testFiles } from './test-files.ts'

const root = join(import.meta.dirname, '..')
const [suite = 'quick', ...args] = process.argv.slice(2)
const except = '--except='
const normalized = (path: string): string => posix.normalize(path.replaceAll('\\', '/'))
const flags = args.filter((arg) => arg.startsWith('-') && !arg.startsWith(except))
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
// Without files, Node.js would look for some itself.
if (files.length === 0) {
  console.error('no test file is left to run')
  process.exit(1)
}

// Tests start the program hundreds of times. A current bundle and the compile cache each halve the cost of a start.
execFileSync(process.execPath, ['tools/bundle.js', '--if-stale'], { cwd: root, stdio: 'inherit' })
const env = { NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/compiled'), ...process.env, POTLUCK_DESKTOP: 'off' }

const defaults = [
  // Many tests wait for sockets or the disk, so one file per core would leave the cores idle. Slow ones also wait for timers.
  `--test-concurrency=${Math.min(availableParallelism() + (suite === 'slow' ? 2 : 1), 8)}`,
  `--import=${new URL('./untracked-promises.js', import.meta.url)}`,
  `--import=${new URL('./seeded-properties.js', import.meta.url)}`,
  `--test-timeout=${suite === 'quick' ? 300_000 : 900_000}`,
  ...(flags.some((flag) => flag.startsWith('--test-reporter=')) ? [] : ['--test-reporter=spec']),
]
const runner = spawn(process.execPath, ['--test', ...defaults, ...flags, ...files], {
  cwd: root,
  env,
  stdio: 'inherit',
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => runner.kill(signal))
runner.on('exit', (code) => process.exit(code ?? 1))
