// Divides the test files into suites, and a suite into batches that share a process.
import { globSync } from 'node:fs'
import { basename, sep } from 'node:path'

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

interface Batching {
  secondsOf(file: string): number
  needsProcess(file: string): boolean
  /** The most seconds of a batch with several files. */
  limit: number
}

/**
 * Cuts `files` into runs of neighbors, which load the same modules. The longest batches come first, so that no core is idle while
 * the last one ends.
 */
export function batchesOf(files: string[], { secondsOf, needsProcess, limit }: Batching): string[][] {
  const batches: { files: string[]; seconds: number }[] = []
  let open: (typeof batches)[number] | undefined
  for (const file of files) {
    const seconds = secondsOf(file)
    if (needsProcess(file) || seconds > limit / 2) batches.push({ files: [file], seconds })
    else if (open && open.seconds + seconds <= limit) {
      open.files.push(file)
      open.seconds += seconds
    } else {
      open = { files: [file], seconds }
      batches.push(open)
    }
  }
  return batches.sort((a, b) => b.seconds - a.seconds).map((batch) => batch.files)
}
