// Tickets between real peers: what arrives, what is refused, and what stays out of both clusters.
import assert from 'node:assert/strict'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { messageFor } from '../../../../src/api/reword.ts'
import { frameOf } from '../../../../src/base/frames.ts'
import { encodeQuestion } from '../../../../src/network/exchange/blocks-protocol.ts'
import { decodeGuestTicket } from '../../../../src/network/p2p/door/ticket.ts'
import { knockAt } from '../../../../src/peer/sharing/tickets/guest/dial.ts'
import { attributeLists, Dialog, pathLists } from '../../../../src/peer/sharing/tickets/messages.ts'
import { bytesOf, clusterOf, eventually, MiB, settle } from '../../../twins/cluster.ts'
import { altered, dialing, fetchTo, sending, throughHub, visitOf } from './guest.ts'

const machines = await clusterOf([{}, {}])
after(() => machines[Symbol.asyncDispose]())
const [owner, member] = machines
const hub = await machines.start('hub', { hub: true, 'relay.rate': 0 })
await hub.peer.join((await owner.peer.invite({ hub: true })).line)
await owner.peer.connect(hub.peer.identity().addresses[0])
const guest = await machines.start('guest')

const film = bytesOf(40 * MiB, 1)
owner.write('film.bin', film)
const modeOf = (path) => statSync(path).mode & 0o777

function project(name) {
  owner.writeAll(name, { '.env': 'hidden', 'bin/run': `run ${name}`, empty: '' })
  chmodSync(owner.at(name, 'bin/run'), 0o750)
  utimesSync(owner.at(name, 'bin/run'), 1e9, 1e9)
  return owner.at(name)
}

function assertArrived(name, from = name) {
  assert.deepEqual(guest.readAll(name), owner.readAll(from))
  assert.deepEqual([modeOf(guest.at(name, 'bin/run')), statSync(guest.at(name, 'bin/run')).mtimeMs], [0o750, 1e12])
}

test('a directory arrives through the hub with hidden files, modes and times, and enters no store', async () => {
  await using sent = await sending(owner.peer, project('plain'))
  assert.match(sent.note, /through \/ip4\/127.0.0.1/)

  const got = await guest.peer.get(throughHub(sent.ticket), { output: guest.at('plain') })
  assertArrived('plain')
  assert.equal(got.cid, sent.cid)

  const file = await owner.peer.add(owner.at('plain/bin/run'), { onlyHash: true })
  for (const { peer } of machines)
    for (const cid of [sent.cid, file.cid]) assert.equal(peer.rpc.deps.readable.has(CID.parse(cid)), false)
})

test('an interrupted download resumes, also with the ticket of another send', async () => {
  await using first = await sending(owner.peer, owner.at('film.bin'))
  const stop = new AbortController()
  const onProgress = ({ done }) => done > 15 * MiB && stop.abort()
  await owner.peer.config('limit.upload', '10MB')
  await assert.rejects(fetchTo(guest.at('resumed/film'), first.ticket, { signal: stop.signal, onProgress }))
  await owner.peer.config('limit.upload', '0')

  await using second = await sending(owner.peer, owner.at('film.bin'))
  const { sources } = await fetchTo(guest.at('resumed/film'), second.ticket)
  assert.ok(sources[owner.id] < film.length)
  assert.ok(guest.read('resumed/film').equals(film))
  assert.deepEqual(readdirSync(guest.at('resumed')), ['film'])
})

test('a file that changes ends its send, which names it', async () => {
  owner.write('draft.bin', bytesOf(3 * MiB, 2))
  await using sent = await sending(owner.peer, owner.at('draft.bin'))
  owner.write('draft.bin', bytesOf(3 * MiB, 3))

  await assert.rejects(fetchTo(guest.at('draft'), `${sent.ticket}/part`), /takes no path/)
  await assert.rejects(fetchTo(guest.at('draft'), sent.ticket), { code: 'LINK_ENDED' })
  await assert.rejects(sent.results.next(), /draft.bin has changed/)
  assert.equal(existsSync(guest.at('draft')), false)
})

