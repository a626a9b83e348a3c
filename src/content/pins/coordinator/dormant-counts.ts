// Counts a coordinator's dormant pins (see dormant-pins.ts) without reading them all. It uses the *tally*, which has
// the number of stored pins for each partition and *kind*. Pins of one kind have the same state, copies and holders.
//
// Pins of one kind are counted together if their holders' attestations agree too, and one of them serves as their
// example.
import type { LocalPinRecords } from '../ports.ts'
import { kindOf, kindsIn, type PinKind } from '../summary.ts'
import type { PartitionAttestations } from './attestations.ts'
import type { TrackedPin } from './tracked-pin.ts'

interface CountingDeps {
  stored: LocalPinRecords
  attestations: PartitionAttestations
  inMemory: ReadonlyMap<string, TrackedPin>
  /** The partitions that this machine coordinates. Only these are counted. */
  coordinated: ReadonlySet<number>
  /** Reads the dormant pins of a partition. */
  readAll: (partition: number) => TrackedPin[]
}

/** A number of similar pins, and a partition that has at least one of them. */
interface SimilarPins {
  partition: number
  count: number
}

export function wantedKinds({ tally }: LocalPinRecords): PinKind[] {
  return kindsIn(tally).filter(({ state }) => state === 'wanted')
}

/** Maps the key of each example to the number of wanted dormant pins that it stands for. */
export function countByExample(deps: CountingDeps): Map<string, number> {
  const { stored, inMemory, coordinated, readAll } = deps

  // The tally also counts the pins in memory, so those must be subtracted.
  const isInTally = ({ key, pin, partition }: TrackedPin): boolean =>
    !pin.group && coordinated.has(partition) && !stored.isStandInFor(key)
  const loaded = Map.groupBy(inMemory.values().filter(isInTally), ({ partition }) => partition)

  const counts = new Map<string, number>()
  for (const kind of wantedKinds(stored)) {
    for (const { partition, count } of countKind(deps, kind, loaded)) {
      const example = readAll(partition).find(({ pin }) => kindOf(pin) === kind.name)
      if (example) counts.set(example.key, count)
    }
  }
  return counts
}

/** Counts the dormant pins of one kind. Partitions are added up if the holders' attestations of them agree. */
function countKind(
  { stored, attestations, coordinated }: CountingDeps,
  { name, proven }: PinKind,
  loadedByPartition: ReadonlyMap<number, TrackedPin[]>,
): Iterable<SimilarPins> {
  const byAttestationStates = new Map<string, SimilarPins>()

  for (const partition of stored.tally.partitionsOf(name)) {
    if (!coordinated.has(partition)) continue

    const loadedCount = loadedByPartition.get(partition)?.filter(({ pin }) => kindOf(pin) === name).length ?? 0
    const count = stored.tally.countOf(name, partition) - loadedCount
    if (count <= 0) continue

    const attestationStates = attestations.standingIn(partition, proven)
    const countSoFar = byAttestationStates.get(attestationStates)?.count ?? 0
    byAttestationStates.set(attestationStates, { partition, count: countSoFar + count })
  }
  return byAttestationStates.values()
}
