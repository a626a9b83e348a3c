// What the parts of `PinSets` use: its dependencies, and some of its methods. pin-sets.ts documents those.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Context } from '../context.ts'
import type { Coordinator } from '../coordinator/coordinator.ts'
import type { Pin } from '../pin.ts'
import type { GroupState } from '../verdict.ts'
import type { Groups } from './group-access.ts'
import type { LocalGroups } from './local-groups.ts'
import type { GroupSet } from './record.ts'
import type { SetBuilder, SetOptions } from './set-builder.ts'

export type PinSetsDeps = Context & { coordinator: Coordinator; groups: Groups; local: LocalGroups }

export type BuildOptions = Omit<SetOptions, 'setBytes'> & { sizeBytes: number }

export interface SetOperations {
  states(set: GroupSet, options: Abortable): Promise<GroupState[]>
  align(pin: Pin, set: GroupSet, options: Abortable): Promise<void>
  build(root: CID, options: BuildOptions): Promise<SetBuilder>
  isGrouped(content: { sizeBytes: number }): boolean
  sweepSoon(): void
}
