// The three kinds of mirror are interrupted at random, among edits of the user and moves of their roots. Once a run has
// succeeded, the disk has the target and the user's files, and nothing else.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { countingLog } from '../../../../src/base/failures.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { Home } from '../../../../src/peer/home/home.ts'
import { Follows } from '../../../../src/peer/sharing/tickets/follow/follows.ts'
import { guestDepsOf } from '../../../../src/peer/sharing/tickets/guest/visit.ts'
import { temporaryFolder } from '../../../content/files/trees.ts'
import { temporary } from '../../../interfaces/library/peers.ts'

type Files = Record<string, string>

const peer = await temporary()
after(() => peer[Symbol.asyncDispose]())
const home = fs.realpathSync(await temporaryFolder({ after }))
const guestDeps = await guestDepsOf(new Home(join(home, 'guest')))
const follows = new Follows({ ...guestDeps, log: countingLog(silentLog, guestDeps.clock), expiredBeforeMs: () => 0 })

let ticket: string

/** Renews the ticket, since a link shows a new value of its name only after a while. */
async function publish(files: Files): Promise<string> {
  const { cid } = await peer.addAll(Object.entries(files).map(([path, content]) => ({ path, content })))
  await peer.names.set('site', cid)
  ticket = (await peer.links.create('site', { ticket: true })).ticket
  return cid
}

function filesIn(top: string): Files {
  const paths = fs.readdirSync(top, { recursive: true }).map((path) => path.replaceAll('\\', '/'))
  const files = paths.filter((path) => !path.includes('.potluck-') && fs.statSync(join(top, path)).isFile())
  return Object.fromEntries(files.map((path) => [path, fs.readFileSync(join(top, path), 'utf8')]))
}

/** From its call number `first` on, a change below `top` fails with this code. */
function breakDisk(context, top: string, { first, code, isAffected = () => true }): Disposable {
  let calls = 0
  const mocks = ['open', 'link', 'rename', 'unlink', 'mkdir', 'rmdir'].map((name) => {
    const original = fs[name]
    return context.mock.method(fs, name, (path, ...rest) => {
      if (!`${path}`.startsWith(top) || !isAffected(`${path}`) || calls++ < first) return original(path, ...rest)
      rest.at(-1)(Object.assign(new Error('broken'), { code }))
    })
  })
  return { [Symbol.dispose]: () => mocks.map(({ mock }) => mock.restore()) }
}

const overlaps = (a: string, b: string) => `${a}/`.startsWith(`${b}/`) || `${b}/`.startsWith(`${a}/`)

function writeAsUser(top: string, path: string, content: string): void {
  for (const other of Object.keys(filesIn(top))) if (overlaps(other, path)) fs.rmSync(join(top, other))
  fs.rmSync(join(top, path), { recursive: true, force: true })
  fs.mkdirSync(dirname(join(top, path)), { recursive: true })
  fs.writeFileSync(join(top, path), content)
}

const anyPath = fc.constantFrom('a', 'b', 'c', 'a/a', 'a/b', 'b/a', 'a/a/a', 'd/a')
const anyVersion = fc.array(fc.tuple(anyPath, fc.nat(2)), { minLength: 2, maxLength: 6 }).map((entries) => {
  const files: Files = { index: 'theirs' }
  for (const [path, number] of entries)
    if (!Object.keys(files).some((other) => overlaps(other, path))) files[path] = `theirs ${number}`
  return files
})
const anyRound = fc.record({
  target: anyVersion,
  edited: fc.option(anyPath, { freq: 2, nil: undefined }),
  upkeep: fc.constantFrom('none', 'chmod', 'move'),
  breaksAt: fc.option(fc.nat(12), { freq: 3, nil: undefined }),
})

const getAll = (cid: string, output: string) => peer.get(cid, { output, overwrite: true, delete: true })
const kinds = {
  delete: getAll,
  follow: (_cid, output) => follows.add(ticket, { output }),
  // Like a script that remembers its last success, and takes the advice of a refusal.
  since: (cid, output, since) =>
    peer.get(cid, { output, since, overwrite: true }).catch((error) => {
      if (!/does not have/.test(error.message)) throw error
      return getAll(cid, output)
    }),
}

