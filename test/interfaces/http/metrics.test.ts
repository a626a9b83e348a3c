// Prometheus metrics are well-formed and documented, and the alerts and the dashboard use only existing ones.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Status } from '../../../src/api/peer.ts'
import { metricsOf, metricsText } from '../../../src/interfaces/http/metrics.ts'

const store = { blocks: 7, bytes: 2_048, inlineBytes: 0, fileBytes: 2_048, referencedBytes: 0, pins: 1 }
const workers = [{ name: 'scrub "all"', status: '', errors: 3, failuresInARow: 1 }]
const failures = [{ task: 'delete a block', count: 2 }]
const status: Status = { version: '1.0', home: '/srv/secret', running: true, store, bytesSent: 5, workers, failures }
const metrics = metricsOf(status, { cpuSeconds: 1.5, memoryBytes: 1e8 })

test('metrics use the Prometheus format, and unknown values are omitted', () => {
  const text = metricsText(metrics)
  assert.ok(text.includes('# TYPE potluck_store_blocks gauge\npotluck_store_blocks 7\n'))
  assert.ok(text.includes('# TYPE potluck_sent_bytes_total counter\npotluck_sent_bytes_total 5\n'))
  assert.ok(text.includes('potluck_worker_errors_total{worker="scrub \\"all\\""} 3\n'))
  assert.ok(text.includes('potluck_task_failures_total{task="delete a block"} 2\n'))
  assert.doesNotMatch(text, /potluck_members|undefined|NaN|secret/)
})

test('every metric is documented, and alerts and dashboard use only existing ones', async () => {
  const read = (path: string) => readFile(new URL(`../../../docs/${path}`, import.meta.url), 'utf8')
  const [documented, alerts, dashboard] = await Promise.all(
    ['reference/monitoring.md', 'monitoring/alerts.yaml', 'monitoring/dashboard.json'].map(read),
  )
  for (const { name, help } of metrics) assert.ok(documented!.includes(`| \`${name}\` | ${help} |`), name)
  const known = new Set(metrics.map(({ name }) => name))
  for (const [name] of `${alerts}${dashboard}`.matchAll(/\bpotluck_\w+/g)) assert.ok(known.has(name), name)
})

test('workers of the same name make one series, which has the failures of both', () => {
  const twice = metricsOf({ ...status, workers: [...workers, ...workers] }, { cpuSeconds: 1, memoryBytes: 1 })
  const lines = metricsText(twice).split('\n')
  assert.deepEqual(
    lines.filter((line) => line.startsWith('potluck_worker_errors_total')),
    ['potluck_worker_errors_total{worker="scrub \\"all\\""} 6'],
  )
})
