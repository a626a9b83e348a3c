// Only one module asks which operating system this is.
import { type Finding, lineOf, type Source } from './source.ts'

/** The launcher runs on versions of Node.js that cannot import TypeScript. */
const allowed = ['src/base/platform.ts', 'src/cli/launch.js']
const reads = /\b(process|os)\.platform\b|\{[^{}]*\bplatform\b[^{}]*\} (= process\b|from 'node:(os|process)')/g

export function platformReads(sources: Source[]): Finding[] {
  return sources
    .filter(({ path }) => path.startsWith('src/') && !allowed.includes(path))
    .flatMap((source) =>
      Array.from(
        source.text.matchAll(reads),
        ({ index }) => `${source.path}:${lineOf(source, index)}: use 'platform' from src/base/platform.ts`,
      ),
    )
}
