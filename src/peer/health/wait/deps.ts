// The parts of the peer that `wait` uses. Most are given as functions, so that each call gets the current one: the
// online parts are replaced when the peer joins or leaves a cluster.
import type { FindingInfo } from '../../../api/findings.ts'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { LocalRepair } from '../../ground/pins/local-repair.ts'
import type { PinningDeps } from '../../ground/pins/pinning-deps.ts'
import type { Config } from '../../home/config.ts'
import type { Mounts } from '../../mounts/mounts.ts'
import type { Online } from '../../node/online.ts'

export interface WaitDeps extends Pick<ActivityDeps, 'activities'> {
  clock: Clock
  needOnline: () => Online
  needFolders: () => AllFolders
  operations: Operations
  mounts: () => Mounts
  pinning: () => PinningDeps
  /** The pins of `pin add --background` that are unfinished or have failed. */
  backgroundPins: () => Promise<PinInfo[]>
  localRepair: Pick<LocalRepair, 'attempt'>
  config: () => Pick<Config, 'bootstrap'>
  findings: (options: Abortable) => Promise<FindingInfo[]>
}
