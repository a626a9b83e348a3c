// Remembers that a home directory was given the secret of a cluster, and how many members it must meet there. The
// `bootstrap` setting cannot show that: a cluster's first machine may list a hub, and have no other member.

import type { Store } from '../../content/store/open.ts'
import type { Config } from '../home/config.ts'
import { clusterTables } from '../home/tables.ts'
import { hasLeft } from './departure.ts'

/** In the table of members, which a join or leave replaces. */
const row = 'expected'

/** The invited machine and one other. */
export const expectedByInvite = 2

export function expectedRow(members: number): [key: string, value: Uint8Array] {
  return [row, Buffer.from(String(members))]
}

/** How many members this one must meet before it takes quorum operations, itself included. 0: no condition. */
export function expectedMembers(store: Pick<Store, 'table' | 'pins'>, config: Config): number {
  // A machine that has left ignores the setting, which its environment variables may still have from its old cluster.
  if (hasLeft(store)) return 0
  if (config['cluster.expect'] > 0) return config['cluster.expect']

  const stored = store.table(clusterTables.members).get(row)

  return stored ? Number(Buffer.from(stored).toString()) : 0
}
