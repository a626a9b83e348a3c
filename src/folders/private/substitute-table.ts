// Stores the paths at which a recovery has put an earlier version of a file, because the content of the newest one was
// missing. A *dot* identifies one write to a folder.
import { chunksOf } from '../../base/parallel.ts'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { count, list, message, row as rowShape, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'

const dotShape = rowShape('dot', { writer: text('writer', limits.folderWriterCharactersMax), count: count('count') })
const substituteShape = rowShape('substitute', {
  path: text('path', Number.POSITIVE_INFINITY),
  /** The writes with which the recovery put earlier versions at this path. */
  own: list('dots', dotShape, Number.POSITIVE_INFINITY),
  /** The writes of the newest versions, whose content was missing. */
  replaced: list('dots', dotShape, Number.POSITIVE_INFINITY),
})
export type Substitute = TypeOf<typeof substituteShape>
const substituteFormat = message(substituteShape, { refuse: invalid })

const tableKeyOf = (path: string): string =>
  `substitute/${Buffer.from(sha256(Buffer.from(path))).toString('base64url')}`
/** The range of all those keys: '0' is the character after '/'. */
const allTableKeys = { from: 'substitute/', to: 'substitute0' }

export function readSubstitutes(table: Table): Substitute[] {
  return Array.from(table.range(allTableKeys), ([, value]) => substituteFormat.decode(value))
}

/**
 * Stores the list of substitutes before the state is stored. After a crash in between, the recorded writes are not in
 * the folder, and those files count as changed by the user.
 */
export async function storeSubstitutes(
  table: Table,
  before: readonly Substitute[],
  now: ReadonlyMap<string, Substitute>,
): Promise<void> {
  const ended = before.filter(({ path }) => !now.has(path))
  const writes: TableOperation[] = [
    ...ended.map(({ path }) => ({ delete: tableKeyOf(path) })),
    ...now
      .values()
      .map((substitute) => ({ put: tableKeyOf(substitute.path), value: substituteFormat.encode(substitute) })),
  ]
  for (const batch of chunksOf(writes, limits.tableBatchMax)) await table.write(batch)
}
