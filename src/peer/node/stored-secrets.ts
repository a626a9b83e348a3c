// The cluster's secret of a peer that is made of ports alone: kept in a table, replaced and handed on by the rules of a peer with a
// home. Simulated members have theirs so.
import type { Clock } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import { openRotations, type RotationDeps, type Rotations } from '../../network/p2p/secrets/rotation.ts'
import { decodeSecrets, encodeSecrets, type Secrets, secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { ValidSecrets } from '../../network/p2p/secrets/valid-secrets.ts'

const row = 'cluster.key'

export class KeptSecrets {
  readonly live: ValidSecrets
  readonly #self: PeerId
  readonly #table: Table

  /** `invited`: the secret that a machine begins with whose table has none, or the secrets that a ticket gave it. */
  constructor(
    { clock, table }: { clock: Clock; table: Table },
    { self, invited }: { self: PeerId; invited: Uint8Array | Secrets },
  ) {
    const kept = table.get(row)
    const first = invited instanceof Uint8Array ? secretsOf({ kind: 'member', bytes: invited }) : invited
    const secrets = kept ? decodeSecrets(kept) : first
    this.live = new ValidSecrets(clock, { self, secrets, bootstrap: [] })
    this.#self = self
    this.#table = table
  }

  /** Takes secrets of other members, and hands on. Its worker needs a loop. */
  openRotations(deps: Omit<RotationDeps, 'secrets' | 'adopt'>): Promise<Rotations> {
    return openRotations({
      ...deps,
      secrets: () => this.live.secrets,
      adopt: async (secrets) => {
        await this.#table.write([{ put: row, value: encodeSecrets(secrets) }])
        this.live.change(secrets)
      },
    })
  }

  /** Whether a handshake succeeds: the newest secret that both have must connect each to the other. */
  canMeet(other: KeptSecrets): boolean {
    const theirs = new Map(other.live.list().map((secret) => [secret.keys.keyId, secret]))
    const common = this.live.list().find(({ keys }) => theirs.has(keys.keyId))
    if (!common) return false
    return this.live.connects(common, other.#self) && other.live.connects(theirs.get(common.keys.keyId)!, this.#self)
  }
}
