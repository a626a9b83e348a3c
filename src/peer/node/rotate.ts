// Wires the rotation of the cluster secret, role changes and role invites. A new secret is written to `cluster.key`
// before it takes effect, so that a crash leaves either the old secret or the new one. A hub is a reachable peer
// through which others connect. One that is not a member has only a hub's key, which must be renewed after a rotation.
import type { KnownInvite } from '../../api/cluster.ts'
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
import { rotationOf } from '../../network/p2p/secrets/rotation-message.ts'
import { encodeSecrets, type Secrets } from '../../network/p2p/secrets/secrets.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import { answerKnownInvites, invitesKnownBy, knownInvitesProtocol } from './access/known-invites.ts'
import { RoleChanges } from './access/role-changes.ts'
import { RoleInviteIssuer } from './access/role-invite-issuer.ts'
import type { Components } from './assemble.ts'
import type { KnownHubs } from './known-hubs.ts'

interface ClusterDeps {
  home: Home
  host: Pick<Host, 'door' | 'network' | 'signer' | 'secrets' | 'changeSecrets'>
  components: Pick<Components, 'members' | 'ledger' | 'keys' | 'records' | 'openCalls'>
  knownHubs: Pick<KnownHubs, 'wanted'>
  /** Whether this is one of several servers that were given their secret (`cluster.expect`). */
  isPlanned: () => boolean
  /** The table of members. */
  table: Table
  clock: Clock
  random: Random
  log: Log
}

/** How an admin changes roles and issues role invites. */
export interface Access {
  roles: RoleChanges
  roleInvites: RoleInviteIssuer
  /**
   * True if `invite` and `forget` leave roles off, so that the secret alone admits a machine. Servers that start from a
   * secret file need that to join unattended.
   */
  admitsBySecret(): boolean
  invitesKnownBy(peer: PeerId, options: Abortable): Promise<KnownInvite[]>
}

/** Accepts new secrets from members, passes them on, and renews the keys of hubs. Does nothing in an open network. */
export async function openClusterSecrets(
  deps: ClusterDeps,
  { bootstrap }: Pick<Config, 'bootstrap'>,
  scope: Scope,
): Promise<{ rotations: Rotations | undefined; access: Access | undefined; workers: Worker[] }> {
  const { home, host, components, knownHubs, clock, random, log } = deps
  const { members, ledger } = components
  const { network, signer } = host

  const currentSecrets = host.secrets()
  if (!currentSecrets) return { rotations: undefined, access: undefined, workers: [] }

  const secrets = () => host.secrets()
  // `renewal` is created below, because it needs `adopt` itself. Nothing is adopted before then.
  const adopt = async (next: Secrets, options?: Parameters<Host['changeSecrets']>[1]) => {
    await home.writeSecret('cluster.key', encodeSecrets(next))
    host.changeSecrets(next, options)
    renewal.changed()
  }
  const common = { network, membership: members, secrets, adopt, clock, random, log }

  const bootstrapPeers = peersOf(bootstrap)

  // A machine that is in the ledger must not be treated as a hub, whatever protocols it speaks.
  const isForgotten = (peer: PeerId) => members.isForgotten(peer) || ledger.standingOf(peer) !== undefined
  const hubs = (): PeerId[] => knownHubs.wanted().flatMap(({ peer }) => (isForgotten(peer) ? [] : peer))
  const memberHubs = (): PeerId[] => knownHubs.wanted().flatMap(({ peer }) => (ledger.roleOf(peer) ? peer : []))
  const onRenewed = (hub: PeerId): void => rotations.confirm(hub)
  const renewalDeps = { ...common, isForgotten, known: bootstrapPeers, hubs, onRenewed }
  const renewal = scope.use(new HubRenewal(renewalDeps))

  const isHub = currentSecrets.current.kind === 'hub'
  if (isHub) scope.defer(await serveHubRenewal(renewalDeps))

  const rotations = scope.use(await openRotations({ ...common, ledger, signer, hubs, memberHubs }))
  if (isHub) return { rotations, access: undefined, workers: [rotations, renewal] }

  const access = await openAccess(deps, rotations, scope)
  return { rotations, access, workers: [rotations, renewal, access.roles] }
}

async function openAccess(deps: ClusterDeps, rotations: Rotations, scope: Scope): Promise<Access> {
  const { host, components, isPlanned, table, clock, random, log } = deps
  const { members, ledger, keys, records, openCalls } = components

  const secrets = () => host.secrets()
  // Members that this machine has yet to meet may have roles already, or be left out of new ones.
  const requireFormed = (): void => records.formation.require()

  const roles = scope.use(new RoleChanges({ ledger, members, rotations, secrets, requireFormed, table }))
  const roleInvites = scope.use(
    await RoleInviteIssuer.open({ host, ledger, keys, members, roles, table, clock, random, log }),
  )

  const asking = { ledger, members, roleInvites, log }
  const calls = scope.use(await openCalls({ protocol: knownInvitesProtocol, answer: answerKnownInvites(asking) }))

  // If this machine has lost its ledger, the secret still shows that roles are in use.
  const usesRoles = (): boolean => ledger.hasRoles || rotationOf(secrets()!)?.roles !== undefined
  return {
    roles,
    roleInvites,
    admitsBySecret: () => isPlanned() && !usesRoles(),
    invitesKnownBy: (peer, options) => invitesKnownBy({ ...asking, calls }, peer, options),
  }
}

/** The peer IDs of the addresses that end in `/p2p/PEER_ID`. */
function peersOf(addresses: readonly string[]): PeerId[] {
  const peers: PeerId[] = []
  for (const address of addresses) {
    const peer = /\/p2p\/([^/]+)$/.exec(address)?.[1]
    if (peer !== undefined) peers.push(peer as PeerId)
  }

  return peers
}
