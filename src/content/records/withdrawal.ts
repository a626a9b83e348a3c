// Removes a record that grants an access, such as an access key. Any member may serve such a record, whether it owns
// the key or not, so the removal is stored on this peer first and then sent to every member.
//
// A member that does not own the key stores the removal as a *stand-in*, with *hints* for the owners. Its reads include
// that copy, and it keeps the copy until all owners have it. So from its confirmation on, no read there misses the
// removal, also after a restart. Members of earlier releases do the same.
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { type Confirm, unconfirmedMembers } from '../../core/confirmation.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { QuorumCoordinator } from './coordinator.ts'
import { decodeSet, encodeSet } from './encoding.ts'
import { recordLimits } from './limits.ts'
import type { Request } from './messages.ts'
import type { Components } from './remote-writes.ts'
import { expect } from './sync.ts'
import { knows, type Write } from './version.ts'

type Deps = Pick<Components, 'membership' | 'rings' | 'replica' | 'peers' | 'clock' | 'log'> & {
  coordinator: QuorumCoordinator
}

/** Returns the members that have not confirmed the removal. */
export async function withdraw(deps: Deps, removal: Write, { signal }: Abortable): Promise<PeerId[]> {
  const set = await issue(deps, removal, { signal })

  const confirm: Confirm = (peer, signal) => sendTo(deps, peer, { removal, set, signal })
  const unconfirmed = await unconfirmedMembers(deps, confirm, { signal })

  // Gossip may reach the remaining members through others.
  const announce: Request = { type: 'announce', key: removal.key, missing: undefined }
  if (unconfirmed.length > 0) await deps.peers.ask(deps.membership.self, announce)

  return unconfirmed
}

/** Stores the removal, and returns the key's encoded set. */
async function issue(deps: Deps, removal: Write, { signal }: Abortable): Promise<Uint8Array> {
  const { membership, rings, replica, coordinator } = deps

  if (rings.stays) {
    const otherOwners = rings.owners(partitionOf(removal.key)).filter((peer) => peer !== membership.self)
    try {
      const { bytes } = await replica.issue(removal, otherOwners)
      return bytes
    } catch (error) {
      const hasNoRoom = codeOf(error) === 'QUORUM_UNAVAILABLE'
      if (!hasNoRoom) throw error
    }
  }

  // A member that is leaving, or keeps too many records for others, cannot stand in. An owner stores the removal then.
  const { set } = await coordinator.write(removal, { level: undefined, isStrict: false, signal })
  return encodeSet(set)
}

/** True if the member has stored the removal. It ignores one whose author lacks the right, as far as it knows. */
async function sendTo(
  { rings, peers }: Deps,
  peer: PeerId,
  { removal, set, signal }: { removal: Write; set: Uint8Array; signal: AbortSignal },
): Promise<boolean> {
  const { key, id } = removal

  for (let attempt = 1; ; attempt++) {
    const owners = rings.owners(partitionOf(key))
    const missing = owners.includes(peer) ? [] : owners
    const request: Request = { type: 'put', records: [[key, set]], missing, tells: true, known: false }

    try {
      const { news } = expect(await peers.ask(peer, request, { signal, isUrgent: true }), 'kept')
      const [differentSet] = news
      return !differentSet || knows(decodeSet(key, differentSet), id)
    } catch (error) {
      if (codeOf(error) !== 'RING_CHANGED' || attempt === recordLimits.plansMax) throw error
    }
  }
}
