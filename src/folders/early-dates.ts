// A date before 1970 is stored in an extension, so it needs form 2 of the map, which release 0.1 cannot read.
import type { Abortable } from '../base/abort.ts'
import { hasEarlyDate } from './map/dates.ts'
import type { Put } from './map/put.ts'
import type { State } from './map/types.ts'

interface Upgradable {
  readonly state: State
  mayUpgrade(): boolean
  requireUpgraded(feature: string, options: Abortable): Promise<void>
  adapt(options: Abortable, addedItems: number): Promise<void>
}

/** Upgrades the state if every member can read it then. False if it cannot store such dates. */
export async function admitEarlyDates(shared: Upgradable, { signal }: Abortable): Promise<boolean> {
  if (shared.state.form > 1) return true
  // This asks the members whose release is not known yet.
  if (!shared.mayUpgrade()) await shared.requireUpgraded('a date before 1970', { signal }).catch(() => {})
  await shared.adapt({ signal }, Number.POSITIVE_INFINITY)
  return shared.state.form > 1
}

/** Dates that the state cannot store become 1970. */
export async function withStorableDates(
  shared: Upgradable,
  puts: readonly Put[],
  options: Abortable,
): Promise<readonly Put[]> {
  if (!puts.some(({ item }) => hasEarlyDate(item)) || (await admitEarlyDates(shared, options))) return puts
  return puts.map((put) => (hasEarlyDate(put.item) ? { ...put, item: { ...put.item, mtimeMs: 0 } } : put))
}
