// Admits storage machines to a simulated cluster, which turns roles on. Each machine gets what it would get by
// redeeming an invite, but does not connect to the admin's door (the listener for peers that lack the cluster secret).
import { keysOf, secretsOf } from '../../../network/p2p/secrets/secrets.ts'
import { type Peer, programOf } from './program.ts'
import type { Stage } from './stage.ts'

/** Resolves when all machines agree on the members. */
export async function addStorageMachines(
  { cluster, storage }: Stage,
  admin: Peer,
  count: number,
  place?: { zone: string; capacity: number },
): Promise<void> {
  const { access, host, components } = programOf(admin).online
  for (let added = 0; added < count; added++) {
    const peer = cluster.add(place)
    await access!.roles.assign(peer.peer, () => 'storage')

    const { current, generation } = host.secrets()!
    const secrets = secretsOf({ kind: 'storage', bytes: keysOf(current).networkKey }, generation)
    storage.set(peer, { secrets, statements: components.ledger.statements() })
    await cluster.start(peer)
  }

  // An epoch is a hash of the members that a machine knows.
  const epochs = (): Set<string> => new Set(cluster.peers.map((peer) => programOf(peer).epoch))
  while (epochs().size > 1) await new Promise<void>((resolve) => cluster.time.schedule(100, resolve))
}
