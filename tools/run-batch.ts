// Runs test files one after the other in this process. Loading and optimizing the product's modules costs more than the tests of
// most files, so it should happen once. Each file ends before the next is loaded, and has top-level hooks of its own.
import { appendFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { lineOf, startMeter } from './test-costs.ts'

// An import would fix the module's exports before they are replaced below.
const runner = process.getBuiltinModule('node:test')
const { describe, getTestContext, mock, test } = runner

type Hook = (...args: unknown[]) => unknown
type AddHook = (hook: Hook, options?: unknown) => void

/** The `after` hooks of the file that is running. Each file has its own array, which therefore identifies it. */
let cleanups: Hook[] = []

/** `files` are relative to the working directory. A line with the cost of each is appended to `costLog`. */
export async function runBatch(files: string[], costLog: string): Promise<void> {
  scopeHooksToFiles()
  // The product's timers do not keep a process alive, and the runner does that only for the first file's tests.
  using _ = setInterval(() => {}, 2 ** 30)
  for (const file of files) {
    const [meter, env] = [startMeter(), { ...process.env }]
    cleanups = []
    await attempt(`${file} loads`, () => import(pathToFileURL(file).href))
    // The runner starts this empty suite when all earlier tests have ended.
    await describe(file, () => {})
    for (const cleanup of cleanups) await attempt(`${file} cleans up`, cleanup)
    mock.reset()
    restoreEnvironment(env)
    appendFileSync(costLog, lineOf(file, meter()))
  }
}

/** The runner would apply a hook outside a suite to the whole process. */
function scopeHooksToFiles(): void {
  const hooks = runner as Record<'before' | 'after' | 'beforeEach' | 'afterEach', AddHook>
  const { before, beforeEach, afterEach } = hooks
  const inThisFile = (hook: Hook): Hook => {
    const file = cleanups
    return (...args) => (cleanups === file ? hook(...args) : undefined)
  }
  const scope = (name: keyof typeof hooks, addToFile: AddHook): void => {
    const addToSuite = hooks[name]
    hooks[name] = (hook, options) => (getTestContext() ? addToSuite : addToFile)(hook, options)
  }
  scope('before', (hook, options) => {
    // Its failure must fail the tests of this file, and no others.
    let result: Promise<unknown>
    beforeEach(inThisFile(() => result))
    before((context) => {
      result = Promise.try(hook, context)
      return result.catch(() => {})
    }, options)
  })
  scope('after', (hook) => cleanups.push(hook))
  scope('beforeEach', (hook, options) => beforeEach(inThisFile(hook), options))
  scope('afterEach', (hook, options) => afterEach(inThisFile(hook), options))
}

/** Reports an error as a failed test. The exit code covers a run whose name pattern leaves that test out. */
async function attempt(name: string, work: () => unknown): Promise<void> {
  try {
    await work()
  } catch (error) {
    process.exitCode = 1
    console.error(error)
    await test(name, () => Promise.reject(error))
  }
}

function restoreEnvironment(env: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(process.env)) if (!(name in env)) delete process.env[name]
  for (const [name, value] of Object.entries(env)) if (process.env[name] !== value) process.env[name] = value
}
