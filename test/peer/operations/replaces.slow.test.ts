// `replaces` on whole peers in virtual time, with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { copy, remove } from '../../../src/peer/kubo/files/changes.ts'
import { contentOf, simulatedCluster, textOf } from '../silence/cluster.ts'

async function open(size) {
  const machines = await simulatedCluster(size)
  const list = (options) => machines.call(Array.fromAsync(machines[0].peer.pinList(options), ({ cid }) => cid))
  let posts = 0

  return Object.assign(machines, {
    /** Appends a post to `previous`, and replaces that. */
    append: (previous, options = {}, writer = machines[0]) => {
      const post = { number: posts++, previous: previous ? CID.parse(previous.cid) : null }
      return machines.call(writer.peer.dag.putValue(post, { replaces: previous?.cid, ...options }))
    },
    async expect({ pinned, trash = [] }) {
      const cidsOf = (pins) => new Set(pins.map(({ cid }) => cid))
      assert.deepEqual([new Set(await list()), new Set(await list({ removed: true }))], [cidsOf(pinned), cidsOf(trash)])
    },
  })
}

test('a feed keeps one pin, no trash, and all its copies', async () => {
  using machines = await open(5)
  const { append, call, run } = machines
  const first = await append()
  let head = first
  for (let count = 0; count < 6; count++) {
    head = await append(head, {}, machines[count % 2])
    assert.equal(head.note, undefined)
    await machines.expect({ pinned: [head] })
  }

  await run(60_000)
  for (const { peer } of machines) await call(peer.gc())
  const { holders } = await call(machines[0].peer.status(head.cid))
  const having = machines.filter(({ sim, store }) => holders.includes(sim.peer) && store.has(CID.parse(first.cid)))
  assert.equal(having.length, 3)
})

test('the old pin goes to the trash unless the new one keeps it as well', async () => {
  using machines = await open(4)
  const { append, call, 0: admin, 1: member } = machines
  const { peer } = admin
  const expiresMs = peer.rpc.deps.clock.nowMs() + 86_400_000
  const trash = []
  const replaced = async (old, replace) => {
    trash.push(await old)
    return await replace(trash.at(-1))
  }

  const pinned = [
    await replaced(append(), (old) => call(peer.add(contentOf('unrelated'), { replaces: old.cid }))),
    await replaced(append(), (old) => append(old, { copies: 2 })),
    await replaced(append(), (old) => append(old, { expiresMs })),
    await replaced(append(), (old) => append(old, { isByKey: true })),
    await append(await append(undefined, { expiresMs })),
    await append(await append(undefined, { copies: 4 })),
  ]
  assert.equal((await call(peer.status(pinned.at(-1).cid))).copies, 4)

  await call(peer.role(member.sim.peer, 'member'))
  await machines.run(30_000)
  pinned.push(await replaced(append(), (old) => append(old, {}, member)))
  await machines.expect({ pinned, trash })
  await call(peer.pinRestore(trash[0].cid))
})

test('a pin stays while a name points to it, and ends after the name has moved', async () => {
  using machines = await open(4)
  const { append, call, run, 2: other } = machines
  const heads = [await append()]
  for (let count = 0; count < 3; count++) {
    await call(other.peer.names.set('feed', `/ipfs/${heads.at(-1).cid}/number`))
    heads.push(await append(heads.at(-1)))
    assert.match(heads.at(-1).note, /stays pinned for now.*the name 'feed' points to it/)
  }

  await run(3_600_000)
  await machines.expect({ pinned: heads.slice(-2) })

  await call(other.peer.names.set('feed', heads.at(-1).cid))
  await run(3_600_000)
  await machines.expect({ pinned: heads.slice(-1) })
})

test('old pins wait for an absent member across a restart, unless they are pinned again', async () => {
  using machines = await open(3)
  const { append, call, cluster, run, 0: writer, 2: absent } = machines
  const heads = [await append(undefined, { wait: 3 })]
  const orphaned = await append(undefined, { wait: 3 })
  await call(cluster.stop(absent.sim))
  await run(60_000)

  for (let count = 0; count < 4; count++) heads.push(await append(heads.at(-1)))
  const withdrawn = await append(orphaned)
  await call(writer.peer.pinRemove(withdrawn.cid, { now: true }))
  await call(writer.peer.pinAdd(heads[1].cid))
  await run(60_000)
  await machines.expect({ pinned: [...heads, orphaned] })

  cluster.crash(writer.sim, { power: true })
  await cluster.startAll([writer.sim, absent.sim])
  await run(120_000)
  await machines.expect({ pinned: [heads[1], heads.at(-1), orphaned] })
})

