// Pins that are larger than every member, with real peers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesOf, clusterOf, digest, eventually, MiB, sees } from '../../twins/cluster.ts'

const small = { capacity: 40 * MiB, 'repair.grace': 1_000 }

test('a file larger than every member is spread, streams through a small machine, and survives a loss', async () => {
  await using machines = await clusterOf([{ capacity: 0 }, ...Array(5).fill(small)])
  const [adder, ...holders] = machines
  const content = bytesOf(60 * MiB, 1)
  let peakBytes = 0
  const onProgress = () => {
    peakBytes = Math.max(peakBytes, adder.blockBytes())
  }
  const { cid, held } = await adder.peer.add(adder.write('film', content), { copies: 2, offload: true, onProgress })
  assert.equal(held, 2)
  assert.equal(cid, (await adder.peer.add(adder.at('film'), { onlyHash: true })).cid)
  assert.ok(peakBytes > 0 && peakBytes < 16 * MiB, `${peakBytes} bytes were here at once`)
  assert.equal(adder.blockBytes(), 0)
  for (const holder of holders) assert.ok(holder.blockBytes() > 0 && holder.blockBytes() <= 40 * MiB)
  assert.deepEqual(
    (await Array.fromAsync(holders[0].peer.pinList())).map((pin) => [pin.cid, pin.held]),
    [[cid, 2]],
  )

  await holders[0].stop()
  await sees(adder, 5)
  await eventually('the copies are back', async () => (await adder.peer.status(cid)).held === 2)
  await holders[1].stop()
  const { sources } = await adder.peer.get(cid, { output: adder.at('back') })
  assert.equal(Object.keys(sources).length, 3)
  assert.equal(digest(await adder.cat(cid)), digest(content))
})

test('after too many losses the status names the files that are gone, and the others can be read', async () => {
  await using machines = await clusterOf([{ capacity: 0 }, ...Array(4).fill({ capacity: 16 * MiB })])
  const [adder, ...holders] = machines
  const names = Array.from({ length: 20 }, (_, at) => `album/${at}.jpg`)
  for (const [at, name] of names.entries()) adder.write(`photos/${name}`, bytesOf(1.5 * MiB, at + 1))
  const { cid } = await adder.peer.add(adder.at('photos'), { copies: 1, offload: true })
  assert.equal((await adder.peer.status(cid)).lost, undefined)
  // By chance a member may have got no group.
  holders.sort((a, b) => b.blockBytes() - a.blockBytes())
  await holders[0].stop()
  await sees(adder, 4)
  // Any member may drive the groups that are gone. Until it has noticed the failure too, the verdict is open, and never "safe".
  await eventually('the verdict is known', async () => {
    const { ok, copying, message } = (await adder.peer.status()).safety
    assert.ok(!ok || copying, message)
    return !ok
  })
  await eventually('the loss is noticed', async () => (await adder.peer.status(cid)).lost !== undefined)
  const status = await adder.peer.status(cid)
  assert.equal(status.held, 0)
  assert.deepEqual(status.lost.away, [holders[0].id])
  const readable = names.filter((name) => !status.lost.paths.includes(name))
  assert.ok(readable.length > 0 && readable.length < names.length)
  for (const name of readable)
    assert.equal(digest(await adder.cat(`${cid}/${name}`)), digest(bytesOf(1.5 * MiB, names.indexOf(name) + 1)))
  const { safety, lost } = await adder.peer.status()
  assert.equal(safety.ok, false, safety.message)
  assert.ok(safety.message.includes(status.lost.paths[0]), safety.message)
  assert.deepEqual(lost, [{ name: 'photos', ...status.lost }])
})

test('content that fits stays whole, and its groups follow the pin into the trash and out of the cluster', async () => {
  await using machines = await clusterOf([{ capacity: 0 }, ...Array(4).fill(small)])
  const [adder, ...members] = machines
  const { cid } = await adder.peer.add(adder.write('file', bytesOf(12 * MiB, 2)), { copies: 2, wait: 2 })
  const status = await adder.peer.status(cid)
  assert.ok(status.groups > 4)
  assert.deepEqual(members.map((member) => member.blockBytes() / MiB).sort(), [0, 0, 12, 12])
  await eventually('holders announce it', async () => {
    const found = await Array.fromAsync(adder.peer.find(cid))
    return status.holders.every((holder) => found.some(({ peerId }) => peerId === holder))
  })
  await members[0].peer.pinRemove(cid)
  await members[1].peer.pinRestore(cid)
  await adder.peer.wait()
  assert.equal((await adder.peer.status(cid)).held, 2)
  await members[2].peer.pinRemove(cid, { now: true })
  await eventually('its space is free', async () => {
    for (const { peer } of machines) await peer.gc()
    return machines.every((machine) => machine.blockBytes() === 0)
  })
})

test('groups whose records were lost with their owners are restored, and lost ones are never called safe', async () => {
  const member = { capacity: 32 * MiB, copies: 1 }
  await using machines = await clusterOf([{ capacity: 0, copies: 1 }, member, member, member])
  const [adder, lost, ...holders] = machines
  const content = bytesOf(34 * MiB, 3)
  const { cid } = await adder.peer.add(adder.write('film', content), { copies: 2, offload: true })
  await lost.stop()
  await sees(adder, 3)
  assert.equal((await adder.peer.status()).safety.ok, false)
  for (const holder of holders) await holder.peer.config('capacity', '64MiB')
  await adder.peer.forget(lost.id)
  await eventually('every group is tracked and held again', async () => {
    return (await holders[0].peer.status(cid).catch(() => undefined))?.held === 2
  })
  assert.deepEqual(
    holders.map((holder) => holder.blockBytes() / MiB),
    [34, 34],
  )
})
