// A cluster of real processes, as the README describes it: listing members, replicating names, merging a conflict,
// refusing a minority, and members that crash and restart, leave, or are forgotten. A conflict is produced by running
// its two sides one after the other.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Program, type RunningPeer } from '../twins/program.ts'
import { until } from '../twins/until.ts'

const program = await Program.open()
after(() => program[Symbol.asyncDispose]())

const names = ['anna', 'ben', 'cleo']
let peers: RunningPeer[]
const [anna, ben, cleo] = [() => peers[0]!, () => peers[1]!, () => peers[2]!]

async function alive(at: RunningPeer): Promise<string[]> {
  const { lines } = await at.run('members')
  return lines.filter(({ liveness }) => liveness === 'alive').map(({ peerId }) => String(peerId))
}

async function get(at: RunningPeer, name: string, ...flags: string[]): Promise<Record<string, unknown>> {
  const { lines, stderr } = await at.run('name', 'get', name, ...flags)
  assert.equal(stderr, '')
  return lines[0]!
}

before(async () => {
  peers = await program.cluster(names)
  for (const peer of peers.toReversed()) assert.equal((await peer.run('wait')).code, 0)
  for (const peer of peers) assert.equal((await peer.run('wait')).code, 0)
  for (const peer of peers) assert.equal((await alive(peer)).length, names.length)
})

test('members lists every member with its zone, capacity and share', async () => {
  const { lines } = await ben().run('members')
  assert.deepEqual(lines.map(({ peerId }) => peerId).toSorted(), peers.map(({ peerId }) => peerId).toSorted())
  assert.equal(lines.filter(({ self }) => self).length, 1)
  const shares = lines.map(({ share }) => Number(share))
  assert.ok(Math.abs(shares.reduce((sum, share) => sum + share, 0) - 1) < 1e-9)
  for (const { state, zone, capacity } of lines) assert.deepEqual([state, zone, capacity], ['joined', 'home', 100e9])
})

test('a name that is set on one member can be read on all, and resolves to content', async () => {
  const added = await anna().run('add', join(import.meta.dirname, '../../LICENSE'))
  const cid = String(added.lines[0]?.cid)
  const set = await anna().run('name', 'set', 'team/handbook', cid, '-w', 'all')
  assert.deepEqual([set.code, set.lines[0]?.acks, set.lines[0]?.wanted], [0, 3, 3])
  for (const peer of peers) assert.equal((await get(peer, 'team/handbook')).value, cid)
  const cat = await cleo().run('cat', 'team/handbook')
  assert.match(cat.stdout, /MIT License/)
  const got = await cleo().run('get', 'team/handbook', '-o', program.path('got'))
  assert.deepEqual([got.code, got.lines[0]?.cid, got.lines[0]?.path], [0, cid, program.path('got')], got.stderr)
  const car = program.path('handbook.car')
  const exported = await cleo().run('export', 'team/handbook', '-o', car)
  assert.deepEqual([exported.code, exported.lines[0]?.cid], [0, cid], exported.stderr)
  const listed = await ben().run('name', 'ls', 'team/')
  assert.deepEqual(
    listed.lines.map(({ name }) => name),
    ['team/handbook'],
  )
})

test('a name that is given while adding works as a REF in every command', async () => {
  const added = await anna().run('add', join(import.meta.dirname, '../../LICENSE'), '--name', 'team/licence')
  assert.equal(added.code, 0, added.stderr)
  const [{ cid, name } = {}] = added.lines
  assert.deepEqual([(await get(ben(), 'team/licence')).value, name], [cid, 'team/licence'])
  const output = program.path('licence')
  const got = await ben().run('get', 'team/licence', '-o', output)
  assert.deepEqual([got.code, got.lines[0]?.cid], [0, cid], got.stderr)
  const exported = await ben().run('export', 'team/licence', '-o', `${output}.car`)
  assert.deepEqual([exported.code, exported.lines[0]?.cid], [0, cid], exported.stderr)
  // The first name, of the same content, shows it too.
  const refused = await ben().run('pin', 'rm', String(cid))
  assert.equal(refused.code, 1)
  assert.match(refused.stderr, /STILL_NAMED.*'potluck name rm team\/\w+' first, or use --force/)
  assert.equal((await ben().run('pin', 'rm', 'LICENSE', '--force')).code, 0)
  const next = await anna().run('add', join(import.meta.dirname, '../../README.md'), '--name', 'team/licence')
  assert.match(next.stderr, new RegExp(`team/licence previously pointed to ${cid}, which is still stored`))
})

