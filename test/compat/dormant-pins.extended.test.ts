// More pins than stay in memory, in a cluster with the last release. It has more members than copies.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { eachOf } from '../../src/base/parallel.ts'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, Machine, MiB, randomText } from './old-cluster.ts'
import { ok } from './peers.ts'

const skip = (await lacksRelease(lastRelease)) ?? false

test('dormant pins and a feed are repaired onto an older member, and survive its upgrade', { skip }, async () => {
  await using release = await installRelease(lastRelease)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const machines = [new Machine('old', old), ...['writer', 'second', 'third'].map((name) => new Machine(name, present))]
  const [older, writer, second, third] = machines
  for (const machine of machines) await machine.join(machine === older ? undefined : older, 1024 * MiB)
  await ok(third, 'wait')

  const records = new Map()
  const apis = [older.api, writer.api]
  await eachOf(Array(2_000).keys(), 32, async (index) => {
    const record = randomText(256)
    records.set((await apis[index % 2].add(Readable.from([Buffer.from(record)]))).cid, record)
  })
  await ok(writer, 'wait')

  const feed = []
  for (let at = 0; at < 10; at++) {
    const before = feed.at(-1)
    const entry = Buffer.from(JSON.stringify({ at, before: before ? { '/': before } : null }))
    feed.push((await writer.api.dag.put(Readable.from([entry]), { replaces: before, wait: 3 })).cid)
  }

  await second.restart('SIGKILL')
  await writer.peer.end('SIGKILL')
  await eventually('the writer is forgotten', () => ok(third, 'forget', writer.peer.peerId))
  await eventually('every pin is on the three that are left', async () => {
    const pins = await second.pins()
    assert.ok(pins.length > records.size)
    assert.equal(pins.filter(({ held, holders }) => held < 3 || holders.includes(writer.peer.peerId)).length, 0)
  })

  await Promise.all([second, third].map(({ peer }) => peer.end('SIGKILL')))
  await older.restart('SIGKILL', present)
  await ok(older, 'gc')
  const { api } = older
  await eachOf(records, 16, async ([cid, record]) => assert.equal(await text(api.cat(cid)), record))
  assert.equal((await api.stat(feed.at(-1), { offline: true })).local, true)
})
