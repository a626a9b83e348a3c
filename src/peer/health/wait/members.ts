// The checks of `wait` that concern the cluster itself. Each returns the reasons to go on waiting, if any.
import type { WaitReason } from '../../../api/wait.ts'
import { missingAdmission } from '../../node/access/give-role.ts'
import { catchUp } from '../../node/catch-up.ts'
import type { Online } from '../../node/online.ts'
import { waitReasonsOf } from '../findings/views.ts'
import type { WaitDeps } from './deps.ts'
import { waitLimits } from './limits.ts'

/** Whether this machine has joined and caught up with the other members. `sinceMs` is when the wait began. */
export async function memberReasons(
  deps: Pick<WaitDeps, 'clock' | 'config'>,
  online: Online,
  { sinceMs, signal }: { sinceMs: number; signal: AbortSignal },
): Promise<WaitReason[]> {
  const { components, host } = online
  const { members } = components
  const unreached = await catchUp(online, deps.clock, signal)

  const trouble = missingAdmission(components) ?? members.trouble
  if (trouble) return waitReasonsOf([{ cause: 'excluded', trouble }])
  if (unreached.length > 0) return [{ kind: 'unreached', peers: unreached }]
  if (components.records.formation.isWaiting) return [{ kind: 'joining' }]

  if (deps.config().bootstrap.length === 0) return []
  const knowsOtherMembers = members.claims().length > 1
  if (knowsOtherMembers) return []

  // This machine may still be joining. But it may also be a cluster's first machine, whose `bootstrap` lists only a
  // hub. Assume that if it has a connection, and has still found no member after some time.
  const isConnected = host.network.connected().length > 0
  const isOnlyMember = isConnected && deps.clock.monotonicMs() - sinceMs >= waitLimits.aloneMs
  return isOnlyMember ? [] : [{ kind: 'joining' }]
}

/**
 * Whether this machine is still taking over records after a change of the members. Until it has, it cannot tell by
 * itself that a name or folder does not exist, so it would refuse to create one if the others were switched off.
 */
export async function recordReasons({ components: { records } }: Online): Promise<WaitReason[]> {
  if (!records.isCatchingUp()) return []

  return [{ kind: 'untracked', why: 'this machine is still taking over records after a change of the members' }]
}

/** Whether offline members delay the change of voters that follows a change of the `presence` setting. */
export async function votingReasons(online: Online, signal: AbortSignal): Promise<WaitReason[]> {
  const peers = await online.components.records.votes.followPresence({ signal })
  return peers ? [{ kind: 'voting', peers }] : []
}
