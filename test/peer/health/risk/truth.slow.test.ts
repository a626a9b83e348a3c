// The risk report against the truth: real peers predict what a machine's death would lose, then the machine is removed, and the
// survivors try to read everything.
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import test from 'node:test'
import type { RiskReport } from '../../../../src/api/risk.ts'
import {
  bytesOf,
  Cluster,
  clusterOf,
  eventually,
  type Machine,
  MiB,
  memberAt,
  proven,
  settle,
} from '../../../twins/cluster.ts'

const itemsOf = ({ findings }: RiskReport, kind: string, severity: string): string[] =>
  findings.filter((one) => one.kind === kind && one.severity === severity).flatMap(({ items }) => items)
const kindsOf = ({ findings }: RiskReport): string[] => findings.map(({ kind, severity }) => `${severity} ${kind}`)

async function reportWhen(machine: Machine, holds: (report: RiskReport) => boolean, of?: string): Promise<RiskReport> {
  let report!: RiskReport
  await eventually('the report has settled', async () => {
    report = await machine.peer.overview.risk(of)
    return holds(report)
  }).catch((error) => assert.fail(`${error.message}: ${JSON.stringify(report)}`))
  return report
}

const isOffline = (at: Machine, other: Machine) =>
  eventually('a machine is offline', async () => (await memberAt(at, other.id))?.liveness === 'dead')

async function kill(machine: Machine): Promise<void> {
  await machine.stop()
  rmSync(machine.directory, { recursive: true })
}

/** The keys of the contents that cannot be read whole. */
async function unreadable(machine: Machine, contents: Record<string, Buffer>): Promise<string[]> {
  const reads = Object.entries(contents).map(async ([ref, expected]) => {
    const pieces = machine.peer.cat(ref, { signal: AbortSignal.timeout(6_000) })
    const read = await Array.fromAsync(pieces, (piece) => Buffer.from(piece)).catch(() => [])
    return Buffer.concat(read).equals(expected) ? [] : [ref]
  })
  return (await Promise.all(reads)).flat().sort()
}

test('exactly the content written while the only holder was offline is lost', async () => {
  await using machines = await clusterOf([{}, {}])
  const [laptop, attic] = machines
  const contents = { 'photos/old.jpg': bytesOf(3 * MiB, 1), 'photos/2025/small.txt': Buffer.from('small') }
  for (const [path, bytes] of Object.entries(contents)) laptop.write(path, bytes)
  await laptop.peer.folders.share(laptop.at('photos'))
  await laptop.peer.names.set('old', 'value')
  await proven(laptop, 'photos', 2, 2)
  const safe = await reportWhen(laptop, ({ verdict }) => verdict === 'nothing')
  assert.deepEqual(safe.checked, { folders: 1, pins: 0, names: 1 })

  await attic.stop()
  assert.equal((await laptop.peer.overview.risk()).verdict, 'unknown', 'even before it is declared dead')
  await isOffline(laptop, attic)
  await reportWhen(laptop, (report) => itemsOf(report, 'files', 'unknown').length === 2)
  const added = { 'photos/new.jpg': bytesOf(2 * MiB, 2), 'photos/2025/note.txt': Buffer.from('note') }
  for (const [path, bytes] of Object.entries(added)) laptop.write(path, bytes)
  // Once the new files are grouped, they share their groups with the old ones.
  await eventually('they are grouped', async () => {
    const { files, replication } = await laptop.folder('photos')
    return files === 4 && replication.copies === 1
  })
  const report = await laptop.peer.overview.risk()
  assert.equal(report.verdict, 'loss')
  assert.deepEqual(itemsOf(report, 'files', 'unknown'), ['2025/small.txt', 'old.jpg'])
  assert.deepEqual(report.findings[0].obstacles, [{ reason: 'offline', peerId: attic.id, machine: 'm1' }])

  await kill(laptop)
  await attic.start()
  await isOffline(attic, laptop)
  const predicted = itemsOf(report, 'files', 'loss').map((path) => `photos/${path}`)
  assert.deepEqual(await unreadable(attic, { ...contents, ...added }), predicted)
  assert.deepEqual(predicted, Object.keys(added).sort())
})

test('with one copy of each pin and name, exactly those on the dead machine are lost', async () => {
  await using machines = await clusterOf([{ copies: 1 }, { copies: 1 }, { copies: 1, capacity: 0 }])
  const [doomed, survivor, client] = machines
  const contents: Record<string, Buffer> = {}
  const names = Array.from({ length: 24 }, (_, at) => `name-${at}`)
  for (const name of names) await client.peer.names.set(name, 'value')
  const adds = names.map(async (_, seed) => {
    const bytes = bytesOf(50_000, seed + 1)
    contents[(await client.peer.add(new Blob([bytes]).stream(), { copies: 1, offload: true })).cid] = bytes
  })
  await Promise.all(adds)
  await client.peer.gc()
  const report = await reportWhen(doomed, (report) => itemsOf(report, 'pins', 'unknown').length === 0)
  const remote = await survivor.peer.overview.risk('m0')
  for (const kind of ['pins', 'names']) assert.deepEqual(itemsOf(remote, kind, 'loss'), itemsOf(report, kind, 'loss'))
  assert.ok(kindsOf(remote).includes('unknown remote'))

  await Promise.all([kill(doomed), kill(client)])
  await isOffline(survivor, doomed)
  const left = (await Array.fromAsync(survivor.peer.names.list('', { r: 'one' }))).map(({ name }) => name)
  assert.deepEqual(names.filter((name) => !left.includes(name)).sort(), itemsOf(report, 'names', 'loss'))
  assert.deepEqual(await unreadable(survivor, contents), itemsOf(report, 'pins', 'loss'))
  assert.ok(left.length < names.length && itemsOf(report, 'pins', 'loss').length > 0)
})

