// The keys that a running host accepts: one security protocol for each valid secret. Changing them does not affect open
// connections. After the cluster secret is replaced, the previous one stays valid for a while, but only for listed
// peers. That is checked once Noise has proven the peer's ID. A "hub" relays for a cluster, and a "storage machine"
// holds only encrypted data. Both have only the network key.
import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import type { NoiseComponents } from '@libp2p/noise'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { hasAesInstructions } from '../../../base/processor.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Admission } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { NetError } from '../errors.ts'
import { seal, unseal } from '../gossip/seal.ts'
import { type HandshakeObserver, leanNoise } from '../libp2p/lean-noise.ts'
import { remotePeerOf } from '../peer-id.ts'
import { hubToken, securityProtocol } from './keys.ts'
import type { Secrets } from './secrets.ts'
import { type ValidSecret, ValidSecrets } from './valid-secrets.ts'

/** The admission for the open network, which has no cluster secret: it makes no proofs and accepts none. */
export const noAdmission: Admission = { proof: () => undefined, proves: () => false }

export class Keyring implements Admission {
  readonly #clock: Clock
  readonly #random: Random
  readonly #self: PeerId
  readonly #validSecrets: ValidSecrets
  readonly #proven = new Lru<PeerId, true>(limits.membersMax)
  #components: NoiseComponents | undefined
  #onlooker: HandshakeObserver | undefined
  #cancelTimer = () => {}

  /** `bootstrap`: peers whose addresses the user has set. Throws SECRET_INVALID. */
  constructor(
    deps: { clock: Clock; random: Random },
    options: { self: PeerId; secrets: Secrets; bootstrap: PeerId[] },
  ) {
    this.#clock = deps.clock
    this.#random = deps.random
    this.#self = options.self
    this.#validSecrets = new ValidSecrets(deps.clock, options)
  }

  get secrets(): Secrets {
    return this.#validSecrets.secrets
  }

  /** A storage machine has no gossip key, and does not serve the DHT, whose records name plain content. */
  get isStorage(): boolean {
    return this.secrets.current.kind === 'storage'
  }

  /** The key IDs of the currently valid secrets. */
  keyIds(): string[] {
    return this.#validSecrets.list().map(({ keys }) => keys.keyId)
  }

  /** Returns the current secret's encrypter for libp2p's setup. `apply` adds the others once the upgrader exists. */
  attach(components: NoiseComponents, onlooker?: HandshakeObserver): ConnectionEncrypter {
    this.#components = components
    this.#onlooker = onlooker
    return this.#encrypter(this.#validSecrets.current, components)
  }

  /** Replaces the secrets that new connections may use. */
  change(secrets: Secrets): void {
    this.#validSecrets.change(secrets)
    this.apply()
  }

  /** Gives libp2p an encrypter for each valid secret, and runs again when one expires. */
  apply(): void {
    const components = this.#components
    if (!components) return

    this.#scheduleNextExpiry()

    // The order matters: a dialer proposes the newest secret first.
    const encrypters = components.upgrader.getConnectionEncrypters()
    encrypters.clear()
    for (const secret of this.#validSecrets.list()) {
      const encrypter = this.#encrypter(secret, components)
      if (!encrypters.has(encrypter.protocol)) encrypters.set(encrypter.protocol, encrypter)
    }
  }

  /** Cancels the expiry timer. */
  close(): void {
    this.#cancelTimer()
  }

  proof(to?: PeerId): Uint8Array | undefined {
    return this.#validSecrets.proof(to)
  }

  proves(peer: PeerId, proof: Uint8Array): boolean {
    const proven = this.#validSecrets.proves(peer, proof)
    if (proven) this.#proven.set(peer, true)
    return proven
  }

  /**
   * The peers that most recently proved membership. A peer stays listed after it disconnects, which is safe because
   * Noise authenticates the PeerId of every new connection.
   */
  provenPeers(): PeerId[] {
    return [...this.#proven].map(([peer]) => peer)
  }

  /**
   * The access tokens for a hub's index, the current one first. A token proves no peer ID, so a secret that admits only
   * awaited peers has none.
   */
  hubTokens(): string[] {
    return this.#unexpired().map(({ keys }) => hubToken(keys.networkKey))
  }

  /** Seals a broadcast for the members. Throws NOT_A_MEMBER on a hub or a storage machine. */
  seal(topic: string, plain: Uint8Array): Uint8Array {
    const { gossipKey } = this.#validSecrets.current.keys
    if (!gossipKey) throw new NetError('NOT_A_MEMBER', 'a hub or storage machine cannot send broadcasts')

    const nonce = this.#random.bytes(12)
    return seal(gossipKey, nonce, { topic, from: this.#self }, plain)
  }

  /**
   * Decrypts a broadcast. Undefined unless it was encrypted with the current secret, or with a previous one that still
   * admits its author.
   */
  unseal(topic: string, from: PeerId, sealed: Uint8Array): Uint8Array | undefined {
    for (const secret of this.#validSecrets.list()) {
      const { gossipKey } = secret.keys
      if (!gossipKey || !this.#validSecrets.admits(secret, from)) continue

      const plain = unseal(gossipKey, { topic, from }, sealed)
      if (plain) return plain
    }
    return undefined
  }

  #unexpired(): ValidSecret[] {
    return this.#validSecrets.list().filter((secret) => !this.#validSecrets.hasExpired(secret))
  }

  #scheduleNextExpiry(): void {
    this.#cancelTimer()

    const expiriesMs = this.#unexpired().flatMap(({ old }) => old?.untilMs ?? [])
    if (expiriesMs.length === 0) return

    const delayMs = Math.min(...expiriesMs) - this.#clock.nowMs()
    this.#cancelTimer = this.#clock.timer(Math.min(delayMs, times.rotationOverlapMs), () => this.apply())
  }

  #encrypter(secret: ValidSecret, components: NoiseComponents): ConnectionEncrypter {
    const noise = leanNoise({
      prologueBytes: secret.keys.networkKey,
      onlooker: this.#onlooker,
      offersAes: hasAesInstructions(),
    })(components)

    const requireAdmitted = async (stream: MessageStream, securing: Promise<SecuredConnection>) => {
      const secured = await securing
      if (this.#validSecrets.connects(secret, remotePeerOf(secured))) return secured

      const refusal = new NetError('OTHER_NETWORK', 'not admitted: the remote peer uses a secret that was replaced')
      stream.abort(refusal)
      throw refusal
    }

    return {
      protocol: securityProtocol(secret.keys.keyId),
      secureInbound: (stream, options) => requireAdmitted(stream, noise.secureInbound(stream, options)),
      secureOutbound: (stream, options) => requireAdmitted(stream, noise.secureOutbound(stream, options)),
    }
  }
}
