// Moments at which a status once said "safe" without evidence. Real peers; each check follows its cause without a pause.
import assert from 'node:assert/strict'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { test } from 'node:test'
import { bytesOf, clusterOf, eventually, MiB, offline, settle } from '../../../twins/cluster.ts'

const isSafe = ({ safety }) => safety.ok && !safety.copying

function rot(machine) {
  for (const path of machine.blockFiles()) {
    const file = openSync(path, 'r+')
    writeSync(file, 'rotten', 100)
    closeSync(file)
  }
}

test('a machine that has joined is not safe before it has met its cluster, nor while the only pin has one copy', async () => {
  await using machines = await clusterOf([{ copies: 1 }])
  const [a] = machines
  const b = machines.create('b', { copies: 1 })
  await a.peer.add(a.write('file', bytesOf(MiB, 1)), { copies: 2, wait: 1 })
  const { line } = await a.peer.invite()
  a.settings.listen = (await a.peer.status()).addresses.map((address) => address.split('/p2p/')[0])
  {
    await using peer = await offline(b)
    await peer.join(line)
  }
  await a.stop()
  // It has too little room for the pin.
  b.settings.capacity = 1_000
  await b.start()
  assert.partialDeepStrictEqual((await b.peer.status()).safety, { ok: false, unknown: true })
  assert.equal((await b.peer.overview.risk()).verdict, 'unknown')
  await a.start()
  await a.peer.connect((await b.peer.status()).addresses[0])
  await eventually('b knows of the pin', async () => {
    const status = await b.peer.status()
    assert.ok(!isSafe(status), status.safety.message)
    return /1 pin/.test(status.safety.message)
  })
})

for (const kind of ['plain', 'private'])
  test(`rot in a ${kind} folder that nobody can repair ends "safe" when verify returns`, async () => {
    await using machines = await clusterOf([{ copies: 2 }, { copies: 2 }])
    const [a, b] = machines
    b.write('docs/thesis', bytesOf(100_000, 1))
    await b.peer.folders.share(b.at('docs'), { private: kind === 'private' })
    if (kind === 'private') await b.peer.folders.grant('docs', a.id)
    await settle(machines)
    // No file has the earlier version then.
    b.write('docs/thesis', 'shorter')
    await settle(machines)
    for (const machine of machines) assert.ok(isSafe(await machine.peer.status()))
    machines.forEach(rot)
    assert.ok((await b.peer.verify()).problems.length > 0)
    assert.ok((await b.folder('docs')).replication.copies < 2)
    for (const machine of machines) assert.ok(!isSafe(await machine.peer.status()))
  })

for (const [kind, capacity] of [
  ['a whole pin', 1024 * MiB],
  ['a pin of several groups', 32 * MiB],
])
  test(`waiting for copies of ${kind} ends when its blocks are gone`, async () => {
    const slow = { copies: 2, capacity, 'limit.download': 16_384 }
    await using machines = await clusterOf([slow, slow])
    const [a] = machines
    const copying = Promise.withResolvers()
    const onProgress = ({ phase }) => phase === 'copying' && copying.resolve()
    const waiting = a.peer.add(a.write('file', bytesOf(8 * MiB, 1)), { wait: 2, onProgress }).catch((error) => error)
    await copying.promise
    for (const path of a.blockFiles()) rmSync(path)
    rmSync(a.at('file'))
    await a.peer.verify()
    assert.equal((await waiting).code, 'COPIES_UNAVAILABLE')
  })

for (const [kind, sizeBytes] of [
  ['large blocks', 3 * MiB],
  ['small blocks alone', 100],
])
  test(`the only machine is not safe after losing the catalog of ${kind}, until the user collects`, async () => {
    await using machines = await clusterOf([{}])
    const [a] = machines
    await a.peer.add(a.write('file', bytesOf(sizeBytes, 1)))
    const rescued = a.blockFiles()
    await a.stop()
    rmSync(a.at('home/catalog'), { recursive: true })
    for (let starts = 0; starts < 2; starts++) {
      await a.stop()
      await a.start()
      assert.partialDeepStrictEqual((await a.peer.status()).safety, { ok: false })
      assert.equal((await a.peer.overview.risk()).verdict, 'unknown')
      const checks = await Array.fromAsync(a.peer.doctor())
      assert.ok(checks.some(({ check, ok }) => check === 'catalog' && !ok))
    }
    assert.deepEqual(a.blockFiles(), rescued)
    await a.peer.gc()
    assert.deepEqual(a.blockFiles(), [])
    assert.ok(isSafe(await a.peer.status()))
  })

test('wait goes on while the machine that shared a folder is still reading it', async () => {
  await using machines = await clusterOf([{}, {}])
  const [a, b] = machines
  const count = 3_000
  for (let at = 0; at < count; at++) a.write(`tree/${at % 30}/${at}`, `file ${at}`)
  await a.peer.folders.share(a.at('tree'))
  await b.peer.folders.open('tree', b.at('tree'))
  await eventually('the first files are shared', async () => (await b.folder('tree')).files > 0)
  assert.equal((await b.peer.wait({ folder: 'tree' })).folders[0].files, count)
})
