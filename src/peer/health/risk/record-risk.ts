// Checks the cluster's names and pins for the risk report. An *exposure* says whether an item survives the loss of the
// `targets`.
//
// Content can survive while its record is lost. The cluster then no longer maintains its copies. `untracked` rates that
// lesser risk, and `lostRecords` collects it.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import { isFolderState, keysOfSet, type Pin, pinKey, pinPrefix } from '../../../content/pins/pin.ts'
import type { PeerId } from '../../../core/peer.ts'
import { definitionOf, folderPrefix } from '../../../folders/registry/definitions.ts'
import type { Components } from '../../node/assemble.ts'
import { exposureOfRecord, RiskTally, riskFinding, untracked } from './decide.ts'
import { type Check, exposureOfState, recordsBelow, statesOf, wantedPin, withFreshProofs } from './evidence.ts'
import { type Exposure, levels, worstOf } from './exposure.ts'

export interface Section {
  checked: number
  findings: RiskFinding[]
}

/** Each record is on `copies` members, so a listing can have missed one only if at least that many did not answer. */
export function uncheckedRecords({ silent }: Check, copies: number): RiskFinding[] {
  if (silent.size === 0 || silent.size < copies) return []

  const obstacles = Array.from(silent, (peerId): Obstacle => ({ reason: 'offline', peerId }))
  return [riskFinding('unchecked', 'unknown', { obstacles })]
}

/**
 * The risk to names. Also adds the definitions and heads of plain folders to `lostRecords`, but not the heads of
 * folders that were `replaced` by private ones. The definition of a removed folder counts only if a surviving member
 * needs it to find the private successor.
 */
export async function nameAndFolderRecordRisk(
  components: Components,
  lostRecords: RiskTally,
  check: Check,
  replaced: readonly string[],
): Promise<Section> {
  const names = new RiskTally('names')
  let checked = 0
  for await (const { key, copies } of recordsBelow(components.records, 'name/', check)) {
    checked++
    names.add(exposureOfRecord(copies, check), key.slice('name/'.length))
  }

  // A survivor finds a folder that was made private only through the record of the plain one.
  const hasSurvivor = components.circles.readable.membership
    .members()
    .some(({ peer, state }) => state === 'joined' && !check.targets.has(peer))
  for await (const found of recordsBelow(components.records, folderPrefix, check)) {
    const { isEnded, converted = [] } = definitionOf(found) ?? {}
    const isNeeded = !isEnded || (hasSurvivor && converted.length > 0)
    if (isNeeded)
      lostRecords.add(untracked(exposureOfRecord(found.copies, check)), found.key.slice(folderPrefix.length))
  }

  for await (const { key, copies } of recordsBelow(components.records, 'folder-head/', check)) {
    const folderId = key.split('/')[1]!
    if (!replaced.includes(folderId)) lostRecords.add(untracked(exposureOfRecord(copies, check)), undefined)
  }

  return { checked, findings: names.findings }
}

/** The machines that added the content, and may have kept a copy. */
function keepersOf({ pinRequests }: Pin): PeerId[] {
  return pinRequests.filter(({ offload }) => !offload).map(({ by }) => by)
}

export async function pinRisk(components: Components, lostRecords: RiskTally, check: Check): Promise<Section> {
  // An add that begins during the listing may have its root here before it has a record.
  const ignoresNewPins = check.patience !== undefined
  const rootsBefore = new Set(ignoresNewPins ? Array.from(components.roots.list(), pinKey) : [])

  const recordKeys = new Set<string>()
  const wantedPins: { pin: Pin; keys: string[]; record: Exposure }[] = []
  for await (const found of recordsBelow(components.records, pinPrefix, check)) {
    recordKeys.add(found.key)
    const pin = wantedPin(found)
    // `folderRisk` checks the states of folders.
    if (!pin || isFolderState(pin)) continue

    const keys = pin.set ? keysOfSet(pin.set) : [found.key]
    wantedPins.push({ pin, keys, record: exposureOfRecord(found.copies, check) })
  }

  // `statesOf` takes pairs of a key and its group's record. Those records have not been read here.
  const keysToAsk = wantedPins.flatMap(({ keys }) => keys.map((key) => [key, undefined] as const))
  const reports = await statesOf(components.pins.pool.groups, keysToAsk, check)

  const keepersByKey = new Map<string, PeerId[]>()
  for (const { pin, keys } of wantedPins) {
    for (const key of keys) keepersByKey.set(key, [...(keepersByKey.get(key) ?? []), ...keepersOf(pin)])
  }

  const audited = await withFreshProofs(components.pins, reports, check, ({ key }) => ({
    keepers: keepersByKey.get(key)!,
  }))
  const states = new Map(audited.map((state) => [state.key, state]))

  const pins = new RiskTally('pins')
  for (const { pin, keys, record } of wantedPins) {
    const keepers = keepersOf(pin)
    const exposure = worstOf(keys.map((key) => exposureOfState(states.get(key)!, check, { keepers })))

    const label = pin.label?.name === undefined ? pin.cid : `${pin.label.name} (${pin.cid})`
    pins.add(exposure, label, pin.sizeBytes)
    if (exposure.level === levels.proven) lostRecords.add(untracked(record), label)
  }

  // A root that is pinned here without a record has no other copy.
  const ownRoots = check.targets.has(check.self) ? [...components.roots.list()] : []
  const unrecorded = ownRoots.filter((cid) => !recordKeys.has(pinKey(cid)))
  for (const cid of unrecorded) {
    const isNew = ignoresNewPins && !rootsBefore.has(pinKey(cid))
    if (!isNew) pins.add(exposureOfRecord([], check), cid.toString())
  }

  return { checked: wantedPins.length + unrecorded.length, findings: pins.findings }
}
