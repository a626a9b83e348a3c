// Locates the versions of a key in the bucket tree (tree.ts). A version's ID begins with its sequence number, whose
// digits form its path. Finding any version therefore reads a few small directories, however many versions exist.
import { sha256Text } from '../../core/block.ts'
import { compareTexts } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, NamedRow } from '../map/types.ts'

const numberDigits = 10
const idDigits = 32
const radix = 32

export const isId = (text: string): boolean => /^[0-9a-f]{32}$/.test(text)
export const nameOfKey = (key: string): string => sha256Text(key, 'hex').slice(0, idDigits)
export const numberOf = (id: string): number => Number.parseInt(id.slice(0, numberDigits), 16)

/** Builds a version ID. A number is reused once its version has expired, so a hash of `unique` follows the number. */
export function idFor(number: number, unique: string): string {
  return (number.toString(16).padStart(numberDigits, '0') + sha256Text(unique, 'hex')).slice(0, idDigits)
}

/**
 * Compares IDs without their numbers: the number of a version that is not stored yet changes when earlier ones expire.
 */
export const isSameId = (a: string, b: string): boolean => a.slice(numberDigits) === b.slice(numberDigits)

/**
 * The path of a version, relative to the directory of its key. Each base-32 digit of the number but the last is one
 * directory. They are preceded by `z` and their count, so that paths sort in the order of the version numbers.
 */
export function pathOfId(id: string): string[] {
  const digits = [...numberOf(id).toString(radix)].slice(0, -1)
  return digits.length === 0 ? [id] : [`z${digits.length}`, ...digits, id]
}

interface Walk {
  /** If given, only the versions whose paths sort before this path are listed. */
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
  const rows = await nodes.rows(directory.names)
  for (const [name, row] of rows.toSorted(([a], [b]) => compareTexts(b, a))) {
    if (bound !== undefined && name > bound) continue

    const isAtBound = name === bound
    if (row.below) {
      yield* versionRows(nodes, row.below, { before: isAtBound ? deeper : [], withDeleted })
      continue
    }

    const isWanted = withDeleted || row.live.length > 0
    if (!isAtBound && isId(name) && isWanted) yield [name, row]
  }
}
