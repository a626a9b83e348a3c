// How a hub gets the new network key when the secret of its cluster was replaced. It cannot check who is a member, so it believes
// those alone whose addresses it was given, with its line or by its user, and the members whom one of them has named. A member
// tells hubs only of a secret that shuts nobody out: whoever was shut out might pose as a hub, and would be let in again.

import type { Abortable } from '../../../base/abort.ts'
import { withDeadline } from '../../../base/abort.ts'
import { sameBytes } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { ByteReader, varintBytes } from '../../../base/frames.ts'
import type { Log } from '../../../base/log.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership, Network } from '../../../core/ports.ts'
import { count, map, maybe, message } from '../../../core/shapes.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { NetError } from '../errors.ts'
import { decodeRotation } from './rotation-message.ts'
import { keysOf, peers, type Secrets, secretShape, withoutNulls } from './secrets.ts'

export interface HubRenewalDeps {
  network: Network
  membership: Pick<Membership, 'proven'>
  /** True for a peer that must not get the key. */
  isForgotten: (peer: PeerId) => boolean
  clock: Clock
  log: Log
  secrets: () => Secrets | undefined
  /** Makes secrets durable, then puts them in force. */
  adopt: (secrets: Secrets) => Promise<void>
  /** Peers whose addresses this one was given. */
  known: readonly PeerId[]
}

export interface Renewal {
  generation: number
  networkKey: Uint8Array
  /** Who has the new secret, and may tell of the next one. */
  members: readonly PeerId[]
  /** Storage machines, which may connect with the previous key too. */
  storage?: readonly PeerId[] | undefined
}

const protocol = '/potluck/hub-key/1'
const renewals = message(
  withoutNulls(
    map('form', {
      generation: count('generation'),
      networkKey: secretShape,
      members: peers('list of members'),
      storage: maybe(peers('list of storage machines')),
    }),
  ),
  { refuse: (what) => refused(`this is no new key for a hub: it has ${what}`) },
)

/** The secrets of a hub after it was told of a new key. Throws ROTATION_REFUSED unless `from` may tell it. */
export function renewed(
  held: Secrets,
  { generation, networkKey, members, storage }: Renewal,
  { from, known, nowMs }: { from: PeerId; known: readonly PeerId[]; nowMs: number },
): Secrets {
  if (held.current.kind !== 'hub') throw refused('this peer is no hub: it takes secrets, not keys')
  if (!known.includes(from) && !held.previous[0]?.members.includes(from))
    throw refused(`${from} is not known here; a new line of 'potluck invite --hub' says who is`)
  // Of two rotations at once the members settle on one, and tell of it last.
  if (generation < held.generation || sameBytes(networkKey, held.current.bytes)) return held
  if (generation > held.generation + limits.generationsAheadMax) throw refused('this key is too many generations ahead')
  const untilMs = Math.round(nowMs) + times.rotationOverlapMs
  const replaced = { secret: held.current.bytes, untilMs, members, bootstrap: true, ...(storage && { storage }) }
  const previous = held.previous.filter((old) => old.untilMs > nowMs && !sameBytes(old.secret, networkKey))
  return {
    current: { kind: 'hub', bytes: networkKey },
    generation,
    rotation: undefined,
    previous: [replaced, ...previous].slice(0, limits.secretsKeptMax),
  }
}

/** On a hub: takes new keys. Returns the way to stop. */
export function serveHubRenewal(deps: HubRenewalDeps): Promise<() => Promise<void>> {
  const { network, clock, log, secrets, adopt, known } = deps
  return network.handle(protocol, { streamsMax: limits.hubStreamsMax }, async (channel) => {
    const read = (signal: AbortSignal) =>
      new ByteReader((options) => channel.read(options)).frame(limits.hubKeyBytesMax, { signal })
    const told = await withDeadline(clock, times.askMs, 'hearing of a new key', read)
    const held = secrets()
    if (!told || !held) return
    const next = renewed(held, renewals.decode(told), { from: channel.peer, known, nowMs: clock.nowMs() })
    if (next !== held) {
      await adopt(next)
      log.info(`this hub has the new key of its cluster (generation ${next.generation}), from ${channel.peer}`)
    }
    await channel.write([varintBytes(1)])
    await channel.close()
  })
}

/** On a member: tells connected hubs of the present key, each once. */
export class HubRenewal extends WakeableWorker implements Disposable {
  readonly name = 'renewing hubs'
  readonly #deps: HubRenewalDeps
  /** By hub, the generation that it knows. */
  readonly #told = new Map<PeerId, number>()
  readonly #stop: () => void

  constructor(deps: HubRenewalDeps) {
    super()
    this.#deps = deps
    this.#stop = deps.network.onPeer(({ peer, connected }) => {
      if (connected) this.wake()
      else this.#told.delete(peer)
    })
  }

  /** The secret was replaced. */
  changed(): void {
    this.wake()
  }

  status(): string {
    return `${counted(this.#told.size, 'connected hub has', 'connected hubs have')} the current key`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { network, membership, isForgotten, log } = this.#deps
    const renewal = this.#renewal()
    if (!renewal) return { next: 'later', delayMs: times.rotationOverlapMs }
    let missed = 0
    for (const { peer, protocols } of network.connected()) {
      if (!protocols.includes(protocol) || membership.proven(peer) || isForgotten(peer)) continue
      if (this.#told.get(peer) === renewal.generation) continue
      try {
        await this.#tell(peer, renewal, { signal })
        this.#told.set(peer, renewal.generation)
      } catch (error) {
        signal.throwIfAborted()
        missed++
        log.debug(`the hub ${peer} did not take the new key: ${sentenceOf(error)}`)
      }
    }
    return { next: 'later', delayMs: missed > 0 ? times.rotationOfferMs : times.rotationOverlapMs }
  }

  [Symbol.dispose](): void {
    this.#stop()
  }

  /** What hubs are to be told; undefined if there is nothing new, or somebody was shut out. */
  #renewal(): Renewal | undefined {
    const { rotation: signed, current, generation } = this.#deps.secrets() ?? {}
    const rotation = signed && decodeRotation(signed)
    if (!rotation || rotation.excluded.length > 0 || current?.kind !== 'member') return undefined
    const { members, roles } = rotation
    return { generation: generation!, networkKey: keysOf(current).networkKey, members, storage: roles?.storage }
  }

  async #tell(hub: PeerId, renewal: Renewal, options: Abortable): Promise<void> {
    const bytes = renewals.encode(renewal)
    const tell = async (signal: AbortSignal) => {
      const channel = await this.#deps.network.open(hub, [protocol], { signal })
      try {
        await channel.write([varintBytes(bytes.byteLength), bytes], { signal })
        await new ByteReader((each) => channel.read(each)).varint({ signal })
      } finally {
        channel.abort(new Error('it was told'))
      }
    }
    await withDeadline(this.#deps.clock, times.askMs, `telling the hub ${hub} of the new key`, tell, options)
  }
}

function refused(sentence: string): NetError {
  return new NetError('ROTATION_REFUSED', sentence)
}
