// Measures records in a cluster of three local processes: the throughput of 100-byte quorum writes and reads, their
// latency at half that load, the delay of watch notifications, and the time to detect a killed member. The baselines
// are durable writes to one catalog, and echo requests over the same connections.
import { join } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { systemRandom } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'
import { newSecret } from '../../network/p2p/secrets/keys.ts'
import { p99 } from './load.ts'
import type { RecordsAnswer, RecordsCommand, Work } from './records-role.ts'
import { type BenchOptions, type BenchResult, figure, figureBeside } from './report.ts'
import { Role } from './role.ts'

const inFlight = 64
const warmUpMs = 2_000
const durationMs = 3_000
const capacity = 100e9
const news = { perSecond: 50, durationMs: 4_000, waitMs: 10_000 }

type MemberRole = Role<RecordsCommand, RecordsAnswer>

interface Member {
  role: MemberRole
  peer: PeerId
}

interface Cluster extends Disposable {
  members: Member[]
  /** Starts one more member, and waits until all members know each other. */
  join(name: string, capacity: number): Promise<Member>
}

export async function benchRecords({ directory, runs, signal, say }: BenchOptions): Promise<BenchResult> {
  const figures = emptyFigures()
  for (let run = 0; run < runs; run++) {
    say(`run ${run + 1} of ${runs}`)
    using cluster = startCluster(join(directory, `cluster-${run}`), signal)
    for (const name of ['a', 'b', 'c']) await cluster.join(name, capacity)
    await measureLoad(cluster.members[0]!.role, figures)
    await measureWatchDelay(cluster, figures)
    await measureFailureDetection(cluster, figures)
  }
  return { bench: 'records', figures: Object.values(figures) }
}

function emptyFigures() {
  return {
    writes: figureBeside(`quorum writes, ${inFlight} in flight`, 'writes/s', 'durable writes to one catalog'),
    reads: figureBeside(`quorum reads, ${inFlight} in flight`, 'reads/s', 'bare requests and answers'),
    writesSlowest: figure('quorum writes at half that load, p99', 'ms'),
    readsSlowest: figure('quorum reads at half that load, p99', 'ms'),
    writesAlone: figureBeside('quorum writes, one at a time', 'writes/s', 'durable writes to one catalog'),
    readsAlone: figureBeside('quorum reads, one at a time', 'reads/s', 'bare requests and answers'),
    newsAtOwners: figure('until watchers at owners hear of a write, p99', 'ms'),
    newsAtOthers: figure('until a watcher at a member that holds nothing hears of a write, p99', 'ms'),
    noticed: figure('until a killed member is shown dead by all', 's'),
  }
}

type Figures = ReturnType<typeof emptyFigures>

async function measureLoad(member: MemberRole, figures: Figures): Promise<void> {
  const closedLoopRate = async (work: Work, lanes: number, forMs = durationMs) =>
    (await member.ask({ do: 'closed', work, inFlight: lanes, durationMs: forMs })).perSecond!
  const p99LatencyMs = async (work: Work, perSecond: number) =>
    p99((await member.ask({ do: 'open-loop', work, perSecond, durationMs })).tookMs!)

  // Warm up.
  for (const work of ['write', 'read'] as const) await closedLoopRate(work, inFlight, warmUpMs)

  const { writes, reads, writesAlone, readsAlone, writesSlowest, readsSlowest } = figures
  const loads = [
    { work: 'write', baseline: 'table', parallel: writes, serial: writesAlone, latency: writesSlowest },
    { work: 'read', baseline: 'echo', parallel: reads, serial: readsAlone, latency: readsSlowest },
  ] as const
  for (const { work, baseline, parallel, serial, latency } of loads) {
    parallel.ceiling.values.push(await closedLoopRate(baseline, inFlight))
    const perSecond = await closedLoopRate(work, inFlight)
    parallel.values.push(perSecond)

    latency.values.push(await p99LatencyMs(work, perSecond / 2))

    serial.ceiling.values.push(await closedLoopRate(baseline, 1))
    serial.values.push(await closedLoopRate(work, 1))
  }
}

async function measureWatchDelay(cluster: Cluster, figures: Figures): Promise<void> {
  const [writer, ...owners] = cluster.members as [Member, ...Member[]]
  const nonOwner = await cluster.join('d', 0)

  for (const { role } of [...owners, nonOwner]) await role.ask({ do: 'watch' })
  const { tookMs } = await writer.role.ask({ do: 'open-loop', work: 'news', ...news })

  const notificationDelaysOf = ({ role }: Member) =>
    role.ask({ do: 'watched', count: tookMs!.length, waitMs: news.waitMs }).then(({ tookMs: took }) => took!)
  const atOwners = await Promise.all(owners.map(notificationDelaysOf))
  figures.newsAtOwners.values.push(p99(atOwners.flat()))
  figures.newsAtOthers.values.push(p99(await notificationDelaysOf(nonOwner)))
}

async function measureFailureDetection({ members }: Cluster, figures: Figures): Promise<void> {
  const [first, second, killed] = members as [Member, Member, Member]
  const { peer } = killed
  const notices = [first, second].map(({ role }) => role.ask({ do: 'notice', peer }))

  const killedMs = systemClock.nowMs()
  killed.role[Symbol.dispose]()

  const noticedMs = (await Promise.all(notices)).map((notice) => notice.noticedMs!)
  figures.noticed.values.push((Math.max(...noticedMs) - killedMs) / 1_000)
}

export function startCluster(directory: string, signal: AbortSignal): Cluster {
  const stack = new DisposableStack()
  const members: Member[] = []
  const secret = Buffer.from(newSecret(systemRandom)).toString('base64')
  const bootstrap: string[] = []

  return {
    members,
    async join(name, capacity) {
      const role: MemberRole = stack.use(new Role('records-role', signal))
      const place = { home: join(directory, name), secret, bootstrap, zone: name, capacity }
      const { peer, address } = await role.ask({ do: 'open', ...place })

      const member = { role, peer: peer! }
      members.push(member)
      bootstrap.push(address!)
      await Promise.all(members.map((each) => each.role.ask({ do: 'gather', members: members.length })))
      return member
    },
    [Symbol.dispose]: () => stack.dispose(),
  }
}
