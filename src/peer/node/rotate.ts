// Wires the rotation of the cluster secret, role changes and tickets. A new secret is written to `cluster.key` before
// it takes effect, so that a crash leaves either the old secret or the new one.
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Scope } from '../../base/scope.ts'
import type { Worker } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import type { Host } from '../../network/p2p/host.ts'
import { HubRenewal, serveHubRenewal } from '../../network/p2p/secrets/hub-renewal.ts'
import { openRotations, type Rotations } from '../../network/p2p/secrets/rotation.ts'
import { encodeSecrets, type Secrets } from '../../network/p2p/secrets/secrets.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { RoleChanges } from './access/role-changes.ts'
import { TicketIssuer } from './access/ticket-issuer.ts'
import type { Components } from './assemble.ts'

interface ClusterDeps {
  home: Home
  host: Pick<Host, 'door' | 'network' | 'signer' | 'secrets' | 'changeSecrets'>
  components: Pick<Components, 'members' | 'ledger' | 'keys' | 'pins' | 'records'>
  /** The table of members. */
  table: Table
  clock: Clock
  random: Random
  log: Log
}

/** How an admin changes roles and issues tickets. */
export interface Access {
  roles: RoleChanges
  tickets: TicketIssuer
}

/** Accepts new secrets from members, passes them on, and renews the keys of hubs. Does nothing in an open network. */
export async function openClusterSecrets(
  deps: ClusterDeps,
  { bootstrap }: Pick<Config, 'bootstrap'>,
  scope: Scope,
): Promise<{ rotations: Rotations | undefined; access: Access | undefined; workers: Worker[] }> {
  const { home, host, components } = deps
  const { members, ledger, pins, records } = components
  const held = host.secrets()
  if (!held) return { rotations: undefined, access: undefined, workers: [] }
  const adopt = async (secrets: Secrets, options?: Parameters<Host['changeSecrets']>[1]) => {
    await home.writeSecret('cluster.key', encodeSecrets(secrets))
    host.changeSecrets(secrets, options)
    renewal.changed()
  }
  const common = {
    ...deps,
    ledger,
    members,
    network: host.network,
    membership: members,
    secrets: () => host.secrets(),
    adopt,
  }
  const known = bootstrap.flatMap((address) => (/\/p2p\/([^/]+)$/.exec(address)?.[1] as PeerId | undefined) ?? [])
  // A machine that is in the ledger must not be treated as a hub, whatever protocols it speaks.
  const isForgotten = (peer: PeerId) => members.isForgotten(peer) || ledger.standingOf(peer) !== undefined
  const hub = { ...common, isForgotten, known }
  const renewal = new HubRenewal(hub)
  scope.use(renewal)
  if (held.current.kind === 'hub') scope.defer(await serveHubRenewal(hub))
  const rotations = scope.use(await openRotations({ ...common, signer: host.signer }))
  if (held.current.kind === 'hub') return { rotations, access: undefined, workers: [rotations, renewal] }
  const requireUpgraded = async (options: Abortable): Promise<void> => {
    // The members that this one has yet to meet may have roles already, and would be left out of new ones.
    records.formation.require()
    await pins.pool.upgrades.requireRoles('using roles', options)
  }
  const roles = scope.use(new RoleChanges({ ...common, rotations, requireUpgraded }))
  const tickets = scope.use(await TicketIssuer.open({ ...common, roles, keys: components.keys }))
  return { rotations, access: { roles, tickets }, workers: [rotations, renewal, roles] }
}
