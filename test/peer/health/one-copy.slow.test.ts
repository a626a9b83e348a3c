// With `copies` set to 1 no action is needed, but nothing is called safe.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shortText } from '../../../src/cli/commands/status.ts'
import { bytesOf, clusterOf, eventually, MiB } from '../../twins/cluster.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const says = (machine, pattern) =>
  eventually(`status says ${pattern}`, async () => pattern.test(shortText(await machine.peer.status())))

test('a folder with one copy is not called safe', async () => {
  await using machines = await clusterOf([{ copies: 1 }, { copies: 1 }])
  const [anna, ben] = machines
  anna.writeAll('docs', { note: 'text' })
  await anna.peer.folders.share(anna.at('docs'))

  await says(anna, /^one copy: the folder docs has only one copy/)
  const { safety } = await anna.peer.status()
  assert.equal(safety.ok, true)
  assert.doesNotMatch(safety.message, /safe/)
  await says(ben, /^one copy: content for which 'copies' is 1/)

  await ben.peer.folders.open('docs', ben.at('docs'))
  await says(anna, /^safe: the folder docs is safe on 2 machines/)
})

for (const sizeBytes of [10, 3 * MiB])
  test(`a pin of ${sizeBytes} bytes with one copy is not called safe`, async () => {
    await using machines = await clusterOf([{}])
    const [anna] = machines
    const { cid } = await anna.peer.add(bytesOf(sizeBytes, 1), { copies: 1 })
    await says(anna, /^one copy: content for which 'copies' is 1/)

    await anna.peer.pinRemove(cid)
    await says(anna, /^safe: /)
  })

test('every member knows of a pin with one copy, also one that does not store its record', async () => {
  using machines = await simulatedCluster(5)
  await machines.call(machines[0].peer.add(contentOf('only once'), { copies: 1, wait: 1 }))
  await machines.run(30_000)

  for (const { peer } of machines) {
    const { findings } = await machines.call(peer.status())
    assert.deepEqual(
      findings.map(({ cause }) => cause),
      ['oneCopy'],
    )
  }
})
