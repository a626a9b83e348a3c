// Creates the workloads of one run. The run's `Shape` determines which ones are enabled.

import { BucketWorkload } from '../buckets/workload.ts'
import { ClaimsWorkload } from '../claims/workload.ts'
import { ConversionWorkload } from '../conversion/workload.ts'
import type { Faults } from '../faults.ts'
import { DisksWorkload } from '../folders/workload.ts'
import { HistoryWorkload } from '../history/workload.ts'
import { HouseholdWorkload } from '../household/workload.ts'
import { KitsWorkload } from '../kits/workload.ts'
import { LocksWorkload } from '../locks/workload.ts'
import { NamesWorkload } from '../names/workload.ts'
import { PinsWatch } from '../pins/watch.ts'
import { PoolWorkload } from '../pool/workload.ts'
import { fork } from '../random.ts'
import { ReadsWorkload } from '../reads/workload.ts'
import { RightsWorkload } from '../rights/workload.ts'
import type { PeerProgram } from './program.ts'
import type { Stage } from './stage.ts'

export interface World extends Stage {
  faults: Faults<PeerProgram>
  rights: RightsWorkload | undefined
  kits: KitsWorkload | undefined
  locks: LocksWorkload | undefined
  pool: PoolWorkload | undefined
  pins: PinsWatch | undefined
  disks: DisksWorkload | undefined
  bucket: BucketWorkload | undefined
  versions: HistoryWorkload | undefined
  household: HouseholdWorkload | undefined
  conversion: ConversionWorkload | undefined
  claims: ClaimsWorkload | undefined
  reads: ReadsWorkload | undefined
  names: NamesWorkload | undefined
}

export function worldOf(stage: Stage, faults: World['faults']): World {
  const { shape, users } = stage
  // Each workload gets a random generator of its own.
  const forkStage = (): Stage => ({ ...stage, random: fork(stage.random) })

  const rights = shape.rights && new RightsWorkload(forkStage(), shape.rights)
  const workloads = {
    rights,
    kits: shape.kits && rights && new KitsWorkload(forkStage(), rights),
    pool: shape.pool && new PoolWorkload(forkStage(), shape.pool),
    disks: shape.disks && new DisksWorkload(forkStage()),
    bucket: shape.bucket && new BucketWorkload(forkStage()),
    versions: shape.history && new HistoryWorkload(forkStage(), shape.history),
    household: shape.household && new HouseholdWorkload(forkStage(), shape.household),
    conversion: shape.conversion && new ConversionWorkload(forkStage(), shape.conversion),
    locks: shape.locks && new LocksWorkload(forkStage(), shape.locks),
    claims: shape.claims && new ClaimsWorkload(forkStage(), shape.claims),
    reads: shape.reads && new ReadsWorkload(forkStage()),
    names: shape.names && new NamesWorkload(forkStage()),
  }
  users.workloads.push(...Object.values(workloads).filter((workload) => workload !== undefined))

  const pins = shape.pins && workloads.pool && new PinsWatch(stage, workloads.pool)
  return { ...forkStage(), ...workloads, pins, faults }
}
