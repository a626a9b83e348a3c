// A folder's blocks are replicated in groups, which together are its *set*. This finds out for each folder whether all
// its groups survive the assumed loss (its *exposure*), without reading the folder.
import { groupPrefix, isOfPin, type Pin, setOfKey } from '../../../content/pins/pin.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Components } from '../../node/assemble.ts'
import { exposureOfRecord, type RiskTally, untracked } from './decide.ts'
import {
  type Check,
  exposureOfState,
  recordsBelow,
  statesOf,
  survivorsOf,
  wantedPin,
  withFreshProofs,
} from './evidence.ts'
import { type Exposure, levels, worstOf } from './exposure.ts'

/** The records and pins of either plain or private content. */
type Circle = Pick<Components, 'records' | 'pins'>

/** The combined exposure of one folder's groups. */
export interface GroupSet extends Exposure {
  exposedBytes: number
  /** For each group that has blocks, the surviving machines with a proven copy. */
  survivors: PeerId[][]
}

/** The exposure of each folder's groups, by folder ID. Adds the groups whose record would be lost to `lostRecords`. */
export async function folderSets(
  circle: Circle,
  check: Check,
  { lostRecords, replaced = [] }: { lostRecords?: RiskTally; replaced?: readonly string[] } = {},
): Promise<Map<string, GroupSet>> {
  const folderGroups = new Map<string, Pin>()
  for await (const found of recordsBelow(circle.records, groupPrefix, check)) {
    if (replaced.includes(setOfKey(found.key))) continue
    const pin = wantedPin(found)
    if (!pin) continue

    lostRecords?.add(untracked(exposureOfRecord(found.copies, check)), pin.label?.name)

    const belongsToLargePin = isOfPin(found.key)
    if (!belongsToLargePin) folderGroups.set(found.key, pin)
  }

  const reports = await statesOf(circle.pins.pool.groups, folderGroups, check)
  const states = await withFreshProofs(circle.pins, reports, check)

  const sets = new Map<string, GroupSet>()
  for (const [id, groups] of Map.groupBy(states, ({ key }) => setOfKey(key))) sets.set(id, judgeSet(groups, check))

  return sets
}

function judgeSet(groups: Awaited<ReturnType<typeof statesOf>>, check: Check): GroupSet {
  const judged = groups.map((state) => ({ ...exposureOfState(state, check), bytes: state.pin?.sizeBytes ?? 0 }))
  const exposed = judged.filter(({ level }) => level !== levels.proven)
  const exposedBytes = exposed.reduce((sum, { bytes }) => sum + bytes, 0)

  const groupsWithBlocks = groups.filter(({ pin }) => pin?.group.blocks !== 0)
  const survivors = groupsWithBlocks.map((state) => survivorsOf(state, check))
  return { ...worstOf(judged), exposedBytes, survivors }
}
