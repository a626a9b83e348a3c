// Rotation of the cluster's secret in a peer with a home: what is taken over is written to `cluster.key` before it is put in
// force, so that a crash leaves the old secret or the new one, never neither.
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import type { Scope } from '../base/scope.ts'
import type { Worker } from '../base/worker.ts'
import type { PeerId } from '../core/peer.ts'
import type { Config } from '../home/config.ts'
import type { Home } from '../home/home.ts'
import type { Members } from '../members/members.ts'
import type { Host } from '../net/host.ts'
import { HubRenewal, serveHubRenewal } from '../net/secrets/hub-renewal.ts'
import { openRotations, type Rotations } from '../net/secrets/rotation.ts'
import { encodeSecrets, type Secrets } from '../net/secrets/secrets.ts'

interface ClusterDeps {
  home: Home
  host: Host
  members: Members
  clock: Clock
  random: Random
  log: Log
}

/** Takes secrets of other members, hands them on, and gets new keys to hubs. Nothing of that in an open network. */
export async function openClusterSecrets(
  deps: ClusterDeps,
  { bootstrap }: Pick<Config, 'bootstrap'>,
  scope: Scope,
): Promise<{ rotations: Rotations | undefined; workers: Worker[] }> {
  const { home, host, members } = deps
  const held = host.secrets()
  if (!held) return { rotations: undefined, workers: [] }
  const adopt = async (secrets: Secrets, options?: Parameters<Host['changeSecrets']>[1]) => {
    await home.writeSecret('cluster.key', encodeSecrets(secrets))
    host.changeSecrets(secrets, options)
    renewal.changed()
  }
  const common = { ...deps, network: host.network, membership: members, secrets: () => host.secrets(), adopt }
  const known = bootstrap.flatMap((address) => (/\/p2p\/([^/]+)$/.exec(address)?.[1] as PeerId | undefined) ?? [])
  const hub = { ...common, isForgotten: (peer: PeerId) => members.isForgotten(peer), known }
  const renewal = new HubRenewal(hub)
  scope.use(renewal)
  if (held.current.kind === 'hub') scope.defer(await serveHubRenewal(hub))
  const rotations = scope.use(await openRotations({ ...common, signer: host.signer }))
  return { rotations, workers: [rotations, renewal] }
}