test('replacing a pin with itself, or one that does not exist, changes nothing', async () => {
  using machines = await open(1)
  const {
    call,
    0: { peer },
  } = machines
  const file = await call(peer.add(contentOf('text')))
  const unpinned = await call(peer.add(contentOf('other'), { onlyHash: true }))

  await call(peer.pinAdd(file.cid, { replaces: file.cid }))
  const { note } = await call(peer.add(contentOf('text'), { replaces: unpinned.cid }))
  assert.match(note, /^nothing was replaced/)
  for (const options of [{ replaces: 'feed' }, { replaces: `${file.cid}/a` }, { replaces: file.cid, pin: false }])
    await assert.rejects(call(peer.add(contentOf('new'), options)), { code: 'REQUEST_INVALID' })

  await machines.run(60_000)
  await machines.expect({ pinned: [file] })
  assert.equal(await call(textOf(peer.cat(file.cid))), 'text')
})

for (const winner of [0, 1])
  test(`the old pin ends if successor ${winner} of two stays`, async () => {
    using machines = await open(4)
    const { peer } = machines[0]
    const head = await machines.append()
    await machines.call(peer.names.set('feed', head.cid))
    const posts = [await machines.append(head), await machines.append(head)]

    await machines.call(peer.pinRemove(posts[1 - winner].cid, { now: true }))
    await machines.call(peer.names.set('feed', posts[winner].cid))
    await machines.run(60_000)
    await machines.expect({ pinned: [posts[winner]] })
  })

test('an old root that is far from the new one goes to the trash', async () => {
  using machines = await open(1)
  const old = await machines.append()
  let head = old
  for (let at = 0; at < 40; at++) head = await machines.append(head, { replaces: undefined, pin: false })

  const last = await machines.append(head, { replaces: old.cid })
  await machines.expect({ pinned: [last], trash: [old] })
})

test('a pin stays while a name points to a part that its successor lacks, among few names and many', async () => {
  using machines = await open(5)
  const { call, run, 0: admin } = machines
  const put = (value, options = {}, { peer } = admin) => call(peer.dag.putValue(value, options))
  const link = async (value) => CID.parse((await put(value, { pin: false })).cid)

  for (const [round, otherNames] of [0, 32].entries()) {
    for (let at = 0; at < otherNames; at++) await call(admin.peer.names.set(`other/${at}`, 'text'))
    const part = await link({ round })
    const first = await put({ below: await link({ part }) })
    await call(admin.peer.names.set('part', `${part}`))

    const moved = await put({ part }, { replaces: first.cid })
    assert.equal(moved.note, undefined)

    // This member has to fetch the old pin's nodes.
    await run(10_000)
    const stranger = machines.find(({ store }) => !store.has(CID.parse(moved.cid)))
    const last = await put({ without: round }, { replaces: moved.cid }, stranger)
    assert.match(last.note, /the name 'part' points to a part of it/)

    await call(admin.peer.names.remove('part'))
    await run(60_000)
    await assert.rejects(call(admin.peer.status(moved.cid)), { code: 'NOT_PINNED' })
  }
})

test('the holders of the file tree keep what a member removes that never had it', async () => {
  using machines = await open(5)
  const { call, run, 0: admin } = machines
  const trees = new Map(await Promise.all(machines.map(async (one) => [one, await one.peer.rpc.fileTree()])))
  const options = { isByKey: false, signal: new AbortController().signal }
  const cid = CID.parse((await call(admin.peer.add(contentOf('thesis'), { pin: false }))).cid)
  const entry = { cid, tsize: 6, isDirectory: false }
  await call(trees.get(admin).apply(copy(entry, ['papers', 'thesis'], { parents: true }), options))
  await run(10_000)

  const holders = machines.filter(({ store }) => store.has(cid))
  const writer = machines.find((one) => !holders.includes(one))
  await call(trees.get(writer).apply(remove(['papers', 'thesis'], {}), options))
  await run(60_000)

  for (const { store } of machines) await call(store.gc({}))
  assert.ok(holders.length >= 3 && holders.every(({ store }) => store.has(cid) && store.pins.count <= 1))
  assert.deepEqual(await call(Array.fromAsync(admin.peer.pinList({ removed: true }))), [])
})
