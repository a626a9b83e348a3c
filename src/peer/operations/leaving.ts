// The steps of `leave` that come before the handoff: sharing pending changes, and naming or handing over access keys.
import type { Left } from '../../api/cluster.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import type { Reporting } from '../../core/progress.ts'
import type { AccessKeys } from '../access-keys/access-keys.ts'
import { handOverKey } from '../node/key-handover.ts'
import type { OnlineLifecycle } from '../node/online-lifecycle.ts'
import { type BarrierDeps, publishPending } from './barrier.ts'

interface LeavingDeps extends BarrierDeps {
  lifecycle: OnlineLifecycle
  keys: AccessKeys
}

interface LeavingOptions extends Reporting {
  keepKeys?: boolean | undefined
  signal: AbortSignal
}

export async function leave(deps: LeavingDeps, { keepKeys, onProgress, signal }: LeavingOptions): Promise<Left> {
  const { lifecycle, keys } = deps
  const details: Partial<Left> = {}

  const prepare = async (signal: AbortSignal): Promise<void> => {
    const { components, folders, keyHandovers } = lifecycle.need()
    const unshared = await publishPending(deps, folders, { insists: true, onProgress, signal })
    if (unshared.length > 0) details.unshared = unshared

    const ending = await keys.endingWith(components.members.self, { signal })
    const kept = keepKeys ? requireConclusive(ending).filter(({ mayBeKept }) => mayBeKept) : []
    for (const key of kept) await handOverKey(components, keyHandovers, key, { signal })

    const ended = acceptPartial(ending).filter((key) => !kept.includes(key))
    if (kept.length > 0) details.keptKeys = kept.map(({ name }) => name)
    if (ended.length > 0) details.endingKeys = ended
  }

  const left = await lifecycle.leave({ onProgress, prepare, signal })
  return { ...left, ...details }
}
