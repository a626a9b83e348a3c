// The child process of `bench repair` that measures planning: one coordinator with very many pins, and fake members
// that answer at once. A separate process isolates the coordinator's memory use. Messages are encoded and decoded as
// usual, but there is no network and no disk.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { systemClock } from '../../base/clock.ts'
import type { StepResult } from '../../base/worker.ts'
import { Coordinator } from '../../content/pins/coordinator/coordinator.ts'
import type { TrackedPin } from '../../content/pins/coordinator/tracked-pin.ts'
import { encodePin, pinKey, withRequest } from '../../content/pins/pin.ts'
import type { PinRecord } from '../../content/pins/ports.ts'
import { viewOf } from '../../content/placement/ring.ts'
import { Block, codecs } from '../../core/block.ts'
import type { Member, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { newIdentity, peerIdOf } from '../../network/p2p/identity.ts'
import { coordinatorPorts, heldAnswer } from '../sim/scale/coordinator-ports.ts'
import { answerParent } from './role.ts'

export interface PlanningCommand {
  pins: number
  members: number
}

export interface PlanningAnswer {
  /** The time to choose the holders of every pin after a member is lost, including building the new ring. */
  planSeconds: number
  /** The number of new copies that are planned after the loss. */
  moves: number
  /** The time for the coordinator to ask all new holders and record them. */
  roundSeconds: number
  /** The peak memory of the coordinator and its pins, including a round in progress and excluding garbage. */
  heapBytes: number
}

const copies = 3
const zones = 3
const pinBytes = 1_000_000
const capacity = 100e9
const clock = systemClock

// Get V8's `gc` function without a command-line flag: it appears in contexts that are created after the flag is set.
setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

answerParent(measure)

async function measure({ pins, members: count }: PlanningCommand): Promise<PlanningAnswer> {
  const cluster = new FakeCluster(count)
  const baselineBytes = usedBytes()
  const coordinator = cluster.coordinator()
  for (let pin = 0; pin < pins; pin++) coordinator.follow(cluster.requested(pin))
  await settle(coordinator)

  cluster.loseOne()
  const startedMs = clock.monotonicMs()
  let moves = 0
  for (const tracked of coordinator.coordinated()) moves += coordinator.plan(tracked).toAdd.length
  const plannedMs = clock.monotonicMs()

  await settle(coordinator)
  const settledMs = clock.monotonicMs()

  // Run again, to measure memory during a round.
  let heapBytes = usedBytes() - baselineBytes
  cluster.loseOne()
  // Sample once, at the round's first message.
  cluster.onCall = () => {
    cluster.onCall = () => {}
    heapBytes = Math.max(heapBytes, usedBytes() - baselineBytes)
  }
  await settle(coordinator)

  return {
    planSeconds: (plannedMs - startedMs) / 1_000,
    moves,
    roundSeconds: (settledMs - plannedMs) / 1_000,
    heapBytes,
  }
}

/** Coordinates every pin that it follows. A real cluster would divide the pins among its members. */
class CoordinatorOfAll extends Coordinator {
  readonly #keys = new Set<string>()

  override follow(record: PinRecord): void {
    this.#keys.add(record.key)
    super.follow(record)
  }

  override coordinated(): Iterable<TrackedPin> {
    return this.#keys.values().map((key) => this.get(key)!)
  }

  override coordinates(tracked: TrackedPin): boolean {
    // Ignore the result, but keep the cost of the real check in the measurement.
    super.coordinates(tracked)
    return true
  }
}

async function settle(coordinator: Coordinator): Promise<void> {
  const { signal } = new AbortController()
  // A delay of one millisecond means that the coordinator has more pins to process.
  const isDone = (result: StepResult): boolean => result.next === 'later' && result.delayMs > 1

  let result = await coordinator.step(signal)
  while (!isDone(result)) result = await coordinator.step(signal)
}

function usedBytes(): number {
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** A fake cluster in which members accept every request to hold a pin, and record writes take effect at once. */
class FakeCluster {
  /** Called before every message. */
  onCall = () => {}
  readonly #all: readonly Member[]
  readonly #members: Map<PeerId, Member>
  #view: View

  constructor(count: number) {
    this.#all = Array.from({ length: count }, (_, index) => ({
      peer: peerIdOf(newIdentity()),
      incarnation: 1,
      state: 'joined',
      zone: `zone ${index % zones}`,
      capacity,
      addresses: [],
      liveness: 'alive',
    }))
    this.#members = new Map(this.#all.map((member) => [member.peer, member]))
    this.#view = viewOf(this.#all)
  }

  coordinator(): Coordinator {
    const ports = coordinatorPorts(this.#all[0]!.peer, {
      clock,
      members: this.#members,
      view: () => this.#view,
      answer: (request) => heldAnswer(request, clock, pinBytes),
      write: (key, value) => coordinator.follow(recordOf(key, value)),
      onCall: () => this.onCall(),
    })
    const coordinator = new CoordinatorOfAll(ports, { copies })
    return coordinator
  }

  /** The record of a new pin with one member's pin request. */
  requested(index: number): PinRecord {
    const { cid } = Block.of(codecs.raw, Buffer.from(String(index)))
    const id = Buffer.from(String(index).padStart(12, '0')).toString('base64url')
    const by = this.#all[index % this.#all.length]!.peer
    const pin = withRequest(undefined, cid, pinBytes, { id, by, copies, expiresMs: undefined, offload: false })
    return recordOf(pinKey(cid), encodePin(pin))
  }

  /** Removes the last member. The first member is the coordinator, and is never removed. */
  loseOne(): void {
    if (this.#members.size > 1) this.#members.delete(this.#all[this.#members.size - 1]!.peer)
    this.#view = viewOf([...this.#members.values()])
  }
}

function recordOf(key: string, value?: Uint8Array): PinRecord {
  return { key, siblings: value ? [{ value }] : [], context: 'of the only writer' }
}
