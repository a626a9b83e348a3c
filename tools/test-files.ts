// Divides the test files into suites, and a suite into batches that share a process.
import { globSync, readFileSync } from 'node:fs'
import { basename, posix, sep } from 'node:path'

const suites = ['quick', 'slow', 'extended', 'all']

/**
 * Returns sorted paths relative to `root`. A file is extended if it is named `*.extended.test.ts`. It is slow if it is named
 * `*.slow.test.ts` or is listed in `slowFiles`.
 */
export function testFiles(root: string, suite: string, slowFiles: string[]): string[] {
  if (!suites.includes(suite)) throw new Error(`unknown suite '${suite}': use one of ${suites.join(', ')}`)
  const files = globSync('test/**/*.test.ts', { cwd: root, exclude: (path) => basename(path) === 'node_modules' })
    .map((path) => path.replaceAll(sep, '/'))
    .sort()
  const missing = slowFiles.filter((path) => !files.includes(path))
  if (missing.length > 0) throw new Error(`tools/slow-tests.json lists files that do not exist: ${missing.join(', ')}`)
  const suiteOf = (path: string): string =>
    /\.(slow|extended)\.test\.ts$/.exec(path)?.[1] ?? (slowFiles.includes(path) ? 'slow' : 'quick')
  const selected = files.filter((path) => suite === 'all' || suite === suiteOf(path))
  if (selected.length === 0) throw new Error(`no test files found for the suite '${suite}'`)
  return selected
}

/** What brings a real deadline into a test: processes, sockets, timers, and peers on the system's clock. */
const realTime =
  /node:(child_process|net|http|timers|worker_threads)|\b(systemClock|createPeer|openPeer|setTimeout|AbortSignal\.timeout|timeout:)/

/** False for a test that only computes, as in virtual time, and so cannot fail because it gets little of a processor. */
export function usesRealTime(root: string, file: string): boolean {
  const files = new Set([file])
  for (const path of files) {
    const source = readFileSync(`${root}/${path}`, 'utf8')
    if (realTime.test(source)) return true

    for (const [, specifier = ''] of source.matchAll(/^(?!import type).*from '(\.[^']+)'$/gm)) {
      const imported = posix.join(posix.dirname(path), specifier)
      if (imported.startsWith('test/')) files.add(imported)
    }
  }
  return false
}

interface Batching {
  secondsOf(file: string): number
  needsProcess(file: string): boolean
  concurrency: number
}

/**
 * Cuts `files` into runs of neighbors, which load the same modules. Every process has to load and optimize the product again, so
 * the first batches are long. Each is limited to a share of the work that remains, and the longest come first, so that no core is
 * idle while the last one ends.
 */
export function batchesOf(files: string[], { secondsOf, needsProcess, concurrency }: Batching): string[][] {
  const batches: { files: string[]; seconds: number; limit: number }[] = []
  const total = files.reduce((sum, file) => sum + secondsOf(file), 0)
  const leastLimit = Math.min(total / concurrency / 4, 90)
  let remaining = total
  let open: (typeof batches)[number] | undefined
  for (const file of files) {
    const seconds = secondsOf(file)
    const limit = Math.max(remaining / concurrency / 2, leastLimit)
    if (needsProcess(file) || seconds > limit) batches.push({ files: [file], seconds, limit })
    else if (open && open.seconds + seconds <= open.limit) {
      open.files.push(file)
      open.seconds += seconds
    } else {
      open = { files: [file], seconds, limit }
      batches.push(open)
    }
    remaining -= seconds
  }
  return batches.sort((a, b) => b.seconds - a.seconds).map((batch) => batch.files)
}