test('a storage machine saves a private folder, by its key alone, and no plain one', async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  const friend = await machines.invite(laptop, 'friend', { role: 'storage' })
  const secret = bytesOf(2 * MiB, 3)
  laptop.write('diary/today.txt', secret)
  await laptop.peer.folders.share(laptop.at('diary'), { private: true })
  await proven(laptop, 'diary', 2, 1)
  assert.equal((await laptop.peer.overview.risk()).verdict, 'loss', 'no key is printed')
  const { key } = await laptop.peer.folders.key('diary')
  const before = await reportWhen(laptop, ({ verdict }) => verdict === 'access')
  assert.deepEqual(kindsOf(before), ['access soleReader', 'access soleAdmin'])
  await reportWhen(friend, ({ verdict, checked }) => verdict === 'nothing' && checked.folders === 1)

  await laptop.peer.folders.create('plain')
  for (const text of ['first', 'second']) await laptop.peer.folders.put('plain', 'a.txt', new Blob([text]).stream())
  const report = await reportWhen(laptop, (report) => itemsOf(report, 'versions', 'loss').length > 0)
  assert.deepEqual([itemsOf(report, 'files', 'loss'), itemsOf(report, 'versions', 'loss')], [['a.txt'], ['a.txt']])

  await kill(laptop)
  await isOffline(friend, laptop)
  assert.deepEqual(kindsOf(await friend.peer.overview.risk()), ['unknown encrypted'])
  const next = await machines.start('next')
  await next.peer.folders.recover(key, next.at('diary'), { from: friend.peer.identity().addresses[0] })
  assert.deepEqual(next.read('diary/today.txt'), secret)
})

test('a reader or an admin that is offline is not counted on', async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  const tablet = await machines.invite(laptop, 'tablet', { role: 'admin' })
  await machines.invite(laptop, 'attic', { role: 'member' })
  laptop.write('diary/today.txt', 'dear diary')
  await laptop.peer.folders.share(laptop.at('diary'), { private: true })
  await laptop.peer.folders.grant('diary', tablet.id)
  await proven(laptop, 'diary', 3, 1)
  await reportWhen(laptop, ({ verdict }) => verdict === 'nothing')
  await tablet.stop()
  await reportWhen(laptop, (report) => kindsOf(report).join() === 'unknown soleReader,unknown soleAdmin')
})

test('a private folder that is not open here, and held here encrypted, is named file by file', async () => {
  await using machines = await clusterOf([{ capacity: 0 }, {}])
  const [writer, holder] = machines
  writer.write('diary/today.txt', bytesOf(2 * MiB, 5))
  await writer.peer.folders.share(writer.at('diary'), { private: true, lean: true })
  await proven(writer, 'diary', 1, 1)
  await reportWhen(holder, (report) => kindsOf(report).includes('loss encrypted'))
  await writer.peer.folders.grant('diary', holder.id)
  await reportWhen(holder, (report) => itemsOf(report, 'files', 'loss').join() === 'today.txt')
})

test('lean files, pauses, local changes and unshareable files are never called safe', async () => {
  await using machines = await clusterOf([{}, { capacity: 0 }])
  const [laptop, lean] = machines
  laptop.write('notes/a.txt', bytesOf(MiB, 4))
  await laptop.peer.folders.share(laptop.at('notes'))
  await lean.peer.folders.open('notes', lean.at('notes'), { lean: true, mode: 'receive' })
  await settle(machines)
  const report = await laptop.peer.overview.risk()
  assert.deepEqual(itemsOf(report, 'files', 'loss'), ['a.txt'])
  assert.deepEqual(report.findings[0].obstacles, [{ reason: 'lean', peerId: lean.id, machine: 'm1' }])
  await reportWhen(lean, ({ verdict }) => verdict === 'nothing')

  lean.write('notes/mine.txt', 'only here')
  assert.deepEqual(itemsOf(await lean.peer.overview.risk(), 'localChanges', 'loss'), ['mine.txt'])
  await lean.peer.folders.pause('notes')
  assert.deepEqual(kindsOf(await lean.peer.overview.risk()), ['unknown paused'])
  if (process.platform !== 'linux') return
  writeFileSync(Buffer.concat([Buffer.from(laptop.at('notes/bad')), Buffer.of(0xff)]), 'not UTF-8')
  assert.ok(kindsOf(await laptop.peer.overview.risk()).includes('loss unshareable'))
  await assert.rejects(laptop.peer.overview.risk('nobody'), { code: 'REF_NOT_FOUND' })
})
