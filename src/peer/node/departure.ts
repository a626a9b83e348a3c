// Remembers that this machine has left a cluster. It then runs as a cluster of its own on the same ports, and a load
// balancer may still send it the former cluster's clients.
import type { Store } from '../../content/store/open.ts'
import type { Change } from '../home/change.ts'
import { knowsOthers } from './open-network.ts'

const table = 'departure'
const row = 'left'

/** The changes that set and clear the mark. Only the row's presence matters; its value is the byte 1 in base64. */
export const departed: Change['tables'] = { [table]: [[row, 'AQ==']] }
export const notDeparted: Change['tables'] = { [table]: [] }

/** True from a leave until this machine joins a cluster, or another machine joins it. */
export function hasLeft(store: Pick<Store, 'table' | 'pins'>): boolean {
  return store.table(table).get(row) !== undefined && !knowsOthers(store)
}