test('the advice to remove a name quotes it for the shell', async () => {
  const added = await program.run(anna().home, ['add', '-', '--name', 'my notes'], Buffer.from('notes'))
  assert.equal(added.code, 0, added.stderr)
  const { stderr } = await anna().run('pin', 'rm', String(added.lines[0]?.cid))
  assert.match(JSON.parse(stderr).error.message, /'potluck name rm "my notes"'/)
  assert.equal((await anna().run('name', 'rm', 'my notes')).code, 0)
})

test('compare-and-set writes only if the version is unchanged', async () => {
  const first = await anna().run('name', 'set', 'motd', 'one', '--if-version', 'none')
  const version = String(first.lines[0]?.version)
  assert.equal((await ben().run('name', 'set', 'motd', 'two', '--if-version', version)).code, 0)
  const late = await cleo().run('name', 'set', 'motd', 'three', '--if-version', version)
  assert.equal(late.code, 1)
  assert.match(late.stderr, /'motd' has changed, and its version is now/)
  assert.equal((await get(cleo(), 'motd')).value, 'two')
})

test('a minority refuses strict operations and accepts others; conflicts are shown until merged', async () => {
  await Promise.all([ben().end('SIGKILL'), cleo().end('SIGKILL')])
  const strict = await anna().run('name', 'set', 'door', 'red', '--strict')
  assert.equal(strict.code, 4)
  assert.match(strict.stderr, /needs 2 of 3 owners and 1 answered/)
  assert.equal((await anna().run('name', 'get', 'door')).code, 3, 'what was refused is not there')
  const own = await anna().run('name', 'set', 'door', 'green')
  assert.deepEqual([own.code, own.lines[0]?.acks, own.lines[0]?.wanted], [0, 1, 3])
  assert.equal((await anna().run('name', 'get', 'door', '-r', 'quorum')).code, 4)
  await anna().end('SIGKILL')
  const others = await Promise.all([program.again('ben', ben()), program.again('cleo', cleo())])
  const other = await others[0].run('name', 'set', 'door', 'blue')
  assert.equal(other.code, 0, other.stderr)
  peers = [await program.again('anna', anna()), ...others]
  const shown = async () => {
    const { value, conflicts } = await get(cleo(), 'door')
    return [value, ...(conflicts as string[])].toSorted().join()
  }
  await until('both values are seen', async () => (await shown()) === 'blue,green')
  const merged = await cleo().run('name', 'set', 'door', '--merge', 'violet')
  assert.deepEqual([merged.lines[0]?.value, merged.lines[0]?.conflicts], ['violet', []], merged.stderr)
  await until('the merge is everywhere', async () => (await get(anna(), 'door')).value === 'violet')
  assert.deepEqual((await get(anna(), 'door')).conflicts, [])
  const history = await anna().run('name', 'history', 'door')
  assert.ok(history.lines.some(({ value }) => value === 'green'))
})

test('acknowledged writes survive a simultaneous kill -9 of two of three members', async () => {
  const written = await Promise.all(
    Array.from({ length: 20 }, (_, index) =>
      peers[index % 3]!.run('name', 'set', `log/${index}`, `line ${index}`, '-w', 'quorum'),
    ),
  )
  for (const { code, stderr } of written) assert.equal(code, 0, stderr)
  await Promise.all([ben().end('SIGKILL'), cleo().end('SIGKILL')])
  peers = [anna(), ...(await Promise.all([program.again('ben', ben()), program.again('cleo', cleo())]))]
  await until('they are back', async () => (await alive(anna())).length === 3)
  for (let index = 0; index < 20; index++) {
    const at = peers[(index + 1) % 3]!
    await until('all owners answer', async () => (await at.run('name', 'get', `log/${index}`, '-r', 'all')).code === 0)
    assert.equal((await get(at, `log/${index}`)).value, `line ${index}`)
  }
})

