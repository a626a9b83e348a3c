// The currently valid cluster secrets, and membership proofs made with them. After the secret is replaced, the previous
// one stays valid for a while, but admits only the peers listed with it. With `bootstrap` set, bootstrap peers may
// connect too. It does not expire for the peers that are awaited after a changeover (changeover.ts). A proof has one
// HMAC for each secret, so that members that missed a replacement can check it.
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Admission } from '../../../core/ports.ts'
import { networkLimits } from '../limits.ts'
import { type ClusterKeys, memberProof, provesMember } from './keys.ts'
import type { PreviousSecret } from './previous-secret.ts'
import { type ClusterKey, keysOf, type Secrets } from './secrets.ts'

export interface ValidSecret {
  keys: ClusterKeys
  /** The expiry and admitted peers of a previous secret. Undefined for the current one. */
  old: { untilMs: number; members: ReadonlySet<PeerId>; bootstrap: boolean; awaited: ReadonlySet<PeerId> } | undefined
}

export class ValidSecrets implements Admission {
  readonly #clock: Clock
  readonly #self: PeerId
  readonly #bootstrap: ReadonlySet<PeerId>
  #secrets: Secrets
  #allSecrets: ValidSecret[]
  /** By peer, the key id of the secret that opened the last connection: the newest that both have. */
  readonly #sharedKeyIds = new Lru<PeerId, string>(networkLimits.connectionsMax)
  /** This peer's HMAC for each secret. Every request of a client asks whether the peer has a proof. */
  readonly #ownProofs = new WeakMap<Uint8Array, Uint8Array>()

  /** `bootstrap`: peers whose addresses the user has set. Throws SECRET_INVALID. */
  constructor(clock: Clock, options: { self: PeerId; secrets: Secrets; bootstrap: readonly PeerId[] }) {
    this.#clock = clock
    this.#self = options.self
    this.#bootstrap = new Set(options.bootstrap)
    this.#secrets = options.secrets
    this.#allSecrets = allOf(options.secrets)
  }

  get secrets(): Secrets {
    return this.#secrets
  }

  get current(): ValidSecret {
    return this.#allSecrets[0]!
  }

  change(secrets: Secrets): void {
    this.#secrets = secrets
    this.#allSecrets = allOf(secrets)
  }

  /** The secrets that admit some peer, newest first. */
  list(): ValidSecret[] {
    return this.#allSecrets.filter((secret) => !this.hasExpired(secret) || secret.old!.awaited.size > 0)
  }

  /** An expired secret admits only its awaited peers. */
  hasExpired({ old }: ValidSecret): boolean {
    return old !== undefined && old.untilMs <= this.#clock.nowMs()
  }

  /** Whether this peer's proofs and broadcasts may be made with this secret now. */
  admits(secret: ValidSecret, peer: PeerId): boolean {
    const { old } = secret
    if (!old || old.awaited.has(peer)) return true

    return old.members.has(peer) && !this.hasExpired(secret)
  }

  /** Whether the peer may connect with this secret now. If so, records it as the newest secret that both have. */
  connects(secret: ValidSecret, peer: PeerId): boolean {
    const isBootstrap = secret.old?.bootstrap && this.#bootstrap.has(peer) && !this.hasExpired(secret)
    if (!isBootstrap && !this.admits(secret, peer)) return false

    this.#sharedKeyIds.set(peer, secret.keys.keyId)
    return true
  }

  /**
   * This peer's proof of membership: one HMAC per valid secret. Older potluck versions check only the first two, so the
   * secret with which `to` last connected comes first, and then the others from newest to oldest.
   */
  proof(to?: PeerId): Uint8Array | undefined {
    // A storage machine has no member key. Other peers admit it by the ledger and ignore its proof.
    if (this.#secrets.current.kind === 'storage') return new Uint8Array(limits.proofBytes)

    const commonKeyId = to && this.#sharedKeyIds.get(to)
    const rank = ({ keys }: ValidSecret): number => (keys.keyId === commonKeyId ? 0 : 1)
    const ordered = this.list().toSorted((a, b) => rank(a) - rank(b))

    const proofs: Uint8Array[] = []
    for (const { keys } of ordered) {
      if (keys.memberKey) proofs.push(this.#ownProof(keys.memberKey))
    }

    return proofs.length > 0 ? new Uint8Array(Buffer.concat(proofs)) : undefined
  }

  #ownProof(memberKey: Uint8Array): Uint8Array {
    const proof = this.#ownProofs.get(memberKey) ?? memberProof(memberKey, this.#self)
    this.#ownProofs.set(memberKey, proof)
    return proof
  }

  proves(peer: PeerId, proof: Uint8Array): boolean {
    const { byteLength } = proof
    if (byteLength % limits.proofBytes !== 0 || byteLength > limits.proofsBytesMax) return false

    // Every part is checked against every secret, so that the time taken does not show which one matched.
    let isProven = false
    for (const secret of this.list()) {
      const { keys } = secret
      const admitsPeer = keys.memberKey !== undefined && this.admits(secret, peer)
      const matches = anyPartProves(keys.memberKey ?? nobodysKey, peer, proof)
      if (admitsPeer && matches) isProven = true
    }
    return isProven
  }
}

/** Whether one of the HMACs in `proof` was made with this key. It checks all of them, even after a match. */
function anyPartProves(memberKey: Uint8Array, peer: PeerId, proof: Uint8Array): boolean {
  let hasMatch = false
  for (let at = 0; at < proof.byteLength; at += limits.proofBytes) {
    const part = proof.subarray(at, at + limits.proofBytes)
    if (provesMember(memberKey, peer, part)) hasMatch = true
  }
  return hasMatch
}

/** Stands in for a missing member key, so that the check takes as long. A match with it never counts. */
const nobodysKey = new Uint8Array(32)

function allOf({ current, previous }: Secrets): ValidSecret[] {
  return [{ keys: keysOf(current), old: undefined }, ...previous.map((old) => oldSecret(current.kind, old))]
}

// On a hub, the previous secrets are also just network keys.
function oldSecret(currentKind: ClusterKey['kind'], previous: PreviousSecret): ValidSecret {
  const { kind = currentKind, secret, untilMs, members, storage = [], bootstrap, awaited } = previous
  const old = { untilMs, members: new Set([...members, ...storage]), bootstrap, awaited: new Set(awaited) }
  return { keys: keysOf({ kind, bytes: secret }), old }
}
