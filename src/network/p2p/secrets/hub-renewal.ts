// Gives hubs the new network key after a rotation (a replacement) of the cluster secret. A "hub" is a reachable peer
// that relays for a cluster. It has only the network key, which is derived from the secret, and the message that brings
// it a new one is a "renewal".
//
// A hub cannot verify membership, so it trusts only the peers whose addresses came from its invite or its user, and the
// members listed in the last renewal. Members send the key only if the rotation excluded nobody: an excluded peer could
// pose as a hub to regain access. A renewal also names the members that are awaited after a changeover
// (changeover.ts), since they may reach the others only through the hub.
//
// The exception is the changeover from a cluster's first secret, which any peer may bring. It often follows the loss of
// the hub's inviter, and a hub that kept the first key would go on admitting all who have an old invite.

import * as inviteAdvice from '../../../advice/invites.ts'
import type { Abortable } from '../../../base/abort.ts'
import { withDeadline } from '../../../base/abort.ts'
import { sameBytes } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { ByteReader, varintBytes } from '../../../base/frames.ts'
import type { Log } from '../../../base/log.ts'
import { advise } from '../../../base/suggestions.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership, Network } from '../../../core/ports.ts'
import { count, list, map, maybe, message, text } from '../../../core/shapes.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { hubKeys } from './keys.ts'
import { rotationLimits } from './limits.ts'
import { awaiting, keptOf, type PreviousSecret } from './previous-secret.ts'
import { decodeRotation } from './rotation-message.ts'
import { refused } from './rotation-offers.ts'
import { awaitedPeers, peers, secretShape, withoutNulls } from './secret-shapes.ts'
import { keysOf, type Secrets } from './secrets.ts'

export interface HubRenewalDeps {
  network: Network
  membership: Pick<Membership, 'proven'>
  /** True for a peer that must not get the key. */
  isForgotten: (peer: PeerId) => boolean
  clock: Clock
  log: Log
  secrets: () => Secrets | undefined
  /** Stores the secrets durably, then activates them. */
  adopt: (secrets: Secrets) => Promise<void>
  /** The peers whose addresses came from this hub's invite or its user. */
  known: readonly PeerId[]
  /** On a member: the hubs that it knows, apart from members. */
  hubs?: () => readonly PeerId[]
  /** Called when a hub has acknowledged the current key. */
  onRenewed?: (hub: PeerId) => void
}

export interface Renewal {
  generation: number
  networkKey: Uint8Array
  /** The members that have the new secret. The hub accepts the next key from them. */
  members: readonly PeerId[]
  /** Storage machines, which may connect with the previous key too. */
  storage?: readonly PeerId[] | undefined
  /** The earlier keys that must go on admitting some peers. */
  awaited?: readonly { keyId: string; peers: readonly PeerId[] }[] | undefined
}

const protocol = '/potluck/hub-key/1'
const awaitedWithKey = map('earlier key', { keyId: text('key ID', 8), peers: awaitedPeers })
const renewals = message(
  withoutNulls(
    map('form', {
      generation: count('generation'),
      networkKey: secretShape,
      members: peers('list of members'),
      storage: maybe(peers('list of storage machines')),
      awaited: maybe(list('list of earlier keys', awaitedWithKey, limits.secretsKeptMax)),
    }),
  ),
  { refuse: (what) => refused(`received an invalid key update for a hub: it has ${what}`) },
)

/** A hub's secrets after a renewal. Throws ROTATION_REFUSED unless the hub trusts `from`. */
export function renewed(
  currentSecrets: Secrets,
  { generation, networkKey, members, storage, awaited = [] }: Renewal,
  { from, known, nowMs }: { from: PeerId; known: readonly PeerId[]; nowMs: number },
): Secrets {
  if (currentSecrets.current.kind !== 'hub') throw refused('this peer is not a hub, so it does not accept hub keys')

  const awaitedWith = (key: Uint8Array): readonly PeerId[] | undefined =>
    awaited.find(({ keyId }) => keyId === hubKeys(key).keyId)?.peers

  // The first secret never had roles, so every member that has it is an admin.
  const endsFirstSecret = currentSecrets.generation === 0 && awaitedWith(currentSecrets.current.bytes) !== undefined
  const isTrusted = endsFirstSecret || known.includes(from) || currentSecrets.previous[0]?.members.includes(from)
  const hasKey = sameBytes(networkKey, currentSecrets.current.bytes)
  // Confirm a key that is in force to anybody who has it. A member that this hub does not know would else keep sending it.
  if (hasKey && !isTrusted) return currentSecrets
  if (!isTrusted) throw refused(advise`${from} is not a member that this hub knows; ${inviteAdvice.renewHub}`)

  const withAwaited = (previous: PreviousSecret): PreviousSecret => {
    const named = awaitedWith(previous.secret)
    return named ? awaiting(previous, named) : previous
  }
  if (hasKey) {
    const previous = currentSecrets.previous.map(withAwaited)
    const isChanged = previous.some(
      ({ awaited }, at) => awaited?.join() !== currentSecrets.previous[at]!.awaited?.join(),
    )
    return isChanged ? { ...currentSecrets, previous } : currentSecrets
  }

  // An equal generation is accepted: after concurrent rotations, members send the winning key last.
  if (generation < currentSecrets.generation) return currentSecrets
  if (generation > currentSecrets.generation + rotationLimits.generationsAheadMax)
    throw refused("the new key was refused: it is too many generations ahead of this hub's key")

  const previous = previousKeysAfter(currentSecrets, { networkKey, members, storage }, nowMs)
  return {
    current: { kind: 'hub', bytes: networkKey },
    generation,
    rotation: undefined,
    previous: keptOf(previous.map(withAwaited), nowMs),
  }
}

