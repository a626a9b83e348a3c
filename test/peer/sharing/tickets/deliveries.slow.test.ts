// What a `send` reports, when it ends, and what arrives although some files change or cannot be read.
import assert from 'node:assert/strict'
import fs, { readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { decodeGuestTicket } from '../../../../src/network/p2p/door/ticket.ts'
import { knockAt } from '../../../../src/peer/sharing/tickets/guest/dial.ts'
import { Dialog, guestAnswers, guestRequests } from '../../../../src/peer/sharing/tickets/messages.ts'
import { chunks } from '../../../interfaces/library/peers.ts'
import { bytesOf, clusterOf, MiB } from '../../../twins/cluster.ts'
import { dialing, fetchTo, gives, sending } from './guest.ts'

const machines = await clusterOf([{}])
after(() => machines[Symbol.asyncDispose]())
const [owner] = machines
const guest = await machines.start('guest')

const reporting = { once: true, reports: true }
const statesOf = (events) => events.map(({ guest }) => guest?.state).filter((state) => state && state !== 'receiving')

/** The later results of a `send`, and the error with which it ends. */
async function restOf({ results }) {
  const events = []
  try {
    for await (const event of results) events.push(event)
    return { events }
  } catch (error) {
    return { events, error }
  }
}

/** Makes a function of `fs` fail for the paths that match. */
function failing(t, name, pattern, code) {
  const original = fs[name]
  t.mock.method(fs, name, (...given) => {
    const isHit = given.slice(0, 2).some((path) => typeof path === 'string' && pattern.test(path))
    if (!isHit) return original(...given)
    given.at(-1)(Object.assign(new Error(code), { code, syscall: name }))
  })
  syncBuiltinESMExports()
}

test('a send reports its guest, ends after the delivery, and the get can be repeated without it', async () => {
  owner.writeAll('album', { 'a/one': 'one', two: 'two' })
  await using sent = await sending(owner.peer, owner.at('album'), reporting)
  const rest = restOf(sent)

  const got = await fetchTo(guest.at('album'), sent.ticket)
  const { events, error } = await rest
  assert.deepEqual([statesOf(events), events.at(-1).guest.doneBytes, error], [['connected', 'delivered'], 6, undefined])

  const again = await fetchTo(guest.at('album'), sent.ticket)
  assert.deepEqual([again.cid, again.size, again.sources], [got.cid, 6, {}])

  rmSync(guest.at('album/a/one'))
  await assert.rejects(fetchTo(guest.at('album'), sent.ticket), { code: 'LINK_ENDED' })
})

test('a guest that leaves is no delivery, and neither is one that cannot confirm it', async () => {
  owner.write('film', bytesOf(40 * MiB, 1))
  await using sent = await sending(owner.peer, owner.at('film'), reporting)

  const { secret, ...address } = decodeGuestTicket(sent.ticket)
  const older = new Dialog((await knockAt(dialing, address, {})).channel)
  await older.say(guestRequests, { wants: 'blocks', secret })
  await older.hear(guestAnswers)
  assert.ok(await gives(older, 'want', CID.parse(sent.cid)))
  older.channel.abort(new Error('enough'))

  const events = []
  const until = async (state) => {
    while (events.at(-1)?.guest.state !== state) events.push((await sent.results.next()).value)
  }
  await until('unconfirmed')

  const reading = guest.peer.cat(sent.ticket)
  await reading.next()
  await until('receiving')
  await reading.return()
  await until('left')

  await fetchTo(guest.at('film'), sent.ticket)
  events.push(...(await restOf(sent)).events)
  assert.deepEqual(statesOf(events), ['unconfirmed', 'connected', 'left', 'connected', 'delivered'])
})

test('small files arrive as they were offered, and other changed ones are named', async () => {
  const offered = { '.git/index': 'i'.repeat(2 * MiB), 'note.txt': 'first', 'z/last': 'last' }
  owner.writeAll('work', {
    ...offered,
    '.git/index.lock': '',
    edited: `${'e'.repeat(3 * MiB - 1)}?`,
    gone: 'g'.repeat(2 * MiB),
  })
  owner.write('work/fixed', 'read-only, and so not copied')
  fs.chmodSync(owner.at('work/fixed'), 0o444)
  await using sent = await sending(owner.peer, owner.at('work'), reporting)
  const rest = restOf(sent)

  owner.writeAll('work', { 'new-index': 'other', 'note.txt': 'second' })
  renameSync(owner.at('work/new-index'), owner.at('work/.git/index'))
  const { atime, mtime } = statSync(owner.at('work/edited'))
  writeFileSync(owner.at('work/edited'), `${'e'.repeat(3 * MiB - 1)}!`)
  fs.utimesSync(owner.at('work/edited'), atime, mtime)
  for (const name of ['gone', 'fixed']) rmSync(owner.at('work', name))

  const error = await fetchTo(guest.at('work'), sent.ticket).catch((error) => error)
  assert.equal(error.code, 'GET_INCOMPLETE')
  for (const name of ['edited', 'gone', 'fixed']) assert.match(error.message, new RegExp(`work/${name}'`))
  assert.deepEqual(guest.readAll('work'), offered)

  const { events, error: sendError } = await rest
  assert.deepEqual(events.flatMap(({ changed }) => changed ?? []).sort(), ['edited', 'fixed', 'gone'])
  assert.deepEqual([events.at(-1).guest.withheld, sendError.code], [3, 'SEND_INCOMPLETE'])
})

test('what the sender cannot read is named on both sides, and the rest arrives', async (t) => {
  owner.writeAll('mixed', { open: 'open', locked: 'locked', 'closed/inner': 'inner' })
  failing(t, 'open', /mixed\/locked$/, 'EACCES')
  failing(t, 'readdir', /mixed\/closed$/, 'EACCES')
  await using sent = await sending(owner.peer, owner.at('mixed'), { once: true })
  assert.deepEqual(sent.unreadable, { count: 2, paths: ['closed', 'locked'] })

  await assert.rejects(fetchTo(guest.at('rest'), sent.ticket), { code: 'GET_INCOMPLETE', message: /closed'.*locked'/ })
  assert.deepEqual(readdirSync(guest.at('rest')), ['open'])
  assert.equal((await restOf(sent)).error.code, 'SEND_INCOMPLETE')
})

test('a name that is not UTF-8 counts as missing', async () => {
  owner.writeAll('latin', { ok: 'ok' })
  writeFileSync(Buffer.from(`${owner.at('latin')}/caf\xe9`, 'latin1'), 'x')
  await using sent = await sending(owner.peer, owner.at('latin'), { once: true })

  await assert.rejects(fetchTo(guest.at('latin'), sent.ticket), { code: 'GET_INCOMPLETE', message: /caf/ })
  assert.deepEqual([readdirSync(guest.at('latin')), (await restOf(sent)).error.code], [['ok'], 'SEND_INCOMPLETE'])
})

test('a file that changes while it is read counts once', async () => {
  owner.writeAll('busy', { log: 'l'.repeat(3 * MiB) })
  let changes = 0
  const onProgress = ({ note }) => note?.endsWith('log') && changes++ === 0 && fs.utimesSync(owner.at('busy/log'), 1, 1)
  await using sent = await sending(owner.peer, owner.at('busy'), { onProgress })

  assert.deepEqual([sent.files, changes > 0], [1, true])
})

test("what the guest's disk refuses is named, and the send waits for a complete delivery", async (t) => {
  owner.writeAll('calls', { 'at 10:30/note': 'a', 'why?': 'b', plain: 'c' })
  fs.symlinkSync('plain', owner.at('calls/link'))
  await using sent = await sending(owner.peer, owner.at('calls'), reporting)
  const rest = restOf(sent)

  failing(t, 'mkdir', /stick\/.*[:?]/, 'ENOENT')
  failing(t, 'symlink', /stick\//, 'EPERM')
  const refusal = { code: 'GET_INCOMPLETE', message: /10:30', '.*why\?': this disk does not allow.*link': symbolic/ }
  await assert.rejects(fetchTo(guest.at('stick'), sent.ticket), refusal)
  assert.deepEqual(readdirSync(guest.at('stick')), ['plain'])

  await fetchTo(guest.at('disk'), sent.ticket)
  assert.deepEqual(statesOf((await rest).events), ['connected', 'incomplete', 'connected', 'delivered'])
})

test('several paths arrive as one directory, with their times', async () => {
  owner.writeAll('many', { 'x/a': 'a', 'y/b/c': 'c', 'y/a': 'other' })
  fs.utimesSync(owner.at('many/x/a'), 1e9, 1e9)
  await using sent = await sending(owner.peer, owner.at('many/x/a'), { also: [owner.at('many/y/b')] })

  await fetchTo(guest.at('many'), sent.ticket)
  assert.deepEqual([guest.readAll('many'), statSync(guest.at('many/a')).mtimeMs], [{ a: 'a', 'b/c': 'c' }, 1e12])
  await assert.rejects(sending(owner.peer, owner.at('many/x/a'), { also: [owner.at('many/y/a')] }), /same name/)
})

test('a stream goes through a ticket and leaves no copy, and a key cannot open a ticket', async () => {
  const bytes = bytesOf(5 * MiB + 1, 2)
  const copies = owner.peer.rpc.deps.home.at('sending')
  const sent = await sending(owner.peer, chunks(bytes), { once: true, password: 'secret' })
  assert.equal(readdirSync(copies).length, 1)

  await assert.rejects(buffer(guest.peer.rpc.deps.peer.cat(sent.ticket, { isByKey: true })), {
    code: 'REQUEST_INVALID',
  })
  const part = await buffer(guest.peer.cat(sent.ticket, { password: 'secret', offset: MiB, length: 9 }))
  assert.ok(part.equals(bytes.subarray(MiB, MiB + 9)))
  assert.ok((await buffer(guest.peer.cat(sent.ticket, { password: 'secret' }))).equals(bytes))

  assert.deepEqual([await restOf(sent), readdirSync(copies)], [{ events: [] }, []])
})

test("a directory goes inside the user's own if that is chosen", async () => {
  owner.writeAll('slides', { one: '1' })
  guest.writeAll('Downloads', { mine: 'mine' })
  await using sent = await sending(owner.peer, owner.at('slides'))

  await fetchTo(guest.at('Downloads'), sent.ticket, { goesInside: async () => true })
  assert.deepEqual(guest.readAll('Downloads'), { mine: 'mine', 'slides/one': '1' })
})
