// Stores the cluster secret in a table, for simulated members that have no home directory. The secret is rotated and
// passed on by the same rules as in a real peer.
import type { Clock } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Table } from '../../core/ports.ts'
import { openRotations, type RotationDeps, type Rotations } from '../../network/p2p/secrets/rotation.ts'
import { decodeSecrets, encodeSecrets, type Secrets, secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { ValidSecrets } from '../../network/p2p/secrets/valid-secrets.ts'

const row = 'cluster.key'

export class StoredSecrets {
  readonly live: ValidSecrets
  readonly #self: PeerId
  readonly #table: Table

  /** `invited` is used if the table has no secret yet: a raw secret, or the secrets obtained with a role invite. */
  constructor(
    { clock, table }: { clock: Clock; table: Table },
    { self, invited }: { self: PeerId; invited: Uint8Array | Secrets },
  ) {
    const storedBytes = table.get(row)
    const invitedSecrets = invited instanceof Uint8Array ? secretsOf({ kind: 'member', bytes: invited }) : invited
    const secrets = storedBytes ? decodeSecrets(storedBytes) : invitedSecrets

    this.live = new ValidSecrets(clock, { self, secrets, bootstrap: [] })
    this.#self = self
    this.#table = table
  }

  /** Accepts new secrets from other members and passes them on. The caller must run the returned worker. */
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

  /** Whether a handshake would succeed: each peer must accept the other under the newest secret that both have. */
  canMeet(other: StoredSecrets): boolean {
    const theirs = new Map(other.live.list().map((secret) => [secret.keys.keyId, secret]))
    const common = this.live.list().find(({ keys }) => theirs.has(keys.keyId))
    if (!common) return false

    return this.live.connects(common, other.#self) && other.live.connects(theirs.get(common.keys.keyId)!, this.#self)
  }
}
