// Divides the test files into the quick suite (`npm test`) and the slow suite (`npm run test:slow`).
import { globSync } from 'node:fs'
import { basename, sep } from 'node:path'

/** Returns sorted paths relative to `root`. A file is slow if it is named `*.slow.test.ts` or is listed in `slowFiles`. */
export function testFiles(root: string, suite: string, slowFiles: string[]): string[] {
  if (!['quick', 'slow', 'all'].includes(suite)) throw new Error(`unknown suite '${suite}': use quick, slow or all`)
  const files = globSync('test/**/*.test.ts', { cwd: root, exclude: (path) => basename(path) === 'node_modules' })
    .map((path) => path.replaceAll(sep, '/'))
    .sort()
  const missing = slowFiles.filter((path) => !files.includes(path))
  if (missing.length > 0) throw new Error(`tools/slow-tests.json lists files that do not exist: ${missing.join(', ')}`)
  const suiteOf = (path: string) => (path.endsWith('.slow.test.ts') || slowFiles.includes(path) ? 'slow' : 'quick')
  const selected = files.filter((path) => suite === 'all' || suite === suiteOf(path))
  if (selected.length === 0) throw new Error(`no test files found for the suite '${suite}'`)
  return selected
}
