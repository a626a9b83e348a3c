// A relative follows one folder: it stays current, costs what changes, and loses nothing of either side.

import assert from 'node:assert/strict'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import fc from 'fast-check'
import { isNeverShared } from '../../../src/folders/ignore/left-out.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { emptyTrash } from '../../../src/peer/tickets/follow/apply.ts'
import { Followed } from '../../../src/peer/tickets/follow/followed.ts'
import { Follows } from '../../../src/peer/tickets/follow/follows.ts'
import { storeNameOf } from '../../../src/peer/tickets/guest/guest-store.ts'
import { guestDepsOf } from '../../../src/peer/tickets/guest/visit.ts'
import { bytesOf, clusterOf, eventually, MiB } from '../../twins/cluster.ts'
import { sending } from './guest.ts'

const machines = await clusterOf([{}])
after(() => machines[Symbol.asyncDispose]())
const [owner] = machines
const guest = await machines.start('guest')
const deps = await guestDepsOf(new Home(guest.at('other-home')))
const follows = new Follows(deps)

/** One update, as in the background. Each send of a directory has the same source, and so continues the last. */
async function update(name, options) {
  mkdirSync(owner.at(name), { recursive: true })
  await using sent = await sending(owner.peer, owner.at(name))
  const { path, ticket, source } = await follows.prepare(sent.ticket, { output: guest.at(name) })

  const followed = new Followed(deps, join(follows.directory, storeNameOf(path)))
  await followed.begin({ path, ticket, source }, {})
  return await followed.update({ ...options })
}

const visible = (name) =>
  Object.fromEntries(Object.entries(guest.readAll(name)).filter(([path]) => !path.startsWith('.potluck-follow')))
const trashed = (name) => Object.values(guest.readAll(`${name}/.potluck-follow`)).sort()

test('a running peer follows across a restart, and an ended link deletes nothing', async () => {
  owner.writeAll('album', { one: '1' })
  await owner.peer.folders.share(owner.at('album'))
  await owner.peer.wait({ folder: 'album' })
  const { ticket } = await owner.peer.links.create('album', { ticket: true, password: 'family' })
  await guest.peer.get(ticket, { output: guest.at('album'), follow: true, password: 'family' })

  await guest.stop()
  owner.writeAll('album', { 'new/two': '2' })
  await guest.start()
  await eventually('the change arrives', () => guest.read('album/new/two'))

  await owner.peer.links.remove(ticket)
  await eventually('it has ended', async () => (await Array.fromAsync(guest.peer.follows.list()))[0].state === 'ended')
  const jobProblems = async () => (await guest.peer.status()).problems.filter(({ kind }) => kind === 'job')
  const [problem] = await jobProblems()
  assert.match(problem.message, /the followed directory .*album is not updated/)
  assert.ok((await Array.fromAsync(guest.peer.doctor())).some(({ ok, message }) => !ok && message === problem.message))

  await guest.peer.follows.remove(guest.at('album'))
  assert.deepEqual(await jobProblems(), [])
  assert.deepEqual(await Array.fromAsync(guest.peer.follows.list()), [])
  assert.deepEqual(visible('album'), { one: '1', 'new/two': '2' })
})

test('after any edits of both sides, the changes have arrived and no content is gone', async () => {
  const edit = fc.record({
    path: fc.constantFrom('a', 'b', 'a/a', 'a/b', 'b/a', 'a/a/a'),
    deletes: fc.nat(2).map((n) => n === 0),
  })
  const round = fc.record({ theirs: fc.array(edit, { maxLength: 4 }), mine: fc.array(edit, { maxLength: 2 }) })
  let count = 0

  const perform = (machine, name, { path, deletes }) => {
    for (const parent of [dirname(dirname(path)), dirname(path)])
      if (statSync(machine.at(name, parent), { throwIfNoEntry: false })?.isFile()) rmSync(machine.at(name, parent))
    rmSync(machine.at(name, path), { recursive: true, force: true })
    if (!deletes) machine.write(`${name}/${path}`, `${machine === owner ? 'theirs' : 'mine'} ${count++}`)
  }

  const holds = async (rounds, isEdited) => {
    const name = `run-${count++}`
    await update(name)

    for (const { theirs, mine } of rounds) {
      const earlier = owner.readAll(name)
      for (const one of theirs) perform(owner, name, one)
      if (isEdited) for (const one of mine) perform(guest, name, one)
      const before = Object.values(guest.readAll(name))

      await update(name)
      const now = visible(name)
      if (!isEdited) assert.deepEqual(now, owner.readAll(name))
      for (const [path, text] of Object.entries(owner.readAll(name)))
        if (earlier[path] !== text) assert.equal(now[path], text)
      for (const text of before)
        assert.ok(
          Object.values(now).includes(text) || (text.startsWith('theirs') && trashed(name).includes(text)),
          text,
        )
    }
  }
  await fc.assert(fc.asyncProperty(fc.array(round, { minLength: 4, maxLength: 5 }), fc.boolean(), holds), {
    numRuns: 15,
  })
})