test('a revocation ends a running download with its reason, and the send too', async () => {
  await using sent = await sending(owner.peer, owner.at('film.bin'))
  await owner.peer.config('limit.upload', '1MB')
  const begun = Promise.withResolvers()
  const revoking = begun.promise.then(() => owner.peer.links.remove(sent.ticket))
  const onProgress = ({ done }) => done > 0 && begun.resolve()

  await assert.rejects(fetchTo(guest.at('revoked'), throughHub(sent.ticket), { onProgress }), {
    code: 'LINK_ENDED',
    message: /revoked/,
  })
  await owner.peer.config('limit.upload', '0')
  await revoking
  assert.equal((await sent.results.next()).done, true)
})

test('passwords and expiry bind a ticket, and an ordinary link is none', async () => {
  const { cid } = await owner.peer.add(Buffer.from('guarded'))
  const { ticket } = await owner.peer.links.create(cid, { ticket: true, password: 'open' })
  const target = guest.at('guarded')
  const refusal = await fetchTo(target, ticket).catch((error) => error)
  assert.equal(refusal.code, 'LINK_PASSWORD')
  assert.match(messageFor('library', refusal), /needs a password; give it with the option 'password'/)
  await assert.rejects(fetchTo(target, ticket, { password: 'shut' }), { code: 'LINK_PASSWORD', message: /wrong/ })
  await fetchTo(target, ticket, { password: 'open' })

  await hub.peer.config('hub.links', 'true')
  const { url } = await owner.peer.links.create(cid, { web: true })
  await assert.rejects(fetchTo(target, altered(ticket, { secret: url.split('/').at(-1) })), { code: 'LINK_ENDED' })

  await using brief = await sending(owner.peer, owner.at('film.bin'), { expiresMs: Date.now() + 2_000 })
  await brief.results.next()
  await assert.rejects(fetchTo(target, brief.ticket), /has expired/)
  await assert.rejects(fetchTo(target, altered(brief.ticket, { expiresMs: undefined })), { code: 'LINK_ENDED' })
})

for (const [name, options] of Object.entries({ open: {}, lean: { lean: true }, secret: { private: true } }))
  test(`a link into the folder '${name}' gives its files with their attributes`, async () => {
    await owner.peer.folders.share(project(name), options)
    await owner.peer.folders.scan(name)
    const { ticket } = await owner.peer.links.create(name, { ticket: true })

    await fetchTo(guest.at(name), ticket)
    assertArrived(name)
  })

test('a member without the directory serves the folder too', async () => {
  await settle([owner, member], { folder: 'open' })
  await fetchTo(guest.at('by-member'), (await member.peer.links.create('open', { ticket: true })).ticket)
  assertArrived('by-member', 'open')
})

