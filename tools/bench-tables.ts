// What the benchmarks in this directory share: each measures the tables that the command line names, and prints them
// as Markdown.
import { readFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { machine } from '../src/lab/bench/report.ts'

/** The figures of one column, by the titles of their rows. */
export type Column = Record<string, number | undefined>

/** Measures in an empty directory, and returns the columns by their titles. */
type Measure = (directory: string) => Promise<Map<string, Column>>

/** Prints the chosen tables, or all if none is chosen. */
export async function printTables(tables: Record<string, Measure>, chosen: string[]): Promise<void> {
  const names = Object.keys(tables)
  const unknown = chosen.find((name) => !names.includes(name))
  if (unknown !== undefined) throw new Error(`there is no table '${unknown}': choose from ${names.join(', ')}`)

  console.log(machine())
  for (const [name, measure] of Object.entries(tables)) {
    if (chosen.length > 0 && !chosen.includes(name)) continue

    await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-bench-'))
    printTable(await measure(directory.path))
  }
}

function printTable(columns: Map<string, Column>): void {
  const rows = new Set(columns.values().flatMap((column) => Object.keys(column)))
  const cell = (value: number | undefined): string => value?.toLocaleString('en', { maximumSignificantDigits: 3 }) ?? ''

  console.log(`\n| | ${[...columns.keys()].join(' | ')} |\n|---|${'---|'.repeat(columns.size)}`)
  for (const row of rows) console.log(`| ${row} | ${[...columns.values()].map((one) => cell(one[row])).join(' | ')} |`)
}

/** Reads an option's value, such as `3,9`, and returns its numbers in ascending order. */
export function sizesOf(option: string, value: string, least = 0): number[] {
  const sizes = value.split(',').map(Number)
  const areValid = sizes.every((size) => Number.isSafeInteger(size) && size >= least)
  if (!areValid) throw new Error(`--${option} takes whole numbers of at least ${least}`)

  return sizes.sort((a, b) => a - b)
}

/** All traffic on loopback so far, including that of other programs. Linux only. */
export function loopbackBytes(): number {
  return Number(/lo:\s*(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8'))?.[1])
}
