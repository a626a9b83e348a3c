// Three machines at home and a storage machine at a friend's: what goes there, and what status and risk say about it.
import assert from 'node:assert/strict'
import test from 'node:test'
import { open } from '../../../folders/private/readers.ts'
import { bytesOf, Cluster, eventually, MiB, memberAt, proven, says, settle, synced } from '../../../twins/cluster.ts'

const offSite = async (machine) => (await machine.peer.status()).offSite
const findings = ({ findings }) =>
  findings.map(({ severity, kind, folder = '' }) => `${severity} ${kind} ${folder}`.trim())

test("the friend's copy stays, counts once its zone is named, and what is not there is named", async (t) => {
  await using cluster = new Cluster()
  const nas = await cluster.start('nas')
  const friend = await cluster.invite(nas, 'friend', { role: 'storage' })
  const others = [await cluster.invite(nas, 'desktop'), await cluster.invite(nas, 'laptop')]
  const photo = bytesOf(MiB, 1)
  nas.write('diary/photo', photo)
  await nas.peer.folders.share(nas.at('diary'), { private: true })
  await proven(nas, 'diary', 3)

  await t.test('three machines at home open it, and no zone is set', async () => {
    for (const machine of others) {
      await nas.peer.folders.grant('diary', machine.settings.name)
      await open(machine, 'diary', { photo })
    }
    await settle(cluster)
    await says(nas, /safe on 4 machines/)
    assert.ok((await nas.folder('diary')).replication.holders.includes(friend.id))
    const { zones, warnings } = await offSite(nas)
    assert.deepEqual([zones, warnings.map(({ kind, peers }) => [kind, peers])], [['home'], [['unnamed', [friend.id]]]])
    const checks = await Array.fromAsync(nas.peer.doctor())
    assert.match(checks.find(({ check }) => check === 'zones').message, /friend.*potluck config zone NAME/)
    assert.ok(findings(await nas.peer.overview.risk('home')).includes('loss files diary'))
  })

  await t.test('with its zone named, the files would survive the house', async () => {
    await friend.peer.config('zone', 'cabin')
    await eventually('the zone is known', async () => (await offSite(nas)).zones.length === 2)
    await settle(cluster)
    assert.deepEqual(await offSite(nas), { zones: ['cabin', 'home'], missing: [], warnings: [] })
    const report = await nas.peer.overview.risk('Home')
    assert.deepEqual([report.zone, report.machines.toSorted()], ['home', ['desktop', 'laptop', 'nas']])
    // Only the recovery key could decrypt them.
    assert.deepEqual(findings(report), ['loss soleReader diary', 'access soleAdmin'])
    await nas.peer.folders.key('diary')
    assert.deepEqual(findings(await nas.peer.overview.risk('home')), ['access soleReader diary', 'access soleAdmin'])
    const { id } = await nas.peer.kits.create()
    assert.deepEqual((await nas.peer.overview.risk('home')).findings[0].kits, [id])
    assert.equal((await nas.peer.overview.risk(undefined, { zone: 'cabin' })).verdict, 'nothing')
    await assert.rejects(nas.peer.overview.risk(undefined, { zone: 'moon' }), { code: 'REF_NOT_FOUND' })
    await assert.rejects(nas.peer.overview.risk('nas', { zone: 'home' }), { code: 'REQUEST_INVALID' })
  })

  await t.test('what only another machine of the house knows of keeps the answer open', async () => {
    const [desktop] = others
    await desktop.peer.folders.close('diary')
    await desktop.peer.folders.open('diary', desktop.at('diary'), { mode: 'receive' })
    await synced([nas, ...others], 'diary')
    desktop.write('diary/unsent', 'only on this disk')
    const [{ kind, obstacles }] = (await nas.peer.overview.risk('home')).findings
    assert.deepEqual([kind, obstacles], ['remote', [{ reason: 'exposed', peerId: desktop.id, machine: 'desktop' }]])
    desktop.writeAll('diary', { unsent: null })
  })

  await t.test('wait returns only when a change is in the other house too', async () => {
    nas.write('diary/second', bytesOf(4 * MiB, 2))
    await nas.peer.wait({ folder: 'diary' })
    assert.deepEqual((await offSite(nas)).missing, [])
  })

  await t.test('a plain folder is not safe, also for a machine that does not have it open', async () => {
    nas.write('old films/one', 'film')
    await nas.peer.folders.share(nas.at('old films'), { name: 'films' })
    await proven(nas, 'films', 3)
    for (const machine of [nas, others[0]]) {
      await says(machine, /^the folder films has no off-site copy: storage machines keep only private folders$/)
      assert.equal((await machine.peer.status()).safety.ok, false)
    }
    const report = await nas.peer.overview.risk('home')
    assert.equal(findings(report)[0], 'loss files films')
    assert.deepEqual(
      report.folders.toSorted((a, b) => a.name.localeCompare(b.name)),
      [
        { name: 'diary', private: true, holders: ['friend'], complete: true },
        { name: 'films', private: false, holders: [], complete: false },
      ],
    )
    assert.deepEqual(report.findings[0].obstacles, [{ reason: 'plain', peerId: friend.id, machine: 'friend' }])
    await nas.peer.config('offsite.except', 'other, films')
    await says(nas, /both folders are safe/)
    assert.equal((await offSite(nas)).missing[0].accepted, true)
  })

  await t.test('a friend without room is named as the cause', async () => {
    await friend.peer.config('capacity', '6MB')
    nas.write('diary/large', bytesOf(8 * MiB, 3))
    await says(nas, /diary has no off-site copy: the machines in the other zones have no room/)
  })
})

test('a folder that was made private is off-site, also while its plain copies wait for a machine', async () => {
  await using cluster = new Cluster()
  const nas = await cluster.start('nas')
  const laptop = await cluster.invite(nas, 'laptop', {}, { capacity: 0 })
  const desktop = await cluster.invite(nas, 'desktop')
  await cluster.invite(nas, 'friend', { role: 'storage', zone: 'cabin' })
  nas.write('photos/one', 'a photo')
  await nas.peer.folders.share(nas.at('photos'))
  await laptop.peer.folders.open('photos', laptop.at('photos'), { lean: true })
  await synced([nas, laptop], 'photos')
  await proven(nas, 'photos', 2)
  await laptop.stop()
  await nas.peer.folders.set('photos', { private: true })
  await nas.peer.wait({ folder: 'photos' })
  await eventually(
    'the plain copies wait',
    async () => (await nas.folder('photos')).converting.waitingFor === 'machines',
  )
  for (const machine of [nas, desktop]) {
    await eventually('nothing is missing off-site', async () => (await offSite(machine)).missing.length === 0)
    assert.doesNotMatch((await machine.peer.status()).safety.message, /(?<!every folder and )\bpins? /)
  }
  await eventually('the laptop counts as away', async () => (await memberAt(nas, laptop.id)).liveness === 'dead')
  await nas.peer.folders.key('photos')
  const report = await nas.peer.overview.risk('home')
  assert.deepEqual(findings(report), ['unknown remote', 'access soleReader photos', 'access soleAdmin'])
  assert.deepEqual(report.findings[0].obstacles, [{ reason: 'offline', peerId: laptop.id, machine: 'laptop' }])
})
