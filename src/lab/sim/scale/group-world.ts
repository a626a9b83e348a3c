// A cluster of real coordinators for very many groups, without data, disks or a network. Members accept every request
// to hold a group, and a record reaches its coordinator as soon as it is written. Message bytes are counted.
import type { Clock } from '../../../base/clock.ts'
import { Coordinator, type CoordinatorDeps } from '../../../content/pins/coordinator/coordinator.ts'
import { noteAuditPassed } from '../../../content/pins/coordinator/tracked-pin.ts'
import type { Answer, Request } from '../../../content/pins/messages.ts'
import { ringOf, viewOf } from '../../../content/placement/ring.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { Member, View } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { coordinatorPorts } from './coordinator-ports.ts'

export const copies = 3

export type CoordinatorWithPorts = CoordinatorDeps & { coordinator: Coordinator }

export class GroupWorld {
  readonly records = new Map<string, Uint8Array>()
  readonly coordinators = new Map<PeerId, CoordinatorWithPorts>()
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
    for (const { peer } of members) this.coordinators.set(peer, this.#coordinatorAt(peer))
  }

  ownersOf(key: string): readonly PeerId[] {
    return ringOf(this.#view).owners(partitionOf(key), copies)
  }

  write(key: string, value: Uint8Array): void {
    this.records.set(key, value)
    const [owner] = this.ownersOf(key)
    const { coordinator } = this.coordinators.get(owner!)!
    coordinator.follow({ key, siblings: [{ value }], context: 'of one writer' })
  }

  /** Removes a member, and passes the groups that it coordinated to other coordinators. */
  forget(peer: PeerId): void {
    const keys = Array.from(this.coordinators.get(peer)!.coordinator.coordinated(), ({ key }) => key)
    this.#members.delete(peer)
    this.coordinators.delete(peer)
    this.#view = viewOf([...this.#members.values()])
    for (const key of keys) this.write(key, this.records.get(key)!)
  }

  /** Runs all coordinators until they are idle. Each new copy passes its first audit at once. */
  async settle(signal: AbortSignal): Promise<void> {
    for (const { coordinator } of this.coordinators.values()) {
      let isBusy = true
      while (isBusy) {
        signal.throwIfAborted()
        const { next } = await coordinator.step(signal)
        isBusy = next !== 'later'

        for (const { key, answers } of coordinator.takeUnproven()) {
          for (const answer of answers.values()) noteAuditPassed(answer, answer.provenAtMs)
          coordinator.recheck(key)
          isBusy = true
        }
      }
    }
  }

  #coordinatorAt(self: PeerId): CoordinatorWithPorts {
    const ports = coordinatorPorts(self, {
      clock: this.#clock,
      members: this.#members,
      view: () => this.#view,
      answer: this.#answer,
      write: (key, value) => this.write(key, value),
      onCall: (bytes) => {
        this.messageBytes += bytes
      },
    })
    return { ...ports, coordinator: new Coordinator(ports, { copies }) }
  }
}
