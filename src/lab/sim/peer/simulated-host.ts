// The network host of a simulated machine. It keeps and replaces cluster secrets, but the simulated network does not
// check them.
import { sha256 } from '../../../core/block.ts'
import type { Dht } from '../../../core/ports.ts'
import type { Secrets } from '../../../network/p2p/secrets/secrets.ts'
import type { OnlineHost } from '../../../peer/node/online.ts'
import type { MachinePorts } from '../cluster.ts'
import type { Doors } from '../kits/doors.ts'
import { simulatedEnvelopes } from '../proofs.ts'

export const resolveUndefined = async (): Promise<undefined> => undefined

export const noDht: Dht = {
  size: () => 0,
  closest: () => Promise.reject(new Error('there are no servers')),
  addProviders: async () => {},
  async *findProviders() {},
  putValue: async () => 0,
  getValues: async () => [],
}

export function hostOf(
  { network, signer, admission, broadcast }: MachinePorts,
  first: Secrets,
  doors: Doors | undefined,
): OnlineHost {
  let secrets = first
  const relaying = { serving: false, reservations: 0, circuits: 0, relayedBytes: 0 }
  const addresses = { listening: network.addresses(), unreached: [], refusing: [] }

  return {
    network,
    signer,
    admission,
    broadcast,
    dht: noDht,
    envelopes: simulatedEnvelopes(signer.self),
    loops: [],
    secrets: () => secrets,
    changeSecrets: (changed) => {
      secrets = changed
    },
    status: () => ({
      ...addresses,
      relaying,
      connections: network.connected().length,
      dhtServers: 0,
      clocksAheadMs: [],
      rendezvous: { state: 'off' },
    }),
    reach: () => ({
      kind: 'direct',
      addresses: network.addresses(),
      relays: [],
      mapped: false,
      why: 'it is simulated',
    }),
    relayRate: { take: resolveUndefined },
    door: { handle: () => () => {}, receive: resolveUndefined, ...doors?.doorOf(signer.self) },
    hubTokens: () => undefined,
    findPeer: resolveUndefined,
    change: resolveUndefined,
    onOwnCopy: () => () => {},
    suspectCopyAt() {},
    stayConnected() {},
  }
}

/**
 * The ports of a storage machine. It has only the network key, so it can neither check a proof of membership nor read
 * broadcasts.
 */
export function withoutSecret(ports: MachinePorts): MachinePorts {
  return {
    ...ports,
    admission: { proof: () => sha256(Buffer.from(ports.name)), proves: () => false },
    broadcast: { publish: async () => 0, subscribe: () => () => {} },
  }
}
