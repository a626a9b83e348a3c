// A child process of `bench repair`: an ordinary peer in a private cluster on loopback, which adds, fetches and reports
// progress on its parent's command. It uses only the peer's API, so the results are those that a user would get.
import { randomFillSync } from 'node:crypto'
import type { Status } from '../../api/peer.ts'
import type { Config } from '../../peer/home/config.ts'
import { Home } from '../../peer/home/home.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { openPeer } from '../../peer/operations/open.ts'
import { secondsOf, until } from './others/program.ts'
import { answerParent } from './role.ts'

export type RepairCommand =
  /** Opens the peer, or reopens it with another repair rate. Joins a cluster if the invite `line` is given. */
  | { do: 'open'; home: string; line?: string; zone: string; capacity: number; bytesPerSecond: number; graceMs: number }
  /** Waits until `alive` members are alive, including this one. */
  | { do: 'gather'; alive: number }
  /** Adds `pins` random files, and leaves the cluster once each has `copies` copies. */
  | { do: 'give'; pins: number; pinBytes: number; copies: number }
  /** Adds random files that nobody pins. */
  | { do: 'serve'; files: number; sizeBytes: number }
  /** Fetches content durably into the store, without writing an output file. */
  | { do: 'fetch'; cid: string }
  | { do: 'get'; cid: string; output: string }
  | { do: 'look' }
  /** Reports the number of pins, and the lowest number of copies that any has. */
  | { do: 'list' }

export interface RepairAnswer {
  line?: string
  cids?: string[]
  seconds?: number
  look?: ReplicaCounters
  pins?: number
  copies?: number
}

/** One member's counters for the pins that it holds and coordinates. */
export interface ReplicaCounters {
  pins: number
  heldBytes: number
  reservedBytes: number
  underReplicated: number
  bytesReceived: number
}

const addedAtATime = 4
const pieceBytes = 1 << 20

let peer: LocalPeer | undefined

countBuffersAsHeap()
answerParent(answer)

async function answer(command: RepairCommand): Promise<RepairAnswer> {
  if (command.do === 'open') return await open(command)

  const localPeer = peer!
  switch (command.do) {
    case 'gather':
      await until('the members see each other', () =>
        statusOf(localPeer).then(({ membersAlive }) => membersAlive === command.alive),
      )
      return {}
    case 'give':
      await give(localPeer, command)
      return {}
    case 'serve': {
      const cids: string[] = []
      while (cids.length < command.files) {
        const { cid } = await localPeer.add(randomBytes(command.sizeBytes), { pin: false })
        cids.push(cid)
      }
      return { cids }
    }
    case 'fetch':
      return { seconds: await secondsOf(() => fetchIntoStore(localPeer, command.cid)) }
    case 'get':
      return { seconds: await secondsOf(() => localPeer.get(command.cid, { output: command.output })) }
    case 'look':
      return { look: countersOf(await statusOf(localPeer)) }
    case 'list': {
      const heldCounts: number[] = []
      for await (const pin of localPeer.pinList()) {
        if (pin.size !== null) heldCounts.push(pin.held)
      }
      return { pins: heldCounts.length, copies: Math.min(...heldCounts) }
    }
  }
}

async function open({ home, line, zone, capacity, bytesPerSecond, graceMs }: RepairCommand & { do: 'open' }) {
  await peer?.[Symbol.asyncDispose]()
  const flags: Partial<Config> = {
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mdns: false,
    upnp: false,
    zone,
    capacity,
    'repair.grace': graceMs,
    'repair.rate': bytesPerSecond,
  }

  peer = await openPeer({ home: new Home(home), online: true, doing: 'start', flags })
  if (line !== undefined) await peer.join(line)
  return { line: (await peer.invite()).line }
}

async function give(localPeer: LocalPeer, { pins, pinBytes, copies }: RepairCommand & { do: 'give' }): Promise<void> {
  let remainingPins = pins
  const lane = async () => {
    while (remainingPins > 0) {
      remainingPins--
      await localPeer.add(randomBytes(pinBytes), { copies, wait: copies })
    }
  }

  await Promise.all(Array.from({ length: addedAtATime }, lane))
  await localPeer.leave()
}

/** Fetches a DAG into the store by starting an export, which fetches everything before it yields its first bytes. */
async function fetchIntoStore(localPeer: LocalPeer, cid: string): Promise<void> {
  for await (const _bytes of localPeer.exportCar(cid)) return
}

async function* randomBytes(sizeBytes: number): AsyncGenerator<Uint8Array> {
  for (let left = sizeBytes; left > 0; left -= pieceBytes)
    yield randomFillSync(new Uint8Array(Math.min(left, pieceBytes)))
}

async function statusOf(localPeer: LocalPeer): Promise<Status> {
  return (await localPeer.status()) as Status
}

function countersOf({ replicas, bytesReceived = 0 }: Status): ReplicaCounters {
  const { pins = 0, heldBytes = 0, reservedBytes = 0, underReplicated = 0 } = replicas ?? {}
  return { pins, heldBytes, reservedBytes, underReplicated, bytesReceived }
}
