// Mutation testing of the pure decisions about deletion, quorums and rights. Changes one operator at a time, runs the
// tests that mutants/decisions.json names for the file, and lists the survivors: the changes that no test notices.
//
//   node tools/mutate.ts [PATH_PREFIX[:LINE,...]...]
//
// Fails if a test fails without a mutation. Survivors do not fail the run, because some cannot change any result.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import decisions from './mutants/decisions.json' with { type: 'json' }
import { applyMutant, type Mutant, mutantsOf } from './mutants/operators.ts'

const root = join(import.meta.dirname, '..')

/** A mutant may loop forever. Its test gets this many times as long as it took unmutated, plus the margin. */
const timeout = { factor: 4, marginMs: 3_000, unmutatedMs: 300_000 }

interface Target {
  path: string
  /** The cheapest and most direct test comes first, since the first failure ends a mutant's run. */
  tests: string[]
  /** Undefined for all lines. */
  lines: number[] | undefined
}

interface TestRun {
  test: string
  timeoutMs: number
}

type Outcome = 'killed' | 'timedOut' | 'survived'
type Tally = Record<Outcome, number>

function targetsOf(argument: string): Target[] {
  const [prefix = '', lineList] = argument.split(':')
  const lines = lineList?.split(',').map(Number)

  const entries = Object.entries(decisions).filter(([path]) => path.startsWith(prefix))
  if (entries.length === 0) throw new Error(`no file in tools/mutants/decisions.json starts with '${prefix}'`)
  return entries.map(([path, tests]) => ({ path, tests, lines }))
}

/** Runs a test file in a process in which `code` replaces the module at `path`. */
function runTest({ test, timeoutMs }: TestRun, path: string, code: string): { outcome: Outcome; output: string } {
  const flags = ['--max-old-space-size=512', '--test-reporter=dot', '--import=./tools/mutants/preload.ts']
  // Loading fast-check costs more than most of these tests, so seed it only for those that use it.
  const usesFastCheck = readFileSync(join(root, test), 'utf8').includes('fast-check')
  if (usesFastCheck) flags.push('--import=./tools/seeded-properties.js')

  const env = {
    NODE_COMPILE_CACHE: join(root, 'node_modules/.cache/compiled'),
    ...process.env,
    POTLUCK_MUTATED_URL: pathToFileURL(join(root, path)).href,
  }

  const { status, error, stdout, stderr } = spawnSync(process.execPath, [...flags, test], {
    cwd: root,
    env,
    input: code,
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  })

  const output = stdout + stderr
  if (error && 'code' in error && error.code === 'ETIMEDOUT') return { outcome: 'timedOut', output }
  if (error) throw error
  return { outcome: status === 0 ? 'survived' : 'killed', output }
}

/** Checks that a test passes without a mutation, and derives its timeout. */
function calibrate(test: string, path: string, code: string): TestRun {
  const startMs = performance.now()
  const { outcome, output } = runTest({ test, timeoutMs: timeout.unmutatedMs }, path, code)
  if (outcome !== 'survived') throw new Error(`${test} fails without a mutation of ${path}:\n${output}`)

  const tookMs = performance.now() - startMs
  return { test, timeoutMs: Math.ceil(tookMs * timeout.factor + timeout.marginMs) }
}

function testMutant(runs: TestRun[], path: string, mutatedCode: string): Outcome {
  for (const run of runs) {
    const { outcome } = runTest(run, path, mutatedCode)
    if (outcome !== 'survived') return outcome
  }
  return 'survived'
}

function positionOf(code: string, { start }: Mutant): { line: number; column: number } {
  const linesBefore = code.slice(0, start).split('\n')
  return { line: linesBefore.length, column: linesBefore.at(-1)!.length + 1 }
}

function mutateFile({ path, tests, lines }: Target): Tally {
  // Types are replaced by spaces, so positions stay the same. Doing it here saves each test process the work.
  const code = stripTypeScriptTypes(readFileSync(join(root, path), 'utf8'))
  const runs = tests.map((test) => calibrate(test, path, code))

  const tally: Tally = { killed: 0, timedOut: 0, survived: 0 }
  for (const mutant of mutantsOf(code)) {
    const { line, column } = positionOf(code, mutant)
    if (lines && !lines.includes(line)) continue

    const outcome = testMutant(runs, path, applyMutant(code, mutant))
    tally[outcome]++

    const change = `'${code.slice(mutant.start, mutant.end)}' to '${mutant.replacement}'`
    if (outcome === 'survived') console.log(`  survived: ${path}:${line}:${column} ${change}`)
  }
  return tally
}

function summaryOf({ killed, timedOut, survived }: Tally): string {
  return `${killed + timedOut + survived} mutants, ${killed + timedOut} killed (${timedOut} by timeout), ${survived} survived`
}

const selection = process.argv.length > 2 ? process.argv.slice(2) : ['src/']
const total: Tally = { killed: 0, timedOut: 0, survived: 0 }

for (const target of selection.flatMap(targetsOf)) {
  const tally = mutateFile(target)
  console.log(`${target.path}: ${summaryOf(tally)}`)

  total.killed += tally.killed
  total.timedOut += tally.timedOut
  total.survived += tally.survived
}
console.log(`total: ${summaryOf(total)}`)
