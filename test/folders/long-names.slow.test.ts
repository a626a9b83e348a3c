// Names of more than 255 bytes, and paths that no folder can hold, between whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { streamOf } from '../../src/lab/sim/peer/program.ts'
import { client } from '../peer/buckets/buckets.ts'
import { householdOf, minuteMs } from '../peer/idle/household.ts'

const long = '文'.repeat(255)

async function twoMachines(context, options) {
  const house = await householdOf({ folders: 1, capacities: [1e9, 1e9], ...options })
  context.after(() => house[Symbol.dispose]())
  const [a, b] = house.map((machine) => {
    const { files } = machine.disks[0]
    const textAt = (path) => [path.slice('/f0/'.length), `${Buffer.from(files.bytesAt(path))}`]
    return Object.assign(machine, {
      files,
      save: (path, text) => files.put(`/f0/${path}`, Buffer.from(text)),
      put: (path, text) => house.call(machine.peer.folders.put('f0', path, streamOf(Buffer.from(text)))),
      tree: () =>
        Object.fromEntries(
          files
            .filesBelow('/f0')
            .filter((path) => !/keep$|\.potluck/.test(path))
            .map(textAt),
        ),
      status: async () => (await house.call(Array.fromAsync(machine.peer.folders.status('f0'))))[0],
      risk: async () => (await house.call(machine.peer.overview.risk())).verdict,
    })
  })
  return { a, b, house, call: house.call, rest: () => house.run(minuteMs) }
}

for (const isPrivate of [false, true])
  test(`long names and their conflicts are shared in a ${isPrivate ? 'private' : 'plain'} folder`, async (context) => {
    const { a, b, rest } = await twoMachines(context, { isPrivate })
    a.save(`${long}/${long}`, 'from a')
    b.save(`${long}/${long}`, 'from b')
    await a.put('é'.repeat(255), 'put')
    await assert.rejects(a.put('é'.repeat(256), 'put'), { code: 'NAME_INVALID' })
    await rest()
    assert.deepEqual(a.tree(), b.tree())
    assert.deepEqual(Object.values(a.tree()).sort(), ['from a', 'from b', 'put'])
  })

test('an entry that no folder can hold is reported, and other files keep synchronizing', async (context) => {
  const { a, b, rest } = await twoMachines(context)
  const impossible = ['x'.repeat(1_025), '\ud800']
  for (const name of [...impossible, 'x'.repeat(1_024)]) a.save(name, 'text')
  a.save('short', 'short')
  await assert.rejects(a.put('\udc00', 'put'), { code: 'NAME_INVALID' })
  await rest()
  assert.equal(b.tree().short, 'short')
  assert.deepEqual((await a.status()).problems.map(({ path }) => path).sort(), impossible)
  for (const name of impossible) a.files.delete(`/f0/${name}`)
  await rest()
  assert.deepEqual((await a.status()).problems, [])
})

for (const lean of [false, true])
  test(`a ${lean ? 'lean ' : ''}disk that cannot hold a name reports it, and nothing is lost`, async (context) => {
    const { a, b, house, call, rest } = await twoMachines(context)
    b.files.nameBytesMax = 255
    if (lean) await call(b.peer.folders.set('f0', { lean }))
    a.save('album/photo', 'photo')
    await rest()
    a.files.rename('/f0/album', `/f0/${long}`)
    a.save(`new/${long}`, 'new')
    a.save('short', 'short')
    await rest()
    await call(b.peer.folders.scan('f0'))
    await rest()
    assert.deepEqual(b.tree(), { short: 'short' })
    assert.match(JSON.stringify(await b.status()), /too long for this disk/)
    assert.deepEqual(a.tree(), { [`${long}/photo`]: 'photo', [`new/${long}`]: 'new', short: 'short' })
    // A lean machine has only what is in its directory.
    assert.equal((await a.risk()) === 'loss', lean)
    if (!lean) house.cluster.crash(a.sim, { power: true })
    await call(b.peer.folders.move('f0', long, 'back'))
    await call(b.peer.folders.move('f0', `new/${long}`, 'new/file'))
    await rest()
    assert.deepEqual(b.tree(), { 'back/photo': 'photo', 'new/file': 'new', short: 'short' })
    assert.doesNotMatch(JSON.stringify(await b.status()), /too long/)
  })

test('S3 reaches a long name from a disk, and keeps escaping those that it creates', async (context) => {
  const { a, b, call, rest } = await twoMachines(context)
  const bucket = client(b, 'f0')
  const sizeOf = async (key) => (await call(bucket.head(key)))?.sizeBytes
  a.save(`d/${long}/one`, '1')
  await rest()
  assert.equal(await sizeOf(`d/${long}/one`), 1)
  for (const name of ['one', 'two']) await call(bucket.put(`d/${long}/${name}`, '22'))
  await rest()
  assert.deepEqual(a.tree(), { [`d/${long}/one`]: '22', [`d/${long}/two`]: '22' })
  assert.deepEqual(await call(bucket.keys({ prefix: 'd' })), Object.keys(a.tree()))
  await call(bucket.put(long, '333'))
  a.save(long, '4444')
  await rest()
  assert.deepEqual([await sizeOf(long), await call(bucket.keys({ prefix: '文' }))], [3, [long]])
  await call(bucket.delete(long))
  assert.deepEqual([await sizeOf(long), await call(bucket.keys({ prefix: '文' }))], [4, [long]])
})

test('a folder with a name of 300 characters gets its copies', async (context) => {
  const { a, call, rest } = await twoMachines(context)
  const name = 'n'.repeat(300)
  await call(a.peer.folders.close('f0'))
  await call(a.peer.folders.share('/f0', { name }))
  await rest()
  const [{ replication }] = await call(Array.fromAsync(a.peer.folders.status(name)))
  assert.equal(replication.copies, 2)
})
