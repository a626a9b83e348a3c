// Publishes the value that the voters have chosen for a key: copies it to the replicas, and has it gossiped.
import { sentenceOf } from '../../../base/errors.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Asked, Outcome } from '../coordinator.ts'
import type { ListingDeps } from '../listing.ts'
import { needsSeveral } from '../plan.ts'
import type { Chosen, ProposerDeps } from './compare-and-set.ts'

type PublishDeps = ProposerDeps & ListingDeps

/** Copies a chosen value to the replicas. `early` has the owners that were asked to store it with their vote. */
export async function publish(
  deps: PublishDeps,
  key: string,
  { value, early }: Chosen,
  asked: Asked,
): Promise<Outcome> {
  const { coordinator, log } = deps
  const wanted: Asked = needsSeveral(asked.level) ? asked : { ...asked, among: 'voters' }
  const { holders, ...outcome } = await coordinator.replicate(key, value, wanted, early)

  announce(deps, key, outcome.from.owners, holders).catch((error: unknown) =>
    log.debug(`could not announce the new value of record '${key}': ${sentenceOf(error)}`),
  )
  return outcome
}

/** Has an owner gossip the value, unless every member stores it anyway. `holders` are those that have stored it. */
async function announce(
  deps: PublishDeps,
  key: string,
  owners: readonly PeerId[],
  holders: Promise<PeerId[]>,
): Promise<void> {
  const { membership, rings, peers } = deps
  const members = membership.members().filter(({ state }) => state !== 'left')
  const partition = partitionOf(key)
  const areAllOnlineOwners = members.every(
    ({ peer, liveness }) => liveness === 'alive' && rings.isOwner(partition, peer),
  )
  const isStoredEverywhere = areAllOnlineOwners && (await holders).length >= members.length
  if (isStoredEverywhere) return

  // The gossip goes to the key's watchers. If all members are online owners, it also goes to the owners that lack the value.
  let missing: PeerId[] | undefined
  if (areAllOnlineOwners) {
    const stored = await holders
    missing = rings.owners(partition).filter((peer) => !stored.includes(peer))
  }

  const announcer = owners.includes(membership.self) ? membership.self : owners[0]!
  await peers.ask(announcer, { type: 'announce', key, missing })
}
