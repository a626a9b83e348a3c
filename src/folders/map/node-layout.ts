// The rules that give a directory's tree (nodes.ts) its shape: which child a name belongs in, and when rows fit into
// one node. Each level of the tree uses the next hexadecimal digit of a name's hash. Pure.
import { sha256Text } from '../../core/block.ts'
import { invalid } from '../errors.ts'
import { rowBytes } from './encoding.ts'
import { compareTexts, isEmpty } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Node, Row } from './types.ts'

export interface HashedName {
  name: string
  /** Hexadecimal digits of the hash: one for each level. */
  digits: string
}

export interface Change extends HashedName {
  row: Row | undefined
}

/** The encoded size of some rows, and their number. These decide when a node is split. */
export interface Weight {
  weight: number
  count: number
}

export interface WeighedRow extends Change, Weight {
  row: Row
}

/** The rows of a leaf after the changes. */
export function rowsAfter(leaf: Node | undefined, changes: readonly Change[]): WeighedRow[] {
  const unchanged = new Map(leaf?.rows)
  const changed: WeighedRow[] = []
  for (const { name, digits, row } of changes) {
    unchanged.delete(name)
    if (row && !isEmpty(row)) changed.push({ name, digits, row, weight: weightOf(name, row), count: 1 })
  }
  return changed.concat(Array.from(unchanged, weighed))
}

/**
 * Caches the size and name hash of rows, so that unchanged ones are not encoded and hashed again. The values omit the
 * row, since a reference to it would delay freeing its memory.
 */
const measures = new WeakMap<Row, Pick<WeighedRow, 'name' | 'digits' | 'weight'>>()

export function weighed([name, row]: [string, Row]): WeighedRow {
  let measure = measures.get(row)
  if (measure?.name !== name) {
    measure = { name, digits: digitsOf(name), weight: weightOf(name, row) }
    measures.set(row, measure)
  }
  return { name, digits: measure.digits, row, weight: measure.weight, count: 1 }
}

function weightOf(name: string, row: Row): number {
  return rowBytes.encode([name, row]).byteLength
}

/** True if the rows belong in one node. This depends only on the rows, so every machine builds the same tree. */
export function fitsOneNode(rows: readonly Weight[]): boolean {
  const { weight, count } = sumOf(rows)
  return weight <= mapLimits.nodeBytes || count <= 1
}

export function sumOf(rows: readonly Weight[]): Weight {
  let weight = 0
  let count = 0
  for (const row of rows) {
    weight += row.weight
    count += row.count
  }
  return { weight, count }
}

export function byDigit<T extends HashedName>(changes: readonly T[], level: number): Map<number, T[]> {
  return Map.groupBy(changes, ({ digits }) => digitAt(digits, level))
}

export function digitsOf(name: string): string {
  return sha256Text(name, 'hex')
}

function digitAt(digits: string, level: number): number {
  return Number.parseInt(digits[level]!, 16)
}

/**
 * Checks that a node's names are sorted and match its hash prefix. Otherwise a malicious tree could contain a name
 * twice, or link one node so often that reading it would never finish.
 */
export function requirePlace({ rows, parts }: Node, at: string): void {
  const isWellFormed = rows ? rows.length > 0 && !parts : parts?.some((part) => part !== undefined)
  const isMisplaced = ([name]: readonly [string, Row], index: number): boolean => {
    if (at !== '' && !digitsOf(name).startsWith(at)) return true
    const previous = index > 0 ? rows![index - 1] : undefined
    return previous !== undefined && compareTexts(previous[0], name) >= 0
  }

  if (!isWellFormed || rows?.some(isMisplaced))
    throw invalid('a block of the file list is malformed, or has names that are unsorted or belong in another block')
}
