// Asks the members that are present for what gossip would bring a moment later: who is a member, who has which rights, and what
// the machines are called. Commands use it when they must not act on what this machine happens to know.
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import type { Online } from './online.ts'

type Cluster = Pick<Online, 'components' | 'machines'>

/** Returns the members that count as present and did not answer. */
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
    // Release e252ece has no ledger.
    await ledger.links?.syncWith(peer, { signal }).catch(() => signal.throwIfAborted())
    await members.compareWith(peer, { signal })
  }
  const ask = (peer: PeerId): Promise<unknown> =>
    withDeadline(clock, times.catchUpMs, 'comparing members', (signal) => compare(peer, signal), { signal }).catch(() =>
      unreached.add(peer),
    )
  // In a large cluster only some members are connected. Reading the names reaches the others.
  await Promise.all(before.filter((peer) => members.proven(peer)).map(ask))
  signal?.throwIfAborted()
  if (unreached.size === 0) for (const peer of await machines.refresh(signal)) unreached.add(peer)
  return present().filter((peer) => unreached.has(peer) || !before.includes(peer))
}

/**
 * Call it before looking up machines by what a user has typed. Unless each is the exact name or ID of a member, it asks the
 * members, and gives one that has just joined a moment to publish its name.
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
      const unreached = await catchUp(cluster, clock, signal).catch(() => undefined)
      // A storage machine does not learn the names of the others, and the first release has none.
      const areNamed =
        ledger.roleOf(members.self) === 'storage' ||
        current().every(
          ({ peer, liveness }) => liveness === 'dead' || names.has(peer) || members.olderPeers().includes(peer),
        )
      if (typed.every(isKnown) || (unreached?.length === 0 && areNamed)) return
      await sleep(
        clock,
        backOffMs(round, { firstMs: times.proofPollMs, mostMs: times.machineNamesFirstMs / 4 }),
        signal,
      )
    }
  }
  // The lookup then reports what is still unknown.
  await withDeadline(clock, times.machineNameWaitMs, 'asking for names', learn, { signal }).catch(() =>
    signal?.throwIfAborted(),
  )
}
