// One process of the benchmark: a potluck peer or a Helia node, which does what run.ts says.
import { createHash } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Peer } from '../../src/index.ts'
import { answerParent } from '../../src/lab/bench/role.ts'
import { copies, type NextRoot, recordBytes, type Shape, shapes } from './dags.ts'
import { openHelia, openPotluck, type Store, storeOf } from './programs.ts'
import { type Layout, Site } from './site.ts'

export type Command =
  | { do: 'open'; program: 'potluck' | 'Helia'; home: string; port: number }
  | { do: 'add'; from: number; to: number; inFlight: number }
  | { do: 'put'; from: number; to: number; batchSize: number; inFlight: number }
  | { do: 'build'; shape: Shape; size: number }
  | { do: 'publish'; layout: Layout; files: number; mirror: string }
  | { do: 'edit' | 'diff' | 'update' }
  | { do: 'join'; invite: string }
  | { do: 'invite' | 'read' | 'extend' | 'status' | 'heap' | 'close' | 'nothing' }

interface Result {
  invite?: string
  heapBytes?: number
  membersAlive?: number | undefined
  underReplicated?: number | undefined
}

export interface Answer extends Result {
  /** The wall and CPU time of this command. */
  ms: number
  cpuMs: number
  /** The CPU time of the process so far. */
  totalCpuMs: number
}

let peer: Peer
let store: Store
let nextRoot: NextRoot
let site: Site
/** The CIDs of the first records, by their numbers. */
const cids = new Map<number, string>()
const cidsMax = 2_000

const recordOf = (number: number): Buffer =>
  createHash('shake128', { outputLength: recordBytes }).update(String(number)).digest()

async function open({ program, home, port }: Extract<Command, { do: 'open' }>): Promise<undefined> {
  if (program === 'Helia') {
    store = await openHelia(home)
    return
  }

  peer = await openPotluck(home, port)
  store = storeOf(peer)
}

async function add({ from, to, inFlight }: Extract<Command, { do: 'add' }>): Promise<undefined> {
  let next = from
  const addInTurn = async (): Promise<void> => {
    for (let number = next++; number < to; number = next++) {
      const cid = await store.add(recordOf(number))
      if (cids.size < cidsMax) cids.set(number, cid)
    }
  }
  await Promise.all(Array.from({ length: inFlight }, addInTurn))
}

/** Stores records as DAG nodes, with a pin for each batch. A batch of 1 is a `dag.put`. */
async function put({ from, to, batchSize, inFlight }: Extract<Command, { do: 'put' }>): Promise<undefined> {
  let next = from
  const putInTurn = async (): Promise<void> => {
    while (next < to) {
      const values = Array.from({ length: Math.min(batchSize, to - next) }, () => ({ data: recordOf(next++) }))
      if (batchSize === 1) await peer.dag.put(values[0], { copies })
      else await peer.dag.putAll(values, { copies })
    }
  }
  await Promise.all(Array.from({ length: inFlight }, putInTurn))
}

async function read(): Promise<undefined> {
  for (const [number, cid] of cids)
    if (!recordOf(number).equals(await buffer(store.cat(cid)))) throw new Error(`${cid} has other bytes`)
}

function heap(): Result {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return { heapBytes: process.memoryUsage().heapUsed }
}

async function perform(command: Command): Promise<Result | undefined> {
  switch (command.do) {
    case 'open':
      return open(command)
    case 'add':
      return add(command)
    case 'put':
      return put(command)
    case 'read':
      return read()
    case 'build':
      nextRoot = await shapes[command.shape](peer, command.size)
      return void (await nextRoot())
    case 'extend':
      return void (await nextRoot())
    case 'publish':
      site = new Site(peer, command)
      return void (await site.publish())
    case 'edit':
    case 'diff':
    case 'update':
      return void (await site[command.do]())
    case 'invite':
      return { invite: (await peer.invite()).line }
    case 'join':
      return void (await peer.join(command.invite))
    case 'status': {
      const { membersAlive, replicas } = await peer.status()
      return { membersAlive, underReplicated: replicas?.underReplicated }
    }
    case 'heap':
      return heap()
    case 'close':
      return void (await peer.close())
    case 'nothing':
      return undefined
  }
}

function totalCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

answerParent<Command, Answer>(async (command) => {
  const before = { ms: performance.now(), cpuMs: totalCpuMs() }
  const result = await perform(command)

  const now = totalCpuMs()
  return { ...result, ms: performance.now() - before.ms, cpuMs: now - before.cpuMs, totalCpuMs: now }
})