/** The key that is being replaced, which stays valid for a while, and the earlier ones. */
function previousKeysAfter(
  { current, previous }: Secrets,
  { networkKey, members, storage }: Omit<Renewal, 'generation'>,
  nowMs: number,
): Secrets['previous'] {
  const untilMs = Math.round(nowMs) + times.rotationOverlapMs
  const replaced = { secret: current.bytes, untilMs, members, bootstrap: true, ...(storage && { storage }) }

  return [replaced, ...previous.filter((old) => !sameBytes(old.secret, networkKey))]
}

/** On a hub: accepts new keys. Returns a function that stops serving. */
export function serveHubRenewal(deps: HubRenewalDeps): Promise<() => Promise<void>> {
  const { network, clock, log, secrets, adopt, known } = deps

  return network.handle(protocol, { streamsMax: limits.hubStreamsMax }, async (channel) => {
    const read = (signal: AbortSignal) =>
      new ByteReader((options) => channel.read(options)).frame(rotationLimits.hubKeyBytesMax, { signal })
    const request = await withDeadline(clock, times.askMs, 'receiving a new key', read)

    const currentSecrets = secrets()
    if (!request || !currentSecrets) return

    const next = renewed(currentSecrets, renewals.decode(request), { from: channel.peer, known, nowMs: clock.nowMs() })
    if (next !== currentSecrets) await adopt(next)
    if (next.current !== currentSecrets.current)
      log.info(`this hub has the new key of its cluster (generation ${next.generation}), from ${channel.peer}`)

    // Acknowledge the renewal.
    await channel.write([varintBytes(1)])
    await channel.close()
  })
}

/** On a member: sends the current network key once to each connected hub. */
export class HubRenewal extends WakeableWorker implements Disposable {
  readonly name = 'renewing hubs'
  readonly #deps: HubRenewalDeps
  /** The key that each hub has acknowledged. A generation would not identify it: concurrent rotations share one. */
  readonly #acknowledged = new Map<PeerId, Uint8Array>()
  readonly #stop: () => void

  constructor(deps: HubRenewalDeps) {
    super()
    this.#deps = deps
    this.#stop = deps.network.onPeer(({ peer, connected }) => {
      if (connected) this.wake()
      else this.#acknowledged.delete(peer)
    })
  }

  /** Called after the cluster secret was replaced. */
  changed(): void {
    this.wake()
  }

  status(): string {
    return `${counted(this.#acknowledged.size, 'connected hub has', 'connected hubs have')} the current key`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { network, log } = this.#deps
    const renewal = this.#renewal()
    if (!renewal) return { next: 'later', delayMs: times.rotationOverlapMs }

    let missedCount = 0
    for (const { peer, protocols } of network.connected()) {
      if (!this.#isEligibleHub(peer, protocols) || this.#hasAcknowledged(peer, renewal)) continue

      try {
        await this.#send(peer, renewal, { signal })
        this.#acknowledged.set(peer, renewal.networkKey)
        this.#deps.onRenewed?.(peer)
      } catch (error) {
        signal.throwIfAborted()
        missedCount++
        log.debug(`the hub ${peer} did not take the new key: ${sentenceOf(error)}`)
      }
    }

    return { next: 'later', delayMs: missedCount > 0 ? rotationLimits.offerMs : times.rotationOverlapMs }
  }

  [Symbol.dispose](): void {
    this.#stop()
  }

  #isEligibleHub(peer: PeerId, protocols: readonly string[]): boolean {
    const { membership, isForgotten, hubs } = this.#deps
    // A hub that is starting connects before it lists the protocol, and no event reports that it does.
    const isHub = protocols.includes(protocol) || hubs?.().includes(peer) === true
    return isHub && !membership.proven(peer) && !isForgotten(peer)
  }

  #hasAcknowledged(hub: PeerId, { networkKey }: Renewal): boolean {
    const acknowledgedKey = this.#acknowledged.get(hub)
    return acknowledgedKey !== undefined && sameBytes(acknowledgedKey, networkKey)
  }

  /** The renewal to send. Undefined without a rotation, if it excluded a peer, or if this peer lacks the secret. */
  #renewal(): Renewal | undefined {
    const secrets = this.#deps.secrets()
    if (!secrets?.rotation || secrets.current.kind !== 'member') return undefined

    const rotation = decodeRotation(secrets.rotation)
    if (!rotation || rotation.excluded.length > 0) return undefined

    const awaited = secrets.previous.flatMap(({ kind, secret, awaited: peers }) =>
      peers ? { keyId: keysOf({ kind: kind ?? 'member', bytes: secret }).keyId, peers } : [],
    )
    return {
      generation: secrets.generation,
      networkKey: keysOf(secrets.current).networkKey,
      members: rotation.members,
      storage: rotation.roles?.storage,
      awaited,
    }
  }

  async #send(hub: PeerId, renewal: Renewal, options: Abortable): Promise<void> {
    const bytes = renewals.encode(renewal)
    const send = async (signal: AbortSignal) => {
      const channel = await this.#deps.network.open(hub, [protocol], { signal })
      try {
        await channel.write([varintBytes(bytes.byteLength), bytes], { signal })
        const acknowledgment = new ByteReader((readOptions) => channel.read(readOptions))
        await acknowledgment.varint({ signal })
      } finally {
        channel.abort(new Error('the key update has ended'))
      }
    }

    await withDeadline(this.#deps.clock, times.askMs, `sending the new key to the hub ${hub}`, send, options)
  }
}
