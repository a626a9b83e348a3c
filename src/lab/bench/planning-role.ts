// The process of `bench repair` that only plans: one driver with very many pins, whose members are made up and answer at once.
// It is a process of its own so that the memory seen is the driver's and nobody else's. Messages are encoded and decoded as
// they would be for a line; only the line, and the disk below the records, are not there.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { systemClock } from '../../base/clock.ts'
import { Block, codecs } from '../../core/block.ts'
import type { Member, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { newIdentity, peerIdOf } from '../../network/p2p/identity.ts'
import { Coordinator } from '../../content/pins/coordinator/coordinator.ts'
import type { TrackedPin } from '../../content/pins/coordinator/tracked-pin.ts'
import { encodePin, pinKey, withWish } from '../../content/pins/pin.ts'
import type { PinRecord } from '../../content/pins/ports.ts'
import { viewOf } from '../../content/placement/ring.ts'
import { coordinatorPorts, heldAnswer } from '../sim/scale/coordinator-ports.ts'
import { answerParent } from './role.ts'

export interface PlanningCommand {
  pins: number
  members: number
}

export interface PlanningAnswer {
  /** Deciding for every pin, after a member has gone, who shall hold it: the new ring included. */
  planSeconds: number
  /** Pins that get a new holder by that. */
  moves: number
  /** The rounds in which the driver asks the new holders and names them, until nothing is left to do. */
  roundSeconds: number
  /** What the driver and its pins take at most, a round that is under way included and garbage left out. */
  heapBytes: number
}

const copies = 3
const zones = 3
const pinBytes = 1_000_000
const capacity = 100e9
const clock = systemClock

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

answerParent(measure)

async function measure({ pins, members: count }: PlanningCommand): Promise<PlanningAnswer> {
  const world = new World(count)
  const before = usedBytes()
  const coordinator = world.coordinator()
  for (let pin = 0; pin < pins; pin++) coordinator.follow(world.wished(pin))
  await settle(coordinator)
  world.loseOne()
  const startedMs = clock.monotonicMs()
  let moves = 0
  for (const driven of coordinator.coordinated()) moves += coordinator.plan(driven).toAdd.length
  const plannedMs = clock.monotonicMs()
  await settle(coordinator)
  const settledMs = clock.monotonicMs()
  // Once more, to see what is in use while a round is under way.
  let heapBytes = usedBytes() - before
  world.loseOne()
  world.onCall = () => {
    world.onCall = () => {}
    heapBytes = Math.max(heapBytes, usedBytes() - before)
  }
  await settle(coordinator)
  return {
    planSeconds: (plannedMs - startedMs) / 1_000,
    moves,
    roundSeconds: (settledMs - plannedMs) / 1_000,
    heapBytes,
  }
}

/** Drives whatever it knows of: in a cluster so many pins have more than one driver. */
class CoordinatorOfAll extends Coordinator {
  override coordinates(driven: TrackedPin): boolean {
    super.coordinates(driven)
    return true
  }
}

async function settle(coordinator: Coordinator): Promise<void> {
  const { signal } = new AbortController()
  while ((await coordinator.step(signal)).next !== 'later');
}

function usedBytes(): number {
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** Members that hold whatever they are asked to, and records that are there as soon as they are written. */
class World {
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

  /** The record of a pin that one of the members has just wished for. */
  wished(index: number): PinRecord {
    const { cid } = Block.of(codecs.raw, Buffer.from(String(index)))
    const id = Buffer.from(String(index).padStart(12, '0')).toString('base64url')
    const by = this.#all[index % this.#all.length]!.peer
    const pin = withWish(undefined, cid, pinBytes, { id, by, copies, expiresMs: undefined, offload: false })
    return recordOf(pinKey(cid), encodePin(pin))
  }

  /** The last of the members is forgotten; the first one is the driver. */
  loseOne(): void {
    this.#members.delete(this.#all.at(-1)!.peer)
    this.#view = viewOf([...this.#members.values()])
  }
}

function recordOf(key: string, value?: Uint8Array): PinRecord {
  return { key, siblings: value ? [{ value }] : [], context: 'of the only writer' }
}
