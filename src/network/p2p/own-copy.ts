// Whether another machine runs with the identity of this peer, because its home was copied. libp2p refuses connections to one's
// own PeerId, so two copies would never hear of each other while nobody else is there to compare what they say. So this peer
// dials the places where its identity was, or is said to be. Whoever answers with it and is another process is a copy, and the
// handshake tells both sides.
import { randomBytes } from 'node:crypto'
import type { MessageStream, SecuredConnection } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { withDeadline } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { bareAddress, ipOfAddress, relayOfAddress } from './addresses.ts'
import { peerIdOf, privateKeyOf } from './identity.ts'
import { noiseSignatureOf, signedByNoise } from './libp2p/internals.ts'
import { plainPeerId } from './peer-id.ts'

type Answer = 'copy' | 'self'

export class OwnCopy extends WakeableWorker {
  readonly name = 'looking for a copy of this home'
  /** Every process has another one, which tells this one from a copy. */
  readonly noiseKey: Uint8Array = randomBytes(32)
  readonly #self: PeerId
  readonly #signature: Uint8Array | Promise<Uint8Array>
  readonly #clock: Clock
  readonly #listeners: Listeners<string>
  readonly #places = new Set<string>()
  #relays = new Set<string>()
  /** Who answered with this identity, by address. */
  readonly #answers = new Map<string, Answer>()
  #node: { transportManager: Pick<TransportManager, 'dial'>; own: () => readonly Multiaddr[] } | undefined
  #metMs = Number.NEGATIVE_INFINITY
  #metAt = ''

  constructor({ clock, log }: { clock: Clock; log: Log }, identity: Uint8Array) {
    super()
    this.#clock = clock
    this.#listeners = new Listeners(log, 'copies of this home')
    this.#self = peerIdOf(identity)
    this.#signature = privateKeyOf(identity).sign(signedByNoise(this.noiseKey))
  }

  /** To be called before the first step. `own`: where this process is reached now. */
  attach(transportManager: Pick<TransportManager, 'dial'>, own: () => readonly Multiaddr[]): void {
    this.#node = { transportManager, own }
  }

  /** Hears of each time that a copy was met, and where; at once of one that was met already. */
  onMet(listen: (place: string) => void): () => void {
    if (this.#isMet()) listen(this.#metAt)
    return this.#listeners.add(listen)
  }

  status(): string {
    return this.#isMet() ? 'a copy of this home runs on another machine' : 'no copy of this home was met'
  }

  /** Somebody with this identity was, or is said to be, at these addresses. */
  suspect(addresses: readonly Multiaddr[]): void {
    const own = new Set(this.#node?.own().map(bareAddress))
    for (const address of addresses.map(bareAddress)) {
      if (own.has(address) || this.#places.has(address) || this.#places.size >= limits.addressesPerPeerMax) continue
      this.#places.add(address)
      this.wake()
    }
  }

  /** This peer is reached elsewhere now. */
  moved(): void {
    if (this.#relayed().some((place) => !this.#relays.has(place))) this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const relayed = this.#relayed()
    this.#relays = new Set(relayed)
    for (const place of [...this.#places, ...relayed]) {
      signal.throwIfAborted()
      if ((await this.ask(multiaddr(place), signal)) === 'self') this.#places.delete(place)
    }
    return { next: 'later', delayMs: this.#isMet() ? times.copyMetEveryMs : times.copyLookEveryMs }
  }

  /** Where this peer is reached through relays: they connect one of two copies with the other. */
  #relayed(): string[] {
    const own = this.#node?.own() ?? []
    return own.filter((address) => relayOfAddress(address) !== undefined).map(bareAddress)
  }

  /** Who answers there with this identity; undefined if nobody does. */
  async ask(address: Multiaddr, signal?: AbortSignal): Promise<Answer | undefined> {
    const place = bareAddress(address)
    const dial = (limit: AbortSignal) =>
      this.#node!.transportManager.dial(multiaddr(`${place}/p2p/${this.#self}`), { signal: limit })
    this.#answers.delete(place)
    // It never succeeds: libp2p hangs up once it knows who that is.
    await withDeadline(this.#clock, times.dialMs, 'looking for a copy', dial, signal ? { signal } : {}).catch(() => {})
    signal?.throwIfAborted()
    const answer = this.#answers.get(place)
    this.#answers.delete(place)
    return answer
  }

  /** To be called with each connection that Noise has secured, before libp2p looks at it. */
  async secured({ connection, remotePeer }: SecuredConnection, stream: MessageStream): Promise<void> {
    if (plainPeerId(remotePeer) !== this.#self) return
    const signature = noiseSignatureOf(connection)
    if (!signature) return
    const answer = sameBytes(signature, await this.#signature) ? 'self' : 'copy'
    const remote = (stream as MessageStream & { remoteAddr?: Multiaddr }).remoteAddr
    const isDialed = stream.direction === 'outbound'
    if (remote && isDialed) this.#answers.set(bareAddress(remote), answer)
    if (answer === 'self') return
    this.#metMs = this.#clock.monotonicMs()
    this.#metAt = placeOf(remote)
    this.#listeners.tell(this.#metAt)
    // Whoever is called has yet to read who we are, and hangs up then: libp2p would do so here at once.
    if (isDialed) await this.#closed(stream)
  }

  #isMet(): boolean {
    return this.#clock.monotonicMs() - this.#metMs < 2 * times.copyMetEveryMs
  }

  #closed(stream: MessageStream): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#clock.timer(times.copyHangsUpMs, resolve)
      stream.addEventListener('close', () => {
        cancel()
        resolve()
      })
    })
  }
}

function placeOf(address: Multiaddr | undefined): string {
  const ip = address && relayOfAddress(address) === undefined ? ipOfAddress(address) : undefined
  return ip ?? 'reached through a relay'
}
