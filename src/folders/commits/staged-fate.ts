// Decides whether a staged manifest (see staging.ts) must stay, or why it can be released. The folder's *register*
// lists the manifests of the commits whose blocks are not in replicated groups yet.

import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import type { PassedTime } from '../../content/pins/retention.ts'
import type { Reason } from '../../core/roots.ts'
import { commitTimes } from './limits.ts'
import type { Register } from './register.ts'

interface Deps {
  clock: Clock
  passed: Pick<PassedTime, 'expiredBeforeMs'>
}

export interface Staged {
  id: string
  manifest: CID
  /** The wall time at which the manifest was staged. */
  atMs: number
  /** The monotonic time at which this process first saw the manifest. */
  sinceMs: number
  contentBytes: number
  /** True once the register has listed the manifest. */
  isCommitted?: boolean
}

/** Why a manifest is released, or that it is not. */
type Fate = Reason['kind'] | 'stays'

interface Facts {
  register: Register
  isListed: boolean
  /** The register had listed the manifest before it was read this time. */
  wasListed: boolean
  isFolderRemoved: boolean
  /** How long the content of the largest staged commit may take to transfer. */
  slowestTransferMs: number
}

export function fateOf(deps: Deps, staged: Staged, facts: Facts): Fate {
  if (facts.isListed) return fateOfListed(deps, staged, facts)

  // It was listed and is not any more, so the groups have its blocks.
  if (facts.wasListed) return 'grouped'

  // Its commit has failed, or is still transferring content.
  return hasExpired(deps, staged, commitTimes.uncommittedMs + facts.slowestTransferMs) ? 'expired' : 'stays'
}

/** A listed manifest stays until its folder is removed. That of a private folder also expires when abandoned. */
function fateOfListed(deps: Deps, staged: Staged, { register, isFolderRemoved }: Facts): Fate {
  if (isFolderRemoved) return 'ended'

  // Only the register of a plain folder has a name.
  if (register.name !== undefined) return 'stays'
  return hasExpired(deps, staged, commitTimes.abandonedMs) ? 'expired' : 'stays'
}

/**
 * True once the period has certainly passed: by the monotonic clock or, across restarts, by `passed`. The wall clock
 * is not enough, because a jump must not release a running commit.
 */
function hasExpired({ clock, passed }: Deps, { atMs, sinceMs }: Staged, periodMs: number): boolean {
  return clock.monotonicMs() - sinceMs >= periodMs || atMs < passed.expiredBeforeMs(periodMs)
}
