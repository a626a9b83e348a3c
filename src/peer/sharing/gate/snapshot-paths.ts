// Remembers from which local paths a snapshot was made, so that `deny add PATH` finds it after the files have changed.
import type { CID } from 'multiformats/cid'
import { bytesOfName, nameOfBytes } from '../../../base/name-bytes.ts'
import type { Store } from '../../../content/store/open.ts'
import { keyOfBlock, sha256Text } from '../../../core/block.ts'
import { rowsBelow } from '../../../core/rows.ts'

type Tables = Pick<Store, 'table'>

const tableName = 'snapshot-paths'

const prefixOf = (root: CID): string => `${sha256Text(keyOfBlock(root), 'hex').slice(0, 32)}/`

export async function noteSnapshotPath(store: Tables, root: CID, path: string): Promise<void> {
  const row = prefixOf(root) + sha256Text(path, 'hex').slice(0, 16)
  // The link or pin that follows makes it durable.
  await store.table(tableName).write([{ put: row, value: bytesOfName(path) }], { isDeferred: true })
}

export function snapshotPathsOf(store: Tables, root: CID): string[] {
  return Array.from(store.table(tableName).range(rowsBelow(prefixOf(root))), ([, path]) =>
    nameOfBytes(Buffer.from(path)),
  )
}
