// A child process of `bench records`: one member of a local cluster. On its parent's command it writes, reads or
// watches records, or waits to detect a dead member.
import { systemClock } from '../../base/clock.ts'
import { silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { linksOf } from '../../content/files/unixfs/links.ts'
import type { Records } from '../../content/records/records.ts'
import { openStore } from '../../content/store/open.ts'
import { openCalls } from '../../core/calls/calls.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Membership, Table } from '../../core/ports.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import { secretsOf } from '../../network/p2p/secrets/secrets.ts'
import { openCluster } from '../../peer/node/cluster.ts'
import { countBuffersAsHeap } from '../../peer/node/heap.ts'
import { closedLoop, openLoop } from './load.ts'
import { until } from './others/program.ts'
import { answerParent } from './role.ts'

/**
 * The operation to repeat. `swap` and `create` are compare-and-sets, and `news` is a watched write. `table` and `echo`
 * are the baselines for writes and reads.
 */
export type Work = 'write' | 'swap' | 'create' | 'read' | 'news' | 'table' | 'echo'

export type RecordsCommand =
  /** Starts the member. `secret` is the cluster secret in base64. */
  | { do: 'open'; home: string; secret: string; bootstrap: string[]; zone: string; capacity: number }
  /** Waits until this number of members is alive and the ring has settled. */
  | { do: 'gather'; members: number }
  | { do: 'closed'; work: Work; inFlight: number; durationMs: number }
  | { do: 'open-loop'; work: Work; perSecond: number; durationMs: number }
  | { do: 'watch' }
  /** Waits at most `waitMs` for `count` watch notifications. */
  | { do: 'watched'; count: number; waitMs: number }
  /** Waits until this member considers `peer` dead. */
  | { do: 'notice'; peer: PeerId }

export interface RecordsAnswer {
  peer?: PeerId
  address?: string
  perSecond?: number
  /** The latency of each operation or notification. */
  tookMs?: number[]
  /** When the member was seen dead. Wall-clock times are comparable, because all processes are on one machine. */
  noticedMs?: number
}

interface BenchMember {
  address: string
  membership: Membership
  records: Pick<Records, 'get' | 'put' | 'watch' | 'status'>
  /** A table of this member's store. */
  table: Table
  /** A protocol whose response repeats the request. */
  echo: Calls
}

const copies = 3
const valueBytes = 100
const value = new Uint8Array(valueBytes).fill(120)
const newsPrefix = 'news/'

let openedMember: BenchMember | undefined
const operationCounts: Record<Work, number> = { write: 0, swap: 0, create: 0, read: 0, news: 0, table: 0, echo: 0 }
let lockVersion = 'none'
const notificationDelaysMs: number[] = []

countBuffersAsHeap()
answerParent(answer)

async function answer(command: RecordsCommand): Promise<RecordsAnswer> {
  if (command.do === 'open') {
    openedMember = await openMember(command)
    return { peer: openedMember.membership.self, address: openedMember.address }
  }

  const member = openedMember!
  switch (command.do) {
    case 'gather':
      await until(`${command.members} members know each other`, async () => haveMet(member, command.members))
      return {}
    case 'closed':
      return { perSecond: await closedLoop(systemClock, command, () => work(member, command.work)) }
    case 'open-loop':
      return { tookMs: await openLoop(systemClock, command, () => work(member, command.work)) }
    case 'watch':
      member.records.watch(newsPrefix, ({ winner }) => {
        const writtenMs = Number(Buffer.from(winner?.value ?? []).toString())
        notificationDelaysMs.push(systemClock.nowMs() - writtenMs)
      })
      return {}
    case 'watched':
      return { tookMs: await watched(command.count, command.waitMs) }
    case 'notice':
      await until('a killed member is marked dead', async () => {
        return member.membership.member(command.peer)?.liveness === 'dead'
      })
      return { noticedMs: systemClock.nowMs() }
  }
}

/** Opens a member with a real store on disk and real loopback sockets. */
async function openMember(command: RecordsCommand & { do: 'open' }): Promise<BenchMember> {
  const { home, secret, bootstrap, zone, capacity } = command
  const common = { clock: systemClock, random: systemRandom, log: silentLog }

  // The scope is never closed, because the parent kills this process.
  const scope = new Scope()
  const store = scope.use(await openStore({ ...common, linksOf }, { directory: home }))

  const secrets = secretsOf({ kind: 'member', bytes: Buffer.from(secret, 'base64') })
  const host = scope.use(
    await openHost(
      { ...common, datastore: store.table('libp2p') },
      {
        identity: await newIdentity(),
        listen: ['/ip4/127.0.0.1/tcp/0'],
        bootstrap,
        network: { kind: 'private', secrets },
        mdns: false,
      },
    ),
  )

  const tables = { members: store.table('members'), records: store.table('records') }
  const { network, broadcast, signer, admission } = host
  const { members, records } = scope.use(
    await openCluster(
      { ...common, network, broadcast, signer, admission, tables },
      { zone, capacity, copies, isInvited: bootstrap.length > 0 },
    ),
  )

  const echo = await openCalls(
    { ...common, network },
    { protocol: '/potluck/bench-echo/1.0.0', answer: async (request) => request },
  )

  return { address: network.addresses()[0]!, membership: members, records, table: store.table('bench'), echo }
}

function haveMet({ membership, records }: BenchMember, count: number): boolean {
  const members = membership.view().members.map(({ peer }) => membership.member(peer))
  const others = members.filter((member) => member?.peer !== membership.self)
  const areOthersAlive = others.every((member) => member?.liveness === 'alive' && membership.proven(member.peer))

  return members.length === count && areOthersAlive && records.status().ringsUnsettled === 0
}

async function work({ membership, records, table, echo }: BenchMember, what: Work): Promise<unknown> {
  const index = operationCounts[what]++
  switch (what) {
    case 'write':
      return await records.put(`bench/${index}`, value, { w: 'quorum' })
    case 'swap':
      lockVersion = (await records.put('name/lock', value, { ifVersion: lockVersion })).version
      return lockVersion
    case 'create':
      return await records.put(`name/lock-${index}`, value, { ifVersion: 'none' })
    case 'read':
      return await records.get(`bench/${index % operationCounts.write}`, { r: 'quorum' })
    case 'news': {
      const text = String(systemClock.nowMs()).padEnd(valueBytes)
      return await records.put(`${newsPrefix}${index}`, Buffer.from(text), { w: 'quorum' })
    }
    case 'table':
      return await table.write([{ put: String(index), value }])
    case 'echo': {
      const others = membership.members().filter(({ peer }) => peer !== membership.self)
      return await echo.call(others[index % others.length]!.peer, value)
    }
  }
}

/** The latency of each watch notification. A missing notification counts as `waitMs`. */
async function watched(count: number, waitMs: number): Promise<number[]> {
  // Updates that are still missing are counted below.
  await until('all updates have arrived', async () => notificationDelaysMs.length >= count, waitMs).catch(() => {})

  const missing = Math.max(0, count - notificationDelaysMs.length)
  return [...notificationDelaysMs, ...Array.from({ length: missing }, () => waitMs)]
}