for (const [kind, update] of Object.entries(kinds))
  test(`an interrupted mirror with ${kind} ends with the target and the user's files`, async (context) => {
    const rounds = await fc.sample(anyRound, { seed: 112, numRuns: 30 })
    const editedPaths = new Set<string>()
    let top = join(home, kind)
    let since = await publish({ index: 'theirs' })
    await (kind === 'follow' ? update : getAll)(since, top)
    const outcomes = { interrupted: 0, finished: 0 }

    for (const [at, { target, edited, upkeep, breaksAt }] of rounds.entries()) {
      if (edited) {
        writeAsUser(top, edited, `mine ${at}`)
        editedPaths.add(edited)
      }
      if (upkeep === 'chmod') for (const path of Object.keys(filesIn(top))) fs.chmodSync(join(top, path), 0o644)
      if (upkeep === 'move') {
        fs.renameSync(top, join(home, `${kind}-${at}`))
        top = join(home, `${kind}-${at}`)
      }

      const cid = await publish(target)
      const mine = Object.entries(filesIn(top)).filter(([, content]) => content.startsWith('mine'))
      const broken = breaksAt === undefined ? undefined : breakDisk(context, top, { first: breaksAt, code: 'EIO' })
      const failure = await update(cid, top, since).then(
        () => undefined,
        (error) => error,
      )
      broken?.[Symbol.dispose]()

      const files = filesIn(top)
      for (const [path, content] of mine) {
        const isOverwritten = kind !== 'follow' && path in target
        assert.ok(isOverwritten || Object.values(files).includes(content), `round ${at} lost ${path}`)
      }

      if (failure) {
        assert.ok(broken || failure.code === 'TARGET_EXISTS', failure)
        if (failure.code === 'TARGET_EXISTS')
          for (const [path] of mine) fs.rmSync(join(top, path), { force: true, recursive: true })
        outcomes.interrupted++
        continue
      }

      for (const [path, content] of Object.entries(files))
        assert.ok(content.startsWith('mine') || content === target[path], `round ${at} left ${path}`)
      for (const [path, content] of Object.entries(target)) {
        const mayBeSkipped = kind !== 'delete' && [...editedPaths].some((other) => overlaps(other, path))
        assert.ok(files[path] === content || mayBeSkipped, `round ${at} lacks ${path}`)
        if (files[path] === content) editedPaths.delete(path)
      }
      since = cid
      outcomes.finished++
    }
    assert.ok(outcomes.interrupted > 5 && outcomes.finished > 5, JSON.stringify(outcomes))
  })

test('a follower whose disk is full drops what it has downloaded of a withdrawn version', async (context) => {
  const output = join(home, 'full')
  const staging = join(output, '.potluck-follow', 'incoming')
  const isFull = (path) => path.startsWith(staging) && fs.existsSync(join(staging, 'withdrawn'))
  await publish({ index: 'first' })
  await follows.add(ticket, { output })

  fs.mkdirSync(staging)
  fs.writeFileSync(join(staging, 'withdrawn'), 'large')
  using _full = breakDisk(context, output, { first: 0, code: 'ENOSPC', isAffected: isFull })
  await publish({ index: 'second' })
  await follows.add(ticket, { output })
  assert.deepEqual(filesIn(output), { index: 'second' })
})

test('the originals of a follower stay after its directory has moved', async () => {
  const [first, moved] = [join(home, 'originals'), join(home, 'originals-moved')]
  fs.mkdirSync(first)
  fs.writeFileSync(join(first, 'photo'), 'mine')
  await publish({ photo: 'mine', other: 'theirs' })
  await follows.add(ticket, { output: first })

  fs.renameSync(first, moved)
  await publish({ index: '' })
  await follows.add(ticket, { output: moved })
  assert.deepEqual(filesIn(moved), { photo: 'mine', index: '' })
})

test('a copy of a followed directory drops withdrawn files too', async () => {
  const [first, copy] = [join(home, 'copied'), join(home, 'copied-copy')]
  await publish({ gone: 'theirs', edited: 'theirs', 'd/e/gone': 'theirs'.repeat(400_000), 'd/stays': 'theirs' })
  await follows.add(ticket, { output: first })

  fs.cpSync(first, copy, { recursive: true })
  fs.writeFileSync(join(copy, 'edited'), 'mine')
  await follows.add(ticket, { output: copy })
  await publish({ 'd/stays': 'theirs' })
  for (const output of [first, copy]) await follows.add(ticket, { output })
  assert.deepEqual(filesIn(first), { 'd/stays': 'theirs' })
  assert.deepEqual(filesIn(copy), { 'd/stays': 'theirs', edited: 'mine' })
})

test('a copy of an outdated version names the files that it keeps', async () => {
  const [first, copy] = [join(home, 'outdated'), join(home, 'outdated-copy')]
  await publish({ gone: 'theirs', 'd/gone': 'theirs', 'd/stays': 'theirs' })
  await follows.add(ticket, { output: first })
  fs.cpSync(first, copy, { recursive: true })

  await publish({ 'd/stays': 'theirs' })
  assert.equal((await follows.add(ticket, { output: first })).foreign, undefined)
  const { foreign } = await follows.add(ticket, { output: copy })
  assert.deepEqual(foreign, [join(copy, 'gone'), join(copy, 'd', 'gone')])
})

test('originals stay in a copy of a followed directory, and in a directory that only equals one', async () => {
  const [plain, equal, first, copy] = ['plain', 'equal', 'first', 'copy'].map((name) => join(home, `had-${name}`))
  await publish({ photo: 'had first' })
  await follows.add(ticket, { output: plain })
  for (const output of [equal, first]) {
    writeAsUser(fs.mkdirSync(output, { recursive: true }), 'photo', 'had first')
    await follows.add(ticket, { output })
  }

  fs.cpSync(first, copy, { recursive: true })
  await follows.add(ticket, { output: copy })
  await publish({ index: '' })
  for (const output of [equal, copy]) {
    await follows.add(ticket, { output })
    assert.deepEqual(filesIn(output), { photo: 'had first', index: '' })
  }
})

test('the mirror of a ticket may move', async () => {
  await using guest = await temporary()
  const [first, moved] = [join(home, 'ticket'), join(home, 'ticket-moved')]
  await publish({ gone: 'theirs' })
  await guest.get(ticket, { output: first })

  fs.renameSync(first, moved)
  await publish({ index: '' })
  await guest.get(ticket, { output: moved, delete: true })
  assert.deepEqual(filesIn(moved), { index: '' })
})
