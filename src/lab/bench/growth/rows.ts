// The options, results and test files that the scenarios ("rows") of `bench growth` have in common.
import { randomBytes } from 'node:crypto'
import { mkdir, open, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

/** The options for running one row (a scenario of the benchmark) at one scale. */
export interface RowOptions {
  /** An empty working directory, which the caller removes afterwards. */
  directory: string
  /** The multiple of the base size: 1, 10 or 100. */
  scale: number
  files: number
  fileBytes: number
  /** How many times an edit is repeated and measured. */
  edits: number
  /** The number of conflicts to create before edits are measured again. 0 skips that measurement. */
  conflicts: number
  /** The edited folder is private. */
  isPrivate?: boolean | undefined
  signal: AbortSignal
  say: (sentence: string) => void
}

export interface Measurement {
  what: string
  unit: 'kB' | 'MB' | 'ms' | 's' | 'files/s' | ''
  value: number
  /** The value for each machine, starting with the machine that edits. */
  machines?: number[]
}

export const editBytes = 4_096
/** The timeout for setting up a scenario: enough for a million files on a slow disk. */
export const setUpMs = 3 * 3_600_000
const filesPerDirectory = 100

/** The path of a file in the tree: directories of 100 entries, two levels deep. */
export function pathOf(index: number): string {
  const directory = Math.floor(index / filesPerDirectory)
  return `d${Math.floor(directory / filesPerDirectory)}/d${directory % filesPerDirectory}/f${index % filesPerDirectory}`
}

/** Writes files of random bytes, so that no block occurs twice. */
export async function writeTree(root: string, options: Pick<RowOptions, 'files' | 'fileBytes' | 'signal'>) {
  const { files, fileBytes, signal } = options
  for (let first = 0; first < files; first += filesPerDirectory) {
    signal.throwIfAborted()
    await mkdir(dirname(join(root, pathOf(first))), { recursive: true })
    for (let index = first; index < Math.min(files, first + filesPerDirectory); index++)
      await writeFile(join(root, pathOf(index)), randomBytes(fileBytes))
  }
}

/** Overwrites the first 4 KiB of a file in place. */
export async function editFile(path: string): Promise<void> {
  await using file = await open(path, 'r+')
  await file.write(randomBytes(editBytes), 0, editBytes, 0)
}
