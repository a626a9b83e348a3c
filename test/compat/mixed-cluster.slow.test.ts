// Users upgrade one machine at a time, so the last release must work with this one. Two old peers and a current one
// form a cluster and use its features in both directions.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { after, before, describe, test } from 'node:test'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program, type Ran, type RunningPeer } from '../twins/program.ts'
import { until } from '../twins/until.ts'

function fine(ran: Ran): Record<string, unknown> {
  assert.equal(ran.code, 0, ran.stderr)
  return ran.lines[0] ?? {}
}

async function invite(at: RunningPeer): Promise<string> {
  return String(fine(await at.run('invite')).line)
}

async function seesAll(at: RunningPeer): Promise<boolean> {
  return (await at.run('members')).lines.filter(({ liveness }) => liveness === 'alive').length === 3
}

describe(`beside ${lastRelease}`, { skip: (await lacksRelease(lastRelease)) ?? false }, () => {
  const closing = new AsyncDisposableStack()
  after(() => closing.disposeAsync())

  let [old, present]: Program[] = []
  // anna and carl have the last release, ben has the present program.
  let [anna, ben, carl]: RunningPeer[] = []

  before(async () => {
    const release = closing.use(await installRelease(lastRelease))
    old = closing.use(await Program.open(release.launch))
    present = closing.use(await Program.open())
    anna = await old.start('anna')
    fine(await present.run(present.path('ben'), ['join', await invite(anna)]))
    ben = await present.start('ben')
    fine(await old.run(old.path('carl'), ['join', await invite(ben)]))
    carl = await old.start('carl')
    for (const peer of [anna, ben, carl]) await until('all members are seen', () => seesAll(peer))
  })

  test('older members store an IPNS key without trouble', async () => {
    const { name } = fine(await ben!.run('ipns', 'create', 'www'))
    await until('all store it', async () => fine(await ben!.run('ipns', 'ls')).copies === 3)

    for (const peer of [anna!, carl!]) assert.deepEqual((await peer.run('name', 'ls')).lines, [])
    assert.equal(fine(await ben!.run('ipns', 'rm', 'www')).name, name)
  })

  test('content is found and fetched each way, and all hold what is added', async () => {
    for (const [from, to] of [
      [anna!, ben!],
      [ben!, anna!],
    ] as const) {
      const path = present!.path(`from ${from.peerId}`)
      await writeFile(path, randomBytes(3 << 20))
      const { cid } = fine(await from.run('add', path, '--no-pin'))
      const found = await to.run('find', String(cid))
      assert.ok(found.lines.some(({ peerId }) => peerId === from.peerId))
      const got = fine(await to.run('get', String(cid), '-o', `${path}.got`))
      assert.deepEqual(Object.keys(got.sources as object), [from.peerId])
      assert.equal(fine(await from.run('add', path, '--wait', '3')).held, 3)
    }
  })

  test('IPNS records are accepted and resolved each way', async () => {
    for (const [from, to] of [
      [anna!, ben!],
      [ben!, anna!],
    ] as const) {
      const path = present!.path(`published by ${from.peerId}`)
      await writeFile(path, from.peerId)
      const { cid } = fine(await from.run('add', path, '--no-pin'))
      const { name } = fine(await from.run('name', 'publish', String(cid)))
      assert.equal(fine(await to.run('name', 'resolve', String(name))).value, `/ipfs/${cid}`)
    }
  })

  test('a peer audits the other holders before it releases a copy, whichever release they run', async () => {
    for (const peer of [anna!, ben!]) {
      const path = present!.path(`given by ${peer.peerId}`)
      await writeFile(path, randomBytes(1 << 20))
      const { cid } = fine(await peer.run('add', path, '--copies', '2', '--offload'))
      const pins = (await peer.run('pin', 'ls')).lines.filter((pin) => pin.cid === cid)
      const others = [anna!, ben!, carl!].map(({ peerId }) => peerId).filter((id) => id !== peer.peerId)
      assert.deepEqual((pins[0]?.holders as string[] | undefined)?.toSorted(), others.toSorted())
    }
  })

  test('every peer writes and reads names, and is notified of the writes of the others', async () => {
    const heard = [anna!, ben!].map((peer) => {
      const program = peer === ben ? present! : old!
      const child = program.spawn(['--home', peer.home, '--json', 'name', 'watch', 'team/'])
      const said: string[] = []
      child.stdout?.on('data', (data) => said.push(String(data)))
      return said
    })
    for (const [from, to, said] of [
      [anna!, ben!, heard[1]!],
      [ben!, anna!, heard[0]!],
    ] as const) {
      const name = `team/${from.peerId}`
      const { version } = fine(await from.run('name', 'set', name, 'one', '-w', 'all'))
      assert.equal(fine(await to.run('name', 'get', name, '-r', 'all')).value, 'one')
      fine(await to.run('name', 'set', name, 'two', '--if-version', String(version)))
      assert.equal(fine(await from.run('name', 'get', name, '-r', 'quorum')).value, 'two')
      await until('the watcher hears of a change', async () => {
        fine(await from.run('name', 'set', name, `three ${said.length}`))
        return said.join('').includes('three')
      })
    }
  })

  test('a new secret reaches everybody, and all still work together', async () => {
    assert.deepEqual(
      (fine(await ben!.run('rotate')).reached as string[]).toSorted(),
      [anna!.peerId, carl!.peerId].toSorted(),
    )
    fine(await ben!.run('rotate'))
    fine(await anna!.run('name', 'set', 'rotated', 'yes', '-w', 'all'))
    await carl!.end('SIGKILL')
    carl = await old!.start('carl')
    await until('who comes back is met', async () => (await ben!.run('name', 'get', 'rotated', '-r', 'all')).code === 0)
  })
})
