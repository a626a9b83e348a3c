// Where the versions of a key are in the bucket tree. A version's ID begins with its number, and the digits of that number are its
// path, so finding one, or the newest, reads a few small directories however many there are.
import { sha256Text } from '../../core/block.ts'
import { compareTexts } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, NamedRow } from '../map/types.ts'

const [numberDigits, idDigits, radix] = [10, 32, 32]

export const isId = (text: string): boolean => /^[0-9a-f]{32}$/.test(text)
export const nameOfKey = (key: string): string => sha256Text(key, 'hex').slice(0, idDigits)
export const numberOf = (id: string): number => Number.parseInt(id.slice(0, numberDigits), 16)

/** A number is used again once its row has expired. `unique` tells the two versions apart. */
export function idFor(number: number, unique: string): string {
  return (number.toString(16).padStart(numberDigits, '0') + sha256Text(unique, 'hex')).slice(0, idDigits)
}

/** The number of a version that is not stored yet changes when earlier ones expire. */
export const isSameId = (a: string, b: string): boolean => a.slice(numberDigits) === b.slice(numberDigits)

/** Below the directory of its key. Paths sort as the numbers do. */
export function pathOfId(id: string): string[] {
  const digits = [...numberOf(id).toString(radix)].slice(0, -1)
  return digits.length === 0 ? [id] : [`z${digits.length}`, ...digits, id]
}

interface Walk {
  /** Only rows before this path. */
  before?: readonly string[] | undefined
  withDeleted?: boolean
}

/** The rows of a key's versions by their IDs, newest first. */
export async function* versionRows(
  nodes: Nodes,
  directory: Directory | undefined,
  { before = [], withDeleted = false }: Walk = {},
): AsyncGenerator<NamedRow> {
  if (!directory || (directory.items === 0 && !withDeleted)) return
  const [bound, ...deeper] = before
  for (const [name, row] of (await nodes.rows(directory.names)).toSorted(([a], [b]) => compareTexts(b, a))) {
    if (bound !== undefined && name > bound) continue
    if (row.below) yield* versionRows(nodes, row.below, { before: name === bound ? deeper : [], withDeleted })
    else if (name !== bound && isId(name) && (withDeleted || row.live.length > 0)) yield [name, row]
  }
}
