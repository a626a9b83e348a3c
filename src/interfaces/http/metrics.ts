// A peer's metrics for Prometheus. They identify no content and no other machine, so scraping needs no token, except
// through a reverse proxy or the remote API. They are documented in docs/reference/monitoring.md.
import type { FastifyInstance } from 'fastify'
import { problemKinds } from '../../api/alerts.ts'
import type { Peer } from '../../api/operations.ts'
import type { Status } from '../../api/peer.ts'

type Sample = readonly [value: number | boolean | undefined, labels?: Record<string, string>]

interface Metric {
  name: string
  /** The HELP text. The TYPE follows from `name`: a counter if it ends in `_total`, otherwise a gauge. */
  help: string
  samples: readonly Sample[]
}

/** Resource usage of the process. */
export interface ProcessUse {
  cpuSeconds: number
  memoryBytes: number
}

export function serveMetrics(app: FastifyInstance, peer: Pick<Peer, 'status'>): void {
  app.get('/metrics', async (_request, reply) => {
    const { user, system } = process.cpuUsage()
    const use = { cpuSeconds: (user + system) / 1e6, memoryBytes: process.memoryUsage.rss() }
    const metrics = metricsOf(await peer.status(), use)

    return await reply.type('text/plain; version=0.0.4').send(metricsText(metrics))
  })
}

const single = (name: string, value: Sample[0], help: string): Metric => ({ name, help, samples: [[value]] })

export function metricsOf(status: Status, { cpuSeconds, memoryBytes }: ProcessUse): Metric[] {
  return [
    ...healthMetrics(status),
    ...storageMetrics(status),
    ...backlogMetrics(status),
    ...recordMetrics(status),
    ...networkMetrics(status),
    ...gatewayMetrics(status),
    ...failureMetrics(status),
    single('process_cpu_seconds_total', cpuSeconds, 'CPU time'),
    single('process_resident_memory_bytes', memoryBytes, 'resident memory'),
  ]
}

function healthMetrics(status: Status): Metric[] {
  const { waiting, problems } = status
  const problemCounts = problemKinds.map((kind): Sample => {
    const count = problems?.filter((problem) => problem.kind === kind).length
    return [count, { kind }]
  })

  return [
    { name: 'potluck_info', help: 'running version', samples: [[1, { version: status.version }]] },
    single('potluck_uptime_seconds', status.uptimeSeconds, 'time since the peer started'),
    single(
      'potluck_safe',
      status.safety?.ok && !status.safety.unknown,
      '1 if the status is safe or not yet safe, 0 if it is not safe or not known yet; members only',
    ),
    { name: 'potluck_problems', help: 'current problems of each kind', samples: problemCounts },
    single(
      'potluck_pins_waiting',
      waiting?.pins,
      'under-replicated pins in the cluster that cannot currently get more replicas',
    ),
    single('potluck_members', status.members, 'cluster members'),
    single('potluck_members_alive', status.membersAlive, 'members that respond'),
  ]
}

function storageMetrics({ store, replicas }: Status): Metric[] {
  return [
    single('potluck_store_blocks', store.blocks, 'blocks in the store'),
    single('potluck_store_bytes', store.bytes, 'bytes in the store'),
    single('potluck_capacity_bytes', replicas?.capacity, 'storage offered to the cluster'),
    single('potluck_held_bytes', replicas?.heldBytes, 'bytes held for the cluster'),
    single('potluck_reserved_bytes', replicas?.reservedBytes, 'bytes reserved but not yet fetched'),
    single('potluck_pins_held', replicas?.pins, 'pins held by this peer'),
    single('potluck_pins_driven', replicas?.driven, 'pins whose replication this peer coordinates'),
    single('potluck_pins_short', replicas?.underReplicated, 'coordinated pins that are under-replicated'),
  ]
}

function recordMetrics(status: Status): Metric[] {
  return [
    single('potluck_records', status.records, 'records stored by this peer'),
    single('potluck_hints', status.hints, 'writes held for offline members'),
    single('potluck_partitions_to_hand_over', status.partitionsToHandOver, 'record partitions awaiting handoff'),
  ]
}