test('watch reports changes as they happen', async () => {
  const child = program.spawn(['--home', cleo().home, '--json', 'name', 'watch', 'news/'])
  const seen: string[] = []
  child.stdout?.on('data', (data) => seen.push(String(data)))
  await until('the watcher hears of a change', async () => {
    await anna().run('name', 'set', 'news/today', `rain ${seen.length}`)
    return seen.join('').includes('"news/today"')
  })
  child.kill('SIGINT')
})

test('a peer that leaves is out of the ring, keeps nothing and is alone; the names stay', async () => {
  const left = await cleo().run('leave')
  assert.equal(left.code, 0, left.stderr)
  assert.match(left.stderr, /access keys created on that machine no longer work/)
  await until('the others see it go', async () => {
    const { lines } = await anna().run('members')
    return lines.find(({ peerId }) => peerId === cleo().peerId)?.state === 'left'
  })
  assert.equal((await get(anna(), 'door', '-r', 'all')).value, 'violet')
  const alone = await cleo().run('members')
  assert.deepEqual(
    alone.lines.map(({ peerId }) => peerId),
    [cleo().peerId],
  )
  assert.equal((await cleo().run('name', 'get', 'door')).code, 3)
})

test('a lost member can be forgotten, one that is alive cannot', async () => {
  const refused = await anna().run('forget', ben().peerId)
  assert.equal(refused.code, 2)
  assert.match(refused.stderr, /is online: run 'potluck leave'/)
  await ben().end('SIGKILL')
  await until('its death is noticed', async () => !(await alive(anna())).includes(ben().peerId))
  const forgotten = await anna().run('forget', ben().peerId)
  assert.equal(forgotten.code, 0)
  assert.match(forgotten.stderr, /access keys created on that machine no longer work/)
  const { lines } = await anna().run('members')
  assert.ok(!lines.some(({ peerId }) => peerId === ben().peerId))
  assert.equal((await get(anna(), 'door', '-r', 'all')).acks, 1)
})

test('a forgotten machine reports that it was forgotten, and rejoins as a new member', async () => {
  const line = String((await anna().run('invite')).lines[0]?.line)
  peers[1] = await program.again('ben', ben())
  const old = ben().peerId
  await until('it is told', async () => (await ben().run('name', 'get', 'door')).code === 7)
  for (const args of [['members'], ['leave'], ['name', 'set', 'door', 'red'], ['cat', 'team/handbook']]) {
    const { code, stderr } = await ben().run(...args)
    assert.deepEqual([code, /was forgotten by .*'potluck join INVITE'/.test(stderr)], [7, true], stderr)
  }
  const shutOut = await anna().run('rotate', '--exclude', old)
  assert.equal(shutOut.code, 0, shutOut.stderr)
  assert.equal((await anna().run('rotate', '--exclude', 'nobody')).code, 3)
  const late = await ben().run('join', line)
  assert.notEqual(late.code, 0, 'the line is of the secret that was replaced')
  const joined = await ben().run('join', String((await anna().run('invite')).lines[0]?.line))
  assert.equal(joined.code, 0, joined.stderr)
  assert.equal((await alive(anna())).length, 2)
  assert.equal((await alive(anna())).includes(old), false)
  assert.equal((await get(ben(), 'door', '-r', 'all')).value, 'violet')
})

test('a peer does not begin to leave while no other member can take over its data', async () => {
  const lone = await program.start('lone')
  assert.equal((await lone.run('name', 'set', 'only/copy', 'here')).code, 0)
  const refused = await lone.run('leave')
  assert.deepEqual([refused.code, /no machine can take over/.test(refused.stderr)], [4, true], refused.stderr)
  assert.equal((await get(lone, 'only/copy')).value, 'here')
})
