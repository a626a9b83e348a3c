// A relative follows one folder: it stays current, costs what changes, and loses nothing of either side.

import assert from 'node:assert/strict'
import {
  appendFileSync,
  chmodSync,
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
import * as fc from 'fast-check'
import { countingLog } from '../../../../src/base/failures.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { isNeverShared } from '../../../../src/folders/ignore/left-out.ts'
import { Home } from '../../../../src/peer/home/home.ts'
import { emptyTrash } from '../../../../src/peer/sharing/tickets/follow/apply.ts'
import { Followed } from '../../../../src/peer/sharing/tickets/follow/followed.ts'
import { Follows } from '../../../../src/peer/sharing/tickets/follow/follows.ts'
import { storeNameOf } from '../../../../src/peer/sharing/tickets/guest/guest-store.ts'
import { guestDepsOf } from '../../../../src/peer/sharing/tickets/guest/visit.ts'
import { bytesOf, clusterOf, eventually, MiB } from '../../../twins/cluster.ts'
import { sending } from './guest.ts'

const machines = await clusterOf([{}])
after(() => machines[Symbol.asyncDispose]())
const [owner] = machines
const guest = await machines.start('guest')
const guestDeps = await guestDepsOf(new Home(guest.at('other-home')))
const deps = { ...guestDeps, log: countingLog(silentLog, guestDeps.clock), expiredBeforeMs: () => 0 }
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
  await fc.assert(fc.property(fc.array(round, { minLength: 4, maxLength: 5 }), fc.boolean(), holds), {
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

/** A link into a new shared folder, and one follower whose steps the test runs. */
async function following(name, files) {
  owner.writeAll(name, files)
  await owner.peer.folders.share(owner.at(name))
  await owner.peer.wait({ folder: name })
  const { ticket } = await owner.peer.links.create(name, { ticket: true })
  await follows.add(ticket, { output: guest.at(name) })

  const follower = follows.followerOf(guest.at(name))
  const until = (what, check, state = 'current') =>
    eventually(what, async () => {
      await follower.step(new AbortController().signal)
      assert.equal(follower.standing.state, state, follower.standing.why)
      return await check(follower.standing)
    })
  await until('it is current', () => true)
  return until
}

test('a mode or a time follows alone, but not onto a file that the follower has edited', async () => {
  const names = ['top', 'a/b/script', 'a/edited']
  const until = await following('modes', Object.fromEntries(names.map((name) => [name, name])))
  const statOf = (name) => statSync(guest.at('modes', name))
  guest.write('modes/a/edited', 'mine')
  const edited = statOf('a/edited')
  const script = statOf('a/b/script')

  utimesSync(owner.at('modes/a/edited'), 1_000, 1_000)
  chmodSync(owner.at('modes/a/b/script'), 0o755)
  chmodSync(owner.at('modes/a/b'), 0o700)
  utimesSync(owner.at('modes/top'), 2_000, 2_000)
  await until(
    'they arrive',
    () => {
      const modes = ['a/b/script', 'a/b'].map((name) => (statOf(name).mode & 0o777).toString(8))
      return modes.join() === '755,700' && statOf('top').mtimeMs === 2_000_000
    },
    'edited',
  )
  assert.deepEqual([statOf('a/b/script').ino, statOf('a/edited').mtimeMs], [script.ino, edited.mtimeMs])
})

test('a file that is overwritten here is named until it is equal again, and stays', async () => {
  const until = await following('damaged', { 'a/b/photo': 'photo', other: 'other' })
  guest.write('damaged/a/b/photo', 'trash')
  await until('it is named', ({ edited }) => edited.join() === guest.at('damaged/a/b/photo'), 'edited')
  assert.equal(visible('damaged')['a/b/photo'], 'trash')

  guest.write('damaged/a/b/photo', 'photo')
  await until('it is current', () => true)
})

test('what the follower deletes comes back while the link is unchanged, and then a check writes nothing', async () => {
  const files = { one: '1', 'a/b/two': '2', 'c/three': '3' }
  const until = await following('deleted', files)
  const row = join(follows.directory, storeNameOf(guest.at('deleted')), 'link')
  const untilIdle = async () => {
    let earlier: bigint | undefined
    await until('it is idle', () => {
      const last = earlier
      earlier = statSync(row, { bigint: true }).ctimeNs
      return last === earlier
    })
  }

  await untilIdle()
  rmSync(guest.at('deleted/a/b/two'))
  rmSync(guest.at('deleted/c'), { recursive: true })
  guest.write('deleted/c', 'mine')
  await until('it has checked', () => true)
  assert.deepEqual(visible('deleted'), { ...files, 'c (my version)': 'mine' })
  await untilIdle()
})

test('renames and swaps are moves, and edits inside a renamed directory stay', async () => {
  const large = bytesOf(2 * MiB, 1)
  owner.writeAll('moves', { x: 'x', y: 'y', file: 'file', 'old/deep/large': large, 'old/edited': 'theirs' })
  await update('moves')
  guest.writeAll('moves', { 'old/edited': 'mine', 'old/own': 'own' })
  const inodes = (...names) => names.map((name) => statSync(guest.at('moves', name)).ino)
  const before = inodes('x', 'y', 'file', 'old/deep/large')

  renameSync(owner.at('moves/old'), owner.at('moves/new'))
  rmSync(owner.at('moves/file'))
  owner.writeAll('moves', { x: 'y', y: 'x', 'file/inside': 'file', 'new/added': 'added', copy: 'x' })
  await update('moves')

  const after = inodes('y', 'x', 'file/inside', 'new/deep/large')
  assert.deepEqual(after.slice(1), before.slice(1))
  assert.ok(inodes('y', 'copy').includes(before[0]))
  assert.deepEqual(visible('moves'), { ...owner.readAll('moves'), 'old/edited': 'mine', 'old/own': 'own' })
  assert.deepEqual(trashed('moves'), [])
})

test('an update that stops in the middle of its moves loses nothing, whatever the owner does next', async () => {
  owner.writeAll('stopped', { a: 'a', b: 'b', x: 'x', y: 'y' })
  await update('stopped')
  const { ino } = statSync(guest.at('stopped/a'))

  guest.write('stopped/.potluck-follow/trash', 'in the way')
  owner.writeAll('stopped', { a: null, b: null, x: 'a', y: 'b' })
  await assert.rejects(update('stopped'))
  assert.deepEqual(visible('stopped'), { x: 'x', y: 'y' })

  rmSync(guest.at('stopped/.potluck-follow/trash'))
  owner.writeAll('stopped', { x: 'x', y: null, 'else/where': 'a' })
  await update('stopped')
  assert.deepEqual(visible('stopped'), owner.readAll('stopped'))
  assert.deepEqual([statSync(guest.at('stopped/else/where')).ino, trashed('stopped')], [ino, ['b', 'y']])
})

test('a withheld file is named, its earlier version stays, and the rest arrives', async () => {
  const first = bytesOf(40 * MiB, 1)
  owner.writeAll('withheld', { large: 'earlier' })
  await update('withheld')

  owner.writeAll('withheld', { large: first, small: 'small' })
  await using sent = await sending(owner.peer, owner.at('withheld'))
  owner.write('withheld/large', 'changed')
  const adding = follows.add(sent.ticket, { output: guest.at('withheld') })
  await assert.rejects(adding, { code: 'GET_INCOMPLETE', message: /withheld.large'/ })
  assert.deepEqual(visible('withheld'), { large: 'earlier', small: 'small' })

  await update('withheld')
  assert.deepEqual(visible('withheld'), { large: 'changed', small: 'small' })
})

test('a snapshot is never called current', async () => {
  owner.writeAll('fixed', { a: 'a' })
  const { ticket, snapshot } = await owner.peer.links.create(owner.at('fixed'), { ticket: true })
  const got = await guest.peer.get(ticket, { output: guest.at('fixed'), follow: true })
  const [listed] = await Array.fromAsync(guest.peer.follows.list())
  await guest.peer.follows.remove(guest.at('fixed'))

  assert.deepEqual([snapshot, got.snapshot, listed.snapshot, listed.state], [true, true, true, 'snapshot'])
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