function networkMetrics(status: Status): Metric[] {
  const { relaying } = status

  return [
    single('potluck_connections', status.connections, 'connections to other peers'),
    single('potluck_connections_relayed', status.connectionsRelayed, 'connections that use a relay'),
    single('potluck_dht_servers', status.dhtServers, 'servers in the DHT routing table'),
    single('potluck_sent_bytes_total', status.bytesSent, 'content bytes sent'),
    single('potluck_received_bytes_total', status.bytesReceived, 'content bytes received'),
    single('potluck_relay_reservations', relaying?.reservations, 'peers with a reservation on this relay'),
    single('potluck_relay_circuits', relaying?.circuits, 'connections relayed by this peer'),
    single('potluck_relay_bytes_total', relaying?.relayedBytes, 'bytes relayed'),
  ]
}

function gatewayMetrics({ gateways = [] }: Status): Metric[] {
  const perGateway = (name: string, field: 'running' | 'bytesSent' | 'displaced' | 'blocksAhead', help: string) => ({
    name,
    help,
    samples: gateways.map((gateway): Sample => [gateway[field], { gateway: gateway.kind }]),
  })
  const responses = gateways.flatMap(({ kind, responses }) =>
    responses.map(({ status, count }): Sample => [count, { gateway: kind, status: `${status}` }]),
  )

  return [
    { name: 'potluck_gateway_responses_total', help: 'responses per gateway and status', samples: responses },
    perGateway('potluck_gateway_sent_bytes_total', 'bytesSent', 'content bytes sent'),
    perGateway('potluck_gateway_requests', 'running', 'running requests'),
    perGateway('potluck_gateway_displaced_total', 'displaced', 'requests ended to admit others'),
    perGateway('potluck_gateway_read_ahead_blocks', 'blocksAhead', 'blocks held in advance'),
  ]
}

function failureMetrics({ workers = [], failures = [] }: Status): Metric[] {
  return [
    {
      name: 'potluck_worker_errors_total',
      help: 'failed steps per background worker',
      samples: workers.map(({ name, errors }) => [errors, { worker: name }]),
    },
    {
      name: 'potluck_worker_failures',
      help: 'consecutive failed steps per background worker',
      samples: workers.map(({ name, failuresInARow }) => [failuresInARow, { worker: name }]),
    },
    {
      name: 'potluck_task_failures_total',
      help: 'failures to store, replicate or delete that no caller received, per task',
      samples: failures.map(({ task, count }) => [count, { task }]),
    },
  ]
}

function backlogMetrics({ peerId, short, receiving, replicas }: Status): Metric[] {
  const ownBacklog = receiving?.find((member) => member.peerId === peerId)

  return [
    single(
      'potluck_cluster_pins_short',
      short?.pins,
      'pins in the cluster with fewer copies online than are wanted and possible',
    ),
    single(
      'potluck_cluster_folders_short',
      short?.folders,
      'folders in the cluster with fewer copies online than are wanted and possible',
    ),
    single(
      'potluck_cluster_uncounted',
      short && (short.uncounted ?? 0),
      'pins and folders in the cluster whose number of copies is not known yet',
    ),
    single(
      'potluck_to_receive_bytes',
      receiving && (ownBacklog?.bytes ?? 0),
      'size of the copies that this peer has accepted and not completed',
    ),
    single(
      'potluck_members_to_compare',
      receiving && (ownBacklog?.membersToCompare ?? 0),
      'members from which this peer has yet to receive records',
    ),
    single(
      'potluck_to_hand_over_bytes',
      replicas?.bytesToHandOver,
      'content that this leaving peer has yet to hand off',
    ),
  ]
}

/** Renders the Prometheus text format, omitting samples with unknown values. */
export function metricsText(metrics: readonly Metric[]): string {
  const lines: string[] = []

  for (const { name, help, samples } of metrics) {
    const knownSamples = samples.filter(([value]) => value !== undefined)
    if (knownSamples.length === 0) continue

    const type = name.endsWith('_total') ? 'counter' : 'gauge'
    lines.push(`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`)

    // Prometheus keeps only one of several lines with the same labels, so they are added up.
    for (const [labels, same] of Map.groupBy(knownSamples, ([, labels = {}]) => labelsText(labels))) {
      const total = same.reduce((sum, [value]) => sum + Number(value), 0)
      lines.push(`${name}${labels} ${total}`)
    }
  }

  return `${lines.join('\n')}\n`
}

function labelsText(labels: Record<string, string>): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${text.replace(/[\\"]/g, '\\$&')}"`)
  return pairs.length > 0 ? `{${pairs.join(',')}}` : ''
}
