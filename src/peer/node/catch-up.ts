// Fetches the member list, the ledger and the machine names from the live members, instead of waiting for gossip.
// Commands use it when they must not act on outdated local knowledge.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { nodeTimes } from './limits.ts'
import type { Online } from './online.ts'

type Cluster = Pick<Online, 'components' | 'machines'>

/** Returns the members, other than dead or departed ones, that did not answer or were only just discovered. */
export async function catchUp(
  { components, machines }: Cluster,
  clock: Clock,
  signal?: AbortSignal,
): Promise<PeerId[]> {
  const { members, ledger } = components
  const present = (): PeerId[] =>
    members
      .members()
      .filter(({ peer, state, liveness }) => peer !== members.self && state !== 'left' && liveness !== 'dead')
      .map(({ peer }) => peer)
  const before = present()
  const unreached = new Set<PeerId>()
  const compare = async (peer: PeerId, signal: AbortSignal): Promise<void> => {
    // Ignore a failure: the first version of potluck (commit e252ece) has no ledger.
    await ledger.links?.syncWith(peer, { signal }).catch(() => signal.throwIfAborted())
    await members.compareWith(peer, { signal })
  }
  const ask = (peer: PeerId): Promise<unknown> =>
    withDeadline(clock, times.catchUpMs, 'comparing members', (signal) => compare(peer, signal), { signal }).catch(() =>
      unreached.add(peer),
    )
  // Compare only with connected members, which in a large cluster are not all. `machines.refresh` reaches the others.
  await Promise.all(before.filter((peer) => members.proven(peer)).map(ask))
  signal?.throwIfAborted()
  if (unreached.size === 0) for (const peer of await machines.refresh(signal)) unreached.add(peer)
  return present().filter((peer) => unreached.has(peer) || !before.includes(peer))
}

/**
 * Prepares for looking up machines by what a user has typed. Unless every entry of `typed` is a member's exact name or
 * ID, this catches up with the members, and waits briefly for a new member to publish its name.
 */
export async function learnMachines(
  cluster: Cluster,
  typed: readonly unknown[],
  { clock, signal }: Abortable & { clock: Clock },
): Promise<void> {
  const { members, ledger } = cluster.components
  const { names } = cluster.machines
  const current = () => members.members().filter(({ state }) => state !== 'left')
  const isKnown = (given: unknown): boolean => current().some(({ peer }) => peer === given || names.get(peer) === given)
  if (members.standing !== 'member' || typed.every(isKnown)) return
  const learn = async (signal: AbortSignal): Promise<void> => {
    for (let round = 1; ; round++) {
      // The next round tries again.
      const unreached = await catchUp(cluster, clock, signal).catch(() => undefined)
      // Do not wait for names that never come: a storage machine gets none, and the oldest potluck publishes none.
      const areNamed =
        ledger.roleOf(members.self) === 'storage' ||
        current().every(
          ({ peer, liveness }) => liveness === 'dead' || names.has(peer) || members.olderPeers().includes(peer),
        )
      if (typed.every(isKnown) || (unreached?.length === 0 && areNamed)) return
      await sleep(
        clock,
        backOffMs(round, { firstMs: times.proofPollMs, mostMs: nodeTimes.machineNamesFirstMs / 4 }),
        signal,
      )
    }
  }
  // Ignore a timeout. The caller's lookup reports any machine that is still unknown.
  await withDeadline(clock, nodeTimes.machineNameWaitMs, 'asking for names', learn, { signal }).catch(() =>
    signal?.throwIfAborted(),
  )
}
