// Bursts of small pins in a cluster with the last release.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { eachOf } from '../../src/base/parallel.ts'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { Machine, MiB, randomText } from './old-cluster.ts'
import { ok } from './peers.ts'

const skip = (await lacksRelease(lastRelease)) ?? false

test('records of both releases reach every member, although holders are killed during the bursts', {
  skip,
}, async () => {
  await using release = await installRelease(lastRelease)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const machines = [new Machine('old', old), new Machine('new', present), new Machine('newer', present)]
  const [earlier, later, third] = machines
  for (const machine of machines) await machine.join(machine === earlier ? undefined : earlier, 1024 * MiB)
  await ok(third, 'wait')
  const records = new Map()
  const burst = ({ api }, killed) =>
    eachOf(Array(80).keys(), 16, async (index) => {
      const record = randomText(1024)
      records.set((await api.add(Readable.from([Buffer.from(record)]))).cid, record)
      if (index === 40) await killed.restart('SIGKILL')
    })
  await burst(earlier, third)
  await burst(later, earlier)
  for (const machine of machines) await ok(machine, 'wait')
  await Promise.all(machines.map(({ peer }) => peer.end('SIGKILL')))
  for (const machine of machines) {
    await machine.start()
    await ok(machine, 'gc')
    for (const [cid, record] of records) assert.equal(await text(machine.api.cat(cid)), record)
    await machine.peer.end('SIGKILL')
  }
})