test('a rename and an append transfer only what is new', async () => {
  for (let at = 0; at < 300; at++) owner.write(`large/d${at % 30}/f${at}`, bytesOf(1_000, at))
  owner.writeAll('large', {
    'films/one': bytesOf(3 * MiB, 1),
    'films/small': bytesOf(100_000, 2),
    log: bytesOf(2 * MiB, 3),
  })
  await update('large')
  guest.write('large/d7/f7', 'edited')

  renameSync(owner.at('large/films'), owner.at('large/moved'))
  appendFileSync(owner.at('large/log'), 'more')
  const { sources, setAside } = await update('large')

  assert.ok(sources[owner.id] < 5_000, `${sources[owner.id]} bytes`)
  assert.deepEqual(setAside, [])
  assert.deepEqual(visible('large'), { ...owner.readAll('large'), 'd7/f7': 'edited' })
})

test('an update that failed halfway is undone when the owner returns to the earlier version', async () => {
  owner.writeAll('undone', { b: 'first' })
  await update('undone')

  guest.write('undone/.potluck-follow/trash', 'in the way')
  owner.writeAll('undone', { a: 'added', b: 'second' })
  await assert.rejects(update('undone'))
  assert.deepEqual(visible('undone'), { a: 'added', b: 'first' })

  rmSync(guest.at('undone/.potluck-follow/trash'))
  owner.writeAll('undone', { a: null, b: 'first' })
  await update('undone')
  assert.deepEqual(visible('undone'), { b: 'first' })
})

test('a link that becomes a directory does not lead outside', async () => {
  for (const path of [guest.at('outside'), owner.at('linked')]) mkdirSync(path)
  symlinkSync(guest.at('outside'), owner.at('linked/way'))
  await update('linked')

  rmSync(owner.at('linked/way'))
  owner.writeAll('linked', { 'way/file': 'inside' })
  await update('linked')
  await emptyTrash(guest.at('linked'), Number.POSITIVE_INFINITY)
  assert.deepEqual([readdirSync(guest.at('outside')), visible('linked')], [[], { 'way/file': 'inside' }])
})

test('the trash is emptied only when it is old, and never of an edit', async () => {
  const startMs = Date.now()
  owner.writeAll('old', { a: 'a', b: 'b' })
  await update('old')
  owner.writeAll('old', { a: null, b: null })
  await update('old')

  await emptyTrash(guest.at('old'), startMs)
  assert.deepEqual(trashed('old'), ['a', 'b'])

  const edited = guest.at(
    'old',
    Object.keys(guest.readAll('old')).find((path) => path.endsWith('b')),
  )
  appendFileSync(edited, ' edited')
  utimesSync(edited, new Date(), new Date(Date.now() + 1_000))
  await emptyTrash(guest.at('old'), Number.POSITIVE_INFINITY)
  assert.deepEqual(trashed('old'), ['b edited'])
})

test('originals that the follower had first stay, and following again brings back what it has deleted', async () => {
  guest.writeAll('party', { a: 'mine', b: 'also mine' })
  owner.writeAll('party', { a: 'mine', b: 'also mine', 'sub/c': 'theirs' })
  await update('party')

  owner.writeAll('party', { a: null, b: 'cropped' })
  guest.writeAll('party', { 'sub/c': null })
  await using sent = await sending(owner.peer, owner.at('party'))
  await follows.add(sent.ticket, { output: guest.at('party') })
  assert.deepEqual(visible('party'), { a: 'mine', b: 'cropped', 'b (my version)': 'also mine', 'sub/c': 'theirs' })
})

test('a rename that changes only the case arrives on a disk that shows one file under both names', async () => {
  owner.writeAll('cased', { 'A.JPG': 'photo' })
  await update('cased')
  renameSync(owner.at('cased/A.JPG'), owner.at('cased/a.jpg'))

  // The second name exists only while the update is planned, as it would not survive the first.
  const alias = guest.write('cased/a.jpg', 'photo')
  let isStaged = false
  const onProgress = ({ done }) => {
    isStaged ||= done > 0 && existsSync(guest.at('cased/.potluck-follow/incoming'))
    if (isStaged) rmSync(alias, { force: true })
  }
  await update('cased', { onProgress })
  assert.deepEqual([isStaged, visible('cased')], [true, { 'a.jpg': 'photo' }])
})

test("a sender's name does not lead into an existing directory, nor into one that follows another link", async () => {
  const before = process.cwd()
  using _back = { [Symbol.dispose]: () => process.chdir(before) }
  process.chdir(guest.directory)

  owner.writeAll('videos/party', { film: 'other' })
  await using sent = await sending(owner.peer, owner.at('videos/party'))
  await assert.rejects(follows.add(sent.ticket, {}), { code: 'TARGET_EXISTS' })
  await assert.rejects(guest.peer.get(sent.ticket), { code: 'TARGET_EXISTS' })
})

test('the trash of a followed directory is not shared onward', async () => {
  await using sent = await sending(guest.peer, guest.at('old'))
  assert.deepEqual([sent.files, sent.ignored], [0, 1])
  assert.ok(isNeverShared('old/.potluck-follow/trash'))
})
