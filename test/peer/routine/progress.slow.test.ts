// What `status` and the metrics show while members come and go, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shortText } from '../../../src/cli/commands/status.ts'
import { metricsOf, metricsText } from '../../../src/interfaces/http/metrics.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

async function withPins(size) {
  const machines = await simulatedCluster(size)
  for (let at = 0; at < 12; at++) await machines.call(machines[0].peer.add(contentOf(`${at}`), { wait: 3 }))

  return machines
}

test("every member counts the pins that lack an absent member's copy", async () => {
  using machines = await withPins(5)
  const { call } = machines
  const { pins } = (await call(machines[4].peer.status())).replicas
  machines.freeze(4)
  await machines.run(60_000)

  for (const { peer } of machines.slice(0, 4)) {
    const status = await call(peer.status())
    assert.match(shortText(status), new RegExp(`short of copies on online machines: ${pins} pins`))
    assert.ok(metricsText(metricsOf(status, {})).includes(`\npotluck_cluster_pins_short ${pins}\n`))
  }

  await machines.thaw()
  assert.deepEqual((await call(machines[0].peer.status())).short, { pins: 0, folders: 0, isPartial: false })
})

test('another member shows the progress of a join', async () => {
  using machines = await withPins(3)
  const { call, cluster } = machines
  const sim = cluster.add({ capacity: 100e9 })
  machines.push({ sim })
  await cluster.startAll([sim])

  let seen = ''
  for (let polls = 0; polls < 500 && !seen.includes('of content'); polls++) {
    seen += shortText(await call(machines[0].peer.status()))
    await machines.run(10)
  }
  assert.match(seen, /has yet to receive records from \d/)
  assert.match(seen, new RegExp(`${sim.peer} has yet to receive .*up to \\d+ B of content`))

  await machines.run(60_000)
  assert.deepEqual((await call(machines[0].peer.status())).receiving, [])
})

test('a restart says that it has cancelled a leave', async () => {
  using machines = await withPins(4)
  const { call, cluster, 0: leaver } = machines
  const stop = new AbortController()
  await assert.rejects(call(leaver.peer.leave({ signal: stop.signal, onProgress: () => stop.abort() })))
  assert.match(shortText(await call(leaver.peer.status())), /still to hand off/)
  assert.equal((await call(leaver.peer.stopCheck())).reasons[0].kind, 'leaving')

  for (const isSaid of [true, false]) {
    await call(cluster.stop(leaver.sim))
    await cluster.startAll([leaver.sim])
    assert.equal(shortText(await call(leaver.peer.status())).includes('has cancelled'), isSaid)
  }
})
