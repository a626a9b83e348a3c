// Records which states of a folder are locked on this machine. Each has a table row `state/GROUP CID`, with the key of
// its group and the state's CID. A group's record calls that CID its *subject*.
import { CID } from 'multiformats/cid'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { parseCid } from '../../../core/cid.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore, Table, TableOperation } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import type { Copy } from '../custody/custody.ts'
import { wholeMs } from '../custody/formats.ts'
import type { LockedState } from '../retention.ts'
import { lockedStates } from './formats.ts'
import { readLiveEntries } from './kept-manifests.ts'

interface Deps {
  table: Table
  clock: Clock
  store: BlockStore
  log: Log
}

const statePrefix = 'state/'

/**
 * The write that records a group's folder state as locked, if that state is new and stored here. Earlier states stay,
 * because a holder cannot tell whether a later one is forged.
 */
export function stateWritesFor(deps: Deps, key: string, { group, label }: Copy['pin']): TableOperation[] {
  const { table, clock, store } = deps
  const subject = parseCid(group?.subject)

  const put = `${statePrefix}${key} ${subject}`
  if (!subject || !store.has(subject) || table.get(put)) return []

  return [{ put, value: lockedStates.encode({ name: label?.name, seenMs: wholeMs(clock.nowMs()) }) }]
}

/** The states whose row, after `state/`, begins with `start`. */
export function statesBelow(deps: Deps, start: string): LockedState[] {
  return Array.from(deps.table.range(rowsBelow(statePrefix + start)), ([row, value]) => {
    const spaceAt = row.lastIndexOf(' ')
    return {
      key: row.slice(statePrefix.length, spaceAt),
      subject: CID.parse(row.slice(spaceAt + 1)),
      ...lockedStates.decode(value),
    }
  })
}

/**
 * Deletes a group's locked states that none of these manifests lists. Deletes nothing if a manifest is unreadable.
 */
export async function forgetStates(deps: Deps, key: string, roots: ReadonlySet<string>): Promise<void> {
  let unlistedStates = statesBelow(deps, `${key} `).filter((state) => state.key === key)
  for (const root of roots) {
    if (unlistedStates.length === 0) return

    const live = await readLiveEntries(deps, root)
    if (!live) return

    const listed = new Set(live.map(({ cid }) => keyOfBlock(cid)))
    unlistedStates = unlistedStates.filter(({ subject }) => !listed.has(keyOfBlock(subject)))
  }

  for (const batch of chunksOf(unlistedStates, limits.tableBatchMax))
    await deps.table.write(batch.map(({ subject }) => ({ delete: `${statePrefix}${key} ${subject}` })))
}
