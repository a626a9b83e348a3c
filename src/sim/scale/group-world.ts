// A cluster of real drivers for very many groups, without data, disks or a network. Members hold whatever they are asked to,
// and a record reaches its driver as soon as it is written. Messages are encoded as for a connection, and counted.
import type { Clock } from '../../base/clock.ts'
import { silentLog } from '../../base/log.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { Member, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Membership } from '../../core/ports.ts'
import { ClusterTime } from '../../pins/cluster-time.ts'
import { Coordinator } from '../../pins/coordinator/coordinator.ts'
import { noteAuditPassed } from '../../pins/coordinator/tracked-pin.ts'
import { type Answer, answers, type Request, requests } from '../../pins/messages.ts'
import { Peers } from '../../pins/peers.ts'
import type { PinRecords } from '../../pins/ports.ts'
import { Presence } from '../../pins/presence.ts'
import { ringOf, viewOf } from '../../placement/ring.ts'
import { memoryTable } from '../../store/memory.ts'

export const copies = 3

export interface Driving {
  membership: Membership
  peers: Peers
  presence: Presence
  coordinator: Coordinator
}

export class GroupWorld {
  readonly records = new Map<string, Uint8Array>()
  readonly driving = new Map<PeerId, Driving>()
  /** Bytes of all requests and answers. */
  messageBytes = 0
  readonly #clock: Clock
  readonly #answer: (request: Request) => Answer
  readonly #members: Map<PeerId, Member>
  #view: View

  constructor(members: readonly Member[], { clock, answer }: { clock: Clock; answer: (request: Request) => Answer }) {
    this.#clock = clock
    this.#answer = answer
    this.#members = new Map(members.map((member) => [member.peer, member]))
    this.#view = viewOf(members)
    for (const { peer } of members) this.driving.set(peer, this.#drivingAt(peer))
  }

  ownersOf(key: string): readonly PeerId[] {
    return ringOf(this.#view).owners(partitionOf(key), copies)
  }

  write(key: string, value: Uint8Array): void {
    this.records.set(key, value)
    this.driving
      .get(this.ownersOf(key)[0]!)!
      .coordinator.follow({ key, siblings: [{ value }], context: 'of one writer' })
  }

  /** Its groups pass to other drivers. */
  forget(peer: PeerId): void {
    const keys = Array.from(this.driving.get(peer)!.coordinator.coordinated(), ({ key }) => key)
    this.#members.delete(peer)
    this.driving.delete(peer)
    this.#view = viewOf([...this.#members.values()])
    for (const key of keys) this.write(key, this.records.get(key)!)
  }

  /** Runs all drivers until nothing is left to do. Every first proof succeeds. */
  async settle(signal: AbortSignal): Promise<void> {
    for (const { coordinator } of this.driving.values())
      for (let isBusy = true; isBusy; ) {
        signal.throwIfAborted()
        isBusy = (await coordinator.step(signal)).next !== 'later'
        for (const { key, answers } of coordinator.takeUnproven()) {
          for (const answer of answers.values()) noteAuditPassed(answer, answer.provenAtMs)
          coordinator.recheck(key)
          isBusy = true
        }
      }
  }

  #drivingAt(self: PeerId): Driving {
    const clock = this.#clock
    const membership: Membership = {
      self,
      members: () => [...this.#members.values()],
      member: (peer) => this.#members.get(peer),
      view: () => this.#view,
      proven: () => true,
      claims: () => [],
      learn: () => false,
      onChange: () => () => {},
    }
    const calls: Calls = {
      call: async (_peer, request) => {
        const answer = answers.encode(this.#answer(requests.decode(request)))
        this.messageBytes += request.byteLength + answer.byteLength
        return answer
      },
      [Symbol.asyncDispose]: async () => {},
    }
    const records: PinRecords = {
      get: async (key) => ({ key, siblings: [], context: 'none', acks: 1, wanted: 1 }),
      put: async (key, value) => {
        this.write(key, value)
        return { acks: 1, wanted: 1 }
      },
      remove: async () => {},
      list: async () => ({ entries: [], unreached: [] }),
      follow: () => () => {},
      isInformed: () => true,
      watch: () => () => {},
    }
    const time = new ClusterTime(clock)
    const peers = new Peers({ self, time, calls: () => calls, local: async (request) => this.#answer(request) })
    const presence = new Presence({ membership, table: memoryTable(), clock }, { graceMs: 0 })
    const upgrades = { isOutdated: () => false, outdatedCount: 0, pending: () => [] }
    const passed = { expiredBeforeMs: (periodMs: number) => clock.nowMs() - periodMs }
    const deps = { passed, membership, records, peers, presence, upgrades, time, clock, log: silentLog }
    return { membership, peers, presence, coordinator: new Coordinator(deps, { copies }) }
  }
}
