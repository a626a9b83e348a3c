// A link belongs to one life of a name, and reads no private folder that its maker did not choose. Whole peers in
// virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dayMs } from '../../../../src/base/quantities.ts'
import { deleteLocalRecords } from '../../../../src/content/records/local-records.ts'
import { LinkTable } from '../../../../src/peer/sharing/links/link-table.ts'
import { LinkReachability } from '../../../../src/peer/sharing/links/reachability.ts'
import { contentOf, simulatedCluster, textOf } from '../../silence/cluster.ts'

async function started(t, size = 2) {
  t.mock.method(LinkReachability.prototype, 'base', async () => ({ url: '', opens: 'machine' }))
  const machines = await simulatedCluster(size)
  t.after(() => machines[Symbol.dispose]())
  const { call, run, cluster } = machines
  const [maker, other] = machines

  async function set({ peer }, name, text) {
    const { cid } = await call(peer.add(contentOf(text)))
    await call(peer.names.set(name, cid))
  }

  async function link(ref, options) {
    await run(2_000)
    const secret = (await call(maker.peer.links.create(ref, options))).url.split('/').at(-1)

    async function read() {
      const { links, reading } = maker.peer
      const root = await links.shownBy(links.find(secret), {})
      const resolved = links.placeOf(links.find(secret), root)
      const block = await reading.run(`${root}`, 'link download', { resolved }, (content) => content.get(root))
      return await textOf([block.bytes])
    }

    return {
      async visit() {
        await run(6_000)
        return await call(read().catch(({ code }) => code))
      },
      /** Stores the link as potluck 0.8.0 did. */
      async downgrade(fields = {}) {
        // The worker is still looking a new link up.
        await run(2_000)
        const table = new LinkTable(maker.store.table('links'))
        const stored = table.get(secret)
        await call(table.put({ ...stored, source: { name: stored.source.name }, ...fields }))
      },
    }
  }

  async function whileMakerIsOff(work) {
    await call(cluster.stop(maker.sim))
    await run(30_000)
    await work()
    await cluster.startAll([maker.sim])
    await run(30_000)
  }

  /** More often than a record or its history remembers. */
  async function setOften(name, text) {
    for (let count = 0; count < 20; count++) await call(other.peer.names.set(name, `draft ${count}`))
    await set(other, name, text)
  }

  return { machines, maker, other, call, set, setOften, link, whileMakerIsOff }
}

for (const policy of ['available', 'strict'])
  test(`a link follows any number of changes of a name, but not its removal (${policy})`, async (t) => {
    const { other, call, set, setOften, link, whileMakerIsOff } = await started(t, 4)
    await call(other.peer.names.policy('report', policy))
    await set(other, 'report', 'earlier')
    await call(other.peer.names.remove('report'))
    await set(other, 'report', 'offer')
    const { visit } = await link('report')

    await whileMakerIsOff(() => setOften('report', 'better offer'))
    assert.equal(await visit(), 'better offer')

    await whileMakerIsOff(async () => {
      await call(other.peer.names.remove('report'))
      await setOften('report', 'salaries')
    })
    assert.equal(await visit(), 'REF_NOT_FOUND')
    assert.equal(await (await link('report')).visit(), 'salaries')
  })

test('a link ends with a removal that was not counted, as by a member on 0.8.0', async (t) => {
  const { other, call, set, setOften, link } = await started(t)
  await set(other, 'report', 'offer')
  const { visit } = await link('report')

  await call(other.online.components.records.remove('name/report'))
  await set(other, 'report', 'salaries')
  assert.equal(await visit(), 'REF_NOT_FOUND')

  await setOften('report', 'salaries')
  assert.equal(await visit(), 'REF_NOT_FOUND', 'also when the history no longer has the removal')
})

test('a link does not pass to a name that is set after its record has been forgotten', async (t) => {
  const { machines, maker, other, call, set, link, whileMakerIsOff } = await started(t)
  await set(other, 'report', 'offer')
  const { visit } = await link('report')

  await call(deleteLocalRecords(maker.store.table('records'), 'name/report'))
  await call(deleteLocalRecords(other.store.table('records'), 'name/report'))
  await set(other, 'report', 'salaries')
  assert.equal(await visit(), 'REF_NOT_FOUND')

  await whileMakerIsOff(async () => {
    await set(other, 'report', 'more salaries')
    machines.cluster.skip(31 * dayMs)
  })
  assert.equal(await visit(), 'REF_NOT_FOUND')
})

test('a link of 0.8.0 goes on with its name, unless that has been removed since', async (t) => {
  const { other, call, set, setOften, link, whileMakerIsOff } = await started(t)
  const links = {}
  for (const name of ['changed', 'replaced', 'gone']) {
    await set(other, name, 'offer')
    links[name] = await link(name)
  }
  for (const name of ['changed', 'replaced']) await links[name].downgrade()
  await links.gone.downgrade({ wasGone: true })

  await whileMakerIsOff(async () => {
    for (const name of ['replaced', 'gone']) await call(other.online.components.records.remove(`name/${name}`))
    for (const name of ['changed', 'replaced']) await set(other, name, 'next')
    await setOften('gone', 'next')
  })
  const visits = await Array.fromAsync(Object.values(links), ({ visit }) => visit())
  assert.deepEqual(visits, ['next', 'REF_NOT_FOUND', 'REF_NOT_FOUND'])
})

test('a name opens a private folder only with the value that the maker gave it', async (t) => {
  const { maker, other, call, set, link } = await started(t)
  await call(maker.peer.folders.create('diary', { private: true, yes: true }))
  const cids = {}
  for (const day of ['monday', 'tuesday']) {
    await call(maker.peer.folders.put('diary', day, contentOf(day)))
    cids[day] = (await call(maker.peer.stat(`diary/${day}`))).cid
  }
  for (const ref of ['diary/monday', cids.monday]) assert.equal(await (await link(ref)).visit(), 'monday')

  await set(maker, 'notice', 'hours')
  await call(maker.peer.names.set('own', cids.monday))
  const [notice, own] = [await link('notice'), await link('own')]
  await own.downgrade()
  assert.deepEqual([await notice.visit(), await own.visit()], ['hours', 'monday'])

  // A key that sees no private folder writes as this machine.
  for (const { peer } of [other, maker]) {
    for (const name of ['notice', 'own']) await call(peer.names.set(name, cids.tuesday))
    for (const { visit } of [notice, own]) assert.notEqual(await visit(), 'tuesday')
  }

  await call(other.peer.names.set('bait', cids.tuesday))
  for (const asItIsNow of [false, true]) await assert.rejects(link('bait', { asItIsNow }))
})

test('content of a name is served although a private folder has it too', async (t) => {
  const { maker, other, call, set, link } = await started(t)
  await call(maker.peer.folders.create('diary', { private: true, yes: true }))
  await call(maker.peer.folders.put('diary', 'poem', contentOf('poem')))
  await set(other, 'notice', 'hours')
  const { visit } = await link('notice')

  await call(other.peer.names.set('notice', (await call(other.peer.add(contentOf('poem'), { copies: 1 }))).cid))
  assert.equal(await visit(), 'poem')
})
