// Lists the locked data on this machine: states and snapshots of folders that it keeps until a date, even
// after they were deleted from the live folder. This works even if the folder or the membership is gone.
// src/folders/locks/locked-folder.ts reads the states, and locked-restore.ts restores them.

import type { LockedData, LockedFolderInfo } from '../../../api/folder-snapshots.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Random } from '../../../base/random.ts'
import type { Pool } from '../../../content/pins/pool.ts'
import { timeOf } from '../../../core/units.ts'
import { LockedFolder } from '../../../folders/locks/locked-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { typedIdOf } from '../../../folders/registry/namesakes.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'
import type { Components } from '../../node/assemble.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'

export interface LockedDeps extends Pick<OnlineDeps, 'store'> {
  needOnline: () => Online
  needFolders: () => AllFolders
  random: Random
}

function poolOf({ pins, vault }: Components, id: string): Pool {
  const vaultPins = isPrivateId(id) ? vault()?.pins : undefined
  return (vaultPins ?? pins).pool
}

/** The folders that have locked data on this machine. It reads nothing from disk. */
export function lockedHere({ pins, vault, keys }: Components): LockedFolderInfo[] {
  const pools = [pins.pool]
  const vaultPins = vault()?.pins
  if (vaultPins) pools.push(vaultPins.pool)

  return pools.flatMap((pool) => pool.locks.sets().map((lockedSet) => lockedInfoOf(lockedSet, pool, keys)))
}

/** The locked blocks of one folder ID. */
type LockedSet = ReturnType<Pool['locks']['sets']>[number]

function lockedInfoOf(lockedSet: LockedSet, pool: Pool, keys: Components['keys']): LockedFolderInfo {
  const { set: id, name: nameWhenLocked, sizeBytes, remainingMs, hasHold, isCapped } = lockedSet
  const name = keys.nameOf(id) ?? nameWhenLocked

  return {
    id,
    ...(name !== undefined && { name }),
    size: sizeBytes,
    ...(remainingMs !== undefined && { until: timeOf(pool.locks.now.wallMs + remainingMs) }),
    ...(hasHold && { hold: true }),
    ...(isCapped && { capped: true }),
    ...(pool.doubtedLocks().get(id) === 'incomplete' && { incomplete: true }),
  }
}

/** Sums up the locked data of a folder, which has one set of blocks for each of its IDs. */
export function lockedOf(components: Components, ids: readonly string[]): { locked?: LockedData } {
  const sets = lockedHere(components).filter(({ id }) => ids.includes(id))
  if (sets.length === 0) return {}

  // The result has the latest `until`, and each flag (`hold`, `capped`, `incomplete`) that any set has.
  const latestLast = sets.toSorted((a, b) => ((a.until ?? '') < (b.until ?? '') ? -1 : 1))
  const merged: LockedFolderInfo = Object.assign({}, ...latestLast)
  const { id: _id, name: _name, ...locked } = merged
  const size = sets.reduce((sum, set) => sum + set.size, 0)

  return { locked: { ...locked, size } }
}

/** The folders that had this name when one of their states was locked, or have this ID. */
export function lockedFolders(
  components: Components,
  store: LockedDeps['store'],
  typed: string,
  options: Abortable,
): LockedFolder[] {
  const { sealed, exchange: fetcher, keys } = components
  const wanted = String(typed).normalize('NFC')

  const folders: LockedFolder[] = []
  for (const { id, name } of lockedHere(components)) {
    const { readable } = isPrivateId(id) ? sealed : store
    const folder = new LockedFolder({ pool: poolOf(components, id), readable, fetcher, keys }, id, options)
    const isNamed = [id, typedIdOf(id), name].includes(wanted)
    if (isNamed || folder.states.some((state) => state.name === wanted)) folders.push(folder)
  }

  return folders
}
