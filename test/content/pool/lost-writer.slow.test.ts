// The only machine with a folder open is lost after the records name its new manifests, and before a holder has them.
// Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Holder } from '../../../src/content/pins/holder/holder.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { dayMs, fileOf, worldOf } from './world.ts'

const { name } = poolFolder
const photos = ['first', 'second'].map((title) => ({ title, ...fileOf(title, 1_000) }))

for (const isPrivate of [false, true])
  for (const role of ['whole', 'lean'])
    test(`the next machine opens all that was proven of a ${isPrivate ? 'private' : 'plain'} folder: ${role}`, async (t) => {
      using world = await worldOf([{ role: 'whole' }, {}, {}, { capacity: 0 }], { isPrivate })
      const [[writer, nas, , next], { cluster, call, pass }] = [world, world]
      if (isPrivate) await call(writer.program.peer.folders.grant(name, next.peer.peer))
      for (const { title, bytes } of photos) await call(writer.program.put(title, bytes))
      await call(writer.program.peer.folders.snapshot(name, 'before'))
      await pass()
      t.mock.method(Holder.prototype, 'hold', async () => ({ state: 'fetching', doneBytes: 0 }))
      writer.disk.write('interrupted', 'text', { isPrivate: false })
      await cluster.time.run(10_000)
      cluster.wipe(writer.peer)
      t.mock.restoreAll()
      await pass()
      await call(nas.program.peer.forget(writer.peer.peer))
      await pass()

      const { peer } = next.program
      await call(next.program.open({ ...poolFolder, isPrivate }, role))
      await pass(0, 4)
      await call(next.program.put('later', fileOf('later').bytes))
      await pass(2 * dayMs, 5)
      for (const { title, text } of photos)
        assert.equal(`${Buffer.concat(await call(Array.fromAsync(peer.cat(`${name}/${title}`))))}`, text)
      assert.partialDeepStrictEqual(await call(Array.fromAsync(peer.folders.snapshots(name))), [{ label: 'before' }])
      const [{ replication }] = await call(Array.fromAsync(peer.folders.status(name)))
      assert.equal(replication.state, 'safe', replication.why)
    })