test('send leaves out what a folder ignores, also after a move, and tells nothing about it', async () => {
  owner.writeAll('work/docs', { '.potluckignore': '/a/key\n*.log\n', 'a/key': 'k', 'a/text': 't', 'x.log': 'l' })
  await owner.peer.folders.share(owner.at('work/docs'))
  await owner.peer.folders.scan('docs')
  renameSync(owner.at('work/docs/a'), owner.at('work/docs/b'))
  await owner.peer.folders.scan('docs')
  symlinkSync(owner.at('home'), owner.at('work/out'))

  await using sent = await sending(owner.peer, owner.at('work'))
  await fetchTo(guest.at('work'), sent.ticket)
  assert.equal(sent.ignored, 2)
  assert.deepEqual(Object.keys(guest.readAll('work/docs')).sort(), ['.potluckignore', 'b/text'])

  using visit = visitOf(sent.ticket)
  const { dialog } = await visit.enter('attributes', undefined, {})
  await dialog.say(pathLists, ['docs/b/text', 'docs/b/key', '../film.bin', 'out/identity.key'])
  assert.deepEqual(
    (await dialog.hear(attributeLists)).map(({ mode }) => mode !== undefined),
    [true, false, false, false],
  )

  await assert.rejects(sending(owner.peer, owner.at('work/docs/x.log')), /ignores it/)
  await assert.rejects(sending(owner.peer, owner.at('work/out')), /potluck's own data/)
})

test('a sender changes nothing that is there, and does not write through a link', async () => {
  await using sent = await sending(owner.peer, project('second'))
  guest.writeAll('taken', { '.env': 'mine' })
  await assert.rejects(fetchTo(guest.at('taken'), sent.ticket), { code: 'TARGET_EXISTS' })
  assert.equal(String(guest.read('taken/.env')), 'mine')

  chmodSync(guest.write('same/bin/run', 'run second'), 0o600)
  chmodSync(guest.at('same'), 0o710)
  await fetchTo(guest.at('same'), sent.ticket)
  assert.deepEqual([modeOf(guest.at('same')), modeOf(guest.at('same/bin/run'))], [0o710, 0o600])

  for (const name of ['linked', 'outside']) mkdirSync(guest.at(name))
  symlinkSync(guest.at('outside'), guest.at('linked/bin'))
  await assert.rejects(fetchTo(guest.at('linked'), sent.ticket, { overwrite: true }), { code: 'TARGET_EXISTS' })
  assert.deepEqual(readdirSync(guest.at('outside')), [])

  await assert.rejects(guest.peer.get(sent.ticket, { output: guest.directory }), /home directory/)
  await assert.rejects(fetchTo(guest.at('small'), sent.ticket, { maxSize: 10 }), { code: 'DAG_TOO_LARGE' })
  assert.equal(existsSync(guest.at('small')), false)
})

test('uploads add files within the limits of their link, and replace none', async () => {
  owner.writeAll('album', { 'a.jpg': 'first' })
  await owner.peer.folders.share(owner.at('album'))
  await owner.peer.folders.scan('album')
  const { ticket } = await owner.peer.links.create('album', { ticket: true, upload: true, maxSize: 100 })
  guest.writeAll('party', { 'a.jpg': 'second', 'more/b.jpg': '', '.git/config': 'no', 'x.db-wal': 'no' })

  const { files, refused } = await guest.peer.sendTo(guest.at('party'), throughHub(ticket))
  assert.deepEqual([files, refused.length], [2, 2])
  await eventually('they arrive', () => Object.values(owner.readAll('album')).sort().join() === ',first,second')
  assert.equal(String(owner.read('album/a.jpg')), 'first')

  await assert.rejects(guest.peer.sendTo(guest.write('large', 'x'.repeat(200)), ticket), { code: 'LINK_FULL' })
  await assert.rejects(fetchTo(guest.at('album'), ticket), /only receives files/)
  await using sent = await sending(owner.peer, owner.at('album'))
  await assert.rejects(guest.peer.sendTo(guest.at('large'), sent.ticket), /receives no files/)
})

test('nothing is uploaded to an owner that would drop directories and times', async (t) => {
  const { ticket } = await owner.peer.links.create('album', { ticket: true, upload: true })
  const { say } = Dialog.prototype
  t.mock.method(Dialog.prototype, 'say', function (format, value, ...rest) {
    return say.call(this, format, value?.kind === 'ready' ? { ...value, keepsPaths: false } : value, ...rest)
  })

  await assert.rejects(guest.peer.sendTo(guest.write('flat.txt', 'flat'), ticket), { code: 'LINK_FLAT' })
  await assert.rejects(owner.peer.stat('album/flat.txt'))
})

test('an interrupted upload continues, and does not use up the limit twice', async () => {
  const { ticket } = await owner.peer.links.create('album', { ticket: true, upload: true, maxSize: 11 * MiB })
  for (let at = 0; at < 10; at++) guest.write(`holiday/${at}.jpg`, bytesOf(MiB, at))

  const stop = new AbortController()
  const onProgress = ({ done }) => done > 7 * MiB && stop.abort()
  await assert.rejects(guest.peer.sendTo(guest.at('holiday'), ticket, { onProgress, signal: stop.signal }))

  const { files, size } = await guest.peer.sendTo(guest.at('holiday'), ticket)
  assert.deepEqual([files, size], [10, 3 * MiB])
})

test('several paths keep their directories and times, a changing file fails alone, and a repeat is free', async () => {
  const { ticket } = await owner.peer.links.create('album/in', { ticket: true, upload: true })
  guest.writeAll('trip', { 'ann/1.jpg': 'ann', 'bob/1.jpg': 'bob' })
  mkdirSync(guest.at('trip/empty'))
  utimesSync(guest.at('trip/ann/1.jpg'), 1e9, 1e9)
  const log = guest.write('log', bytesOf(MiB, 1))
  const send = (options) => guest.peer.sendTo(log, ticket, { also: [guest.at('trip')], ...options })

  const onProgress = ({ note }) => note === 'log' && utimesSync(log, 1, 1)
  await assert.rejects(send({ onProgress }), { code: 'FILE_CHANGED', message: /log' changed.*2 other files arrived/ })
  assert.equal((await send()).size, MiB)
  const { files, size, earlier } = await send()
  assert.deepEqual([files, size, earlier], [3, 0, 3])

  const pipe = (text) => guest.peer.sendTo(ReadableStream.from([Buffer.from(text)]), ticket, { name: 'piped' })
  assert.deepEqual([(await pipe('a')).size, (await pipe('a')).size, (await pipe('b')).size], [1, 0, 1])

  await owner.peer.wait()
  const arrived = Object.keys(owner.readAll('album/in')).sort()
  assert.deepEqual(arrived, ['log', 'piped', 'piped (2)', 'trip/ann/1.jpg', 'trip/bob/1.jpg'])
  assert.equal(statSync(owner.at('album/in/trip/ann/1.jpg')).mtimeMs, 1e12)
  assert.ok(existsSync(owner.at('album/in/trip/empty')))
})

test('an upload fails if a visible file stays behind for its name, and the rest arrives', async () => {
  const { ticket } = await owner.peer.links.create('album/odd', { ticket: true, upload: true })
  guest.writeAll('odd', { 'back\\slash': 'a', ok: 'b' })
  writeFileSync(Buffer.from(`${guest.at('odd')}/caf\xe9`, 'latin1'), 'c')

  const refusal = { code: 'NAME_INVALID', message: /caf.*back\\slash.*1 other file arrived/ }
  await assert.rejects(guest.peer.sendTo(guest.at('odd'), ticket), refusal)
})

test('twenty guests that stop reading block neither another guest nor a join, and can continue', async () => {
  await using sent = await sending(owner.peer, owner.at('film.bin'))
  const leaf = CID.parse((await owner.peer.add(film.subarray(0, MiB), { onlyHash: true })).cid)
  using visit = visitOf(throughHub(sent.ticket))
  const slow = await Promise.all(Array.from({ length: 20 }, async () => (await visit.look({})).dialog))
  for (const { channel } of slow) await channel.write([encodeQuestion('want', Array(20).fill(leaf))])

  await fetchTo(guest.at('beside'), throughHub(sent.ticket))
  await machines.invite(owner, 'late', { role: 'member' })

  for (const { reader } of slow)
    for (let block = 0; block < 20; block++) assert.equal((await reader.exact((await reader.varint()) - 1)).length, MiB)
})

test('garbage at the door gets no answer, and the next guest is served', async () => {
  await using sent = await sending(owner.peer, project('third'))
  for (const bytes of await fc.sample(fc.uint8Array({ minLength: 1 }), 20)) {
    const { channel } = await knockAt(dialing, decodeGuestTicket(sent.ticket), {})
    await channel.write([frameOf([bytes])])
    await assert.rejects(channel.read())
  }

  await fetchTo(guest.at('third'), sent.ticket)
  assertArrived('third')
})

test('a link outlasts a restart, and after its removal a guest is still told why', async () => {
  const { ticket } = await owner.peer.links.create('open', { ticket: true })
  await owner.stop()
  await owner.start()
  await owner.peer.connect(hub.peer.identity().addresses[0])
  await fetchTo(guest.at('again'), throughHub(ticket))

  for (const { url } of await Array.fromAsync(owner.peer.links.list())) await owner.peer.links.remove(url)
  await assert.rejects(fetchTo(guest.at('again'), throughHub(ticket)), { code: 'LINK_ENDED' })
})
