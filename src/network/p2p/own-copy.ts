// Detects another machine that runs with this peer's identity because the home directory was copied. libp2p refuses
// connections to its own PeerId, so without a third peer to compare their claims, two copies would never notice each
// other. This peer therefore dials its former addresses and those reported for it. If a different process answers with
// the same identity, it is a copy, and both sides learn that from the handshake.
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
import { networkTimes } from './limits.ts'
import { plainPeerId } from './peer-id.ts'

type Answer = 'copy' | 'self'

export class OwnCopy extends WakeableWorker {
  readonly name = 'looking for a copy of this home'
  /** The static Noise key. It is unique to this process, and so distinguishes this process from a copy. */
  readonly noiseKey: Uint8Array = randomBytes(32)
  readonly #self: PeerId
  /** This identity's signature of `noiseKey`. A handshake that carries the same one comes from this very process. */
  readonly #signature: Uint8Array | Promise<Uint8Array>
  readonly #clock: Clock
  readonly #listeners: Listeners<string>
  readonly #suspectAddresses = new Set<string>()
  #checkedRelayAddresses = new Set<string>()
  /** By address: whether this process or a copy answered there. */
  readonly #answers = new Map<string, Answer>()
  #node: { transportManager: Pick<TransportManager, 'dial'>; own: () => readonly Multiaddr[] } | undefined
  /** When and where a copy was last detected. */
  #lastDetection = { atMs: Number.NEGATIVE_INFINITY, place: '' }

  constructor({ clock, log }: { clock: Clock; log: Log }, identity: Uint8Array) {
    super()
    this.#clock = clock
    this.#listeners = new Listeners(log, 'copies of this home directory')
    this.#self = peerIdOf(identity)
    this.#signature = privateKeyOf(identity).sign(signedByNoise(this.noiseKey))
  }

  /** Must be called before the first step. `own` returns this process's current addresses. */
  attach(transportManager: Pick<TransportManager, 'dial'>, own: () => readonly Multiaddr[]): void {
    this.#node = { transportManager, own }
  }

  /** Calls `listen` with the location each time a copy is detected, and immediately if one was detected recently. */
  onDetected(listen: (place: string) => void): () => void {
    if (this.#isDetected()) listen(this.#lastDetection.place)
    return this.#listeners.add(listen)
  }

  status(): string {
    return this.#isDetected()
      ? "a copy of this peer's home directory is in use on another machine"
      : 'no copy of this home directory was detected'
  }

  /** Adds addresses to check for a copy: ones that this identity used before, or at which it was reported. */
  suspect(addresses: readonly Multiaddr[]): void {
    const own = new Set(this.#node?.own().map(bareAddress))

    for (const address of addresses.map(bareAddress)) {
      const isKnown = own.has(address) || this.#suspectAddresses.has(address)
      const isFull = this.#suspectAddresses.size >= limits.addressesPerPeerMax
      if (isKnown || isFull) continue

      this.#suspectAddresses.add(address)
      this.wake()
    }
  }

  /** Called when this peer's addresses change. A new relay address triggers a check. */
  moved(): void {
    if (this.#relayedAddresses().some((place) => !this.#checkedRelayAddresses.has(place))) this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const relayed = this.#relayedAddresses()
    this.#checkedRelayAddresses = new Set(relayed)

    for (const place of [...this.#suspectAddresses, ...relayed]) {
      signal.throwIfAborted()
      const answer = await this.ask(multiaddr(place), signal)
      if (answer === 'self') this.#suspectAddresses.delete(place)
    }

    return { next: 'later', delayMs: this.#isDetected() ? times.duplicateRecheckMs : networkTimes.copyCheckEveryMs }
  }

  /** This peer's relayed addresses. If a copy uses the same relay, dialing them reaches that copy. */
  #relayedAddresses(): string[] {
    const own = this.#node?.own() ?? []
    return own.filter((address) => relayOfAddress(address) !== undefined).map(bareAddress)
  }

  /** Dials our own PeerId at `address`. Undefined if neither this process nor a copy answers. */
  async ask(address: Multiaddr, signal?: AbortSignal): Promise<Answer | undefined> {
    const place = bareAddress(address)
    const dial = (limit: AbortSignal) =>
      this.#node!.transportManager.dial(multiaddr(`${place}/p2p/${this.#self}`), { signal: limit })

    this.#answers.delete(place)
    await withDeadline(this.#clock, times.dialMs, 'looking for a copy of this peer', dial, { signal }).catch(
      ownPeerIdRejected,
    )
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

    this.#lastDetection = { atMs: this.#clock.monotonicMs(), place: placeOf(remote) }
    this.#listeners.emit(this.#lastDetection.place)

    // Wait until the copy has read our identity and hung up. libp2p would close the connection too early for that.
    if (isDialed) await this.#waitForClose(stream)
  }

  #isDetected(): boolean {
    return this.#clock.monotonicMs() - this.#lastDetection.atMs < 2 * times.duplicateRecheckMs
  }

  #waitForClose(stream: MessageStream): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#clock.timer(networkTimes.copyHangsUpMs, resolve)
      stream.addEventListener('close', () => {
        cancel()
        resolve()
      })
    })
  }
}

/** The dial always fails, because libp2p rejects its own PeerId. By then `secured` has recorded the answer. */
function ownPeerIdRejected(): void {}

function placeOf(address: Multiaddr | undefined): string {
  const isDirect = address !== undefined && relayOfAddress(address) === undefined
  const ip = isDirect ? ipOfAddress(address) : undefined
  return ip ?? 'reached through a relay'
}
