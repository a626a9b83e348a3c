// Two members of the last release and three of this one: more members than copies, so that none owns every record.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { after, before, describe, test } from 'node:test'
import { Client, completion } from '../interfaces/s3/harness.ts'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { ok } from './peers.ts'

describe(`five members, two of ${lastRelease}`, { skip: (await lacksRelease(lastRelease)) ?? false }, () => {
  const closing = new AsyncDisposableStack()
  after(() => closing.disposeAsync())
  const members = []

  before(async () => {
    const old = closing.use(await Program.open(closing.use(await installRelease(lastRelease)).launch))
    const present = closing.use(await Program.open())

    for (const [at, program] of [old, present, present, old, present].entries()) {
      const name = `m${at}`
      if (at > 0) await program.run(program.path(name), ['join', (await ok(members[0], 'invite')).line])
      members.push({ ...(await program.start(name, '--s3', '127.0.0.1:0')), program })
    }

    const seesAll = async (member) =>
      (await member.run('members')).lines.filter(({ liveness }) => liveness === 'alive').length === members.length
    for (const member of members) await until('all members are seen', () => seesAll(member))
    await ok(members[1], 'wait')
  })

  test('a watch on either release gets the writes of every member', async () => {
    await ok(members[0], 'name', 'set', 'feed/first', 'value', '-w', 'all')
    const watches = members.slice(0, 2).map(({ program, home }) => {
      const heard = new Set()
      const { stdout } = program.spawn(['--home', home, '--json', 'name', 'watch', 'feed/', '--initial'])
      createInterface({ input: stdout }).on('line', (line) => heard.add(JSON.parse(line).name))
      return heard
    })
    await until('the watches have begun', () => watches.every(({ size }) => size === 1))

    for (const [at, member] of members.entries()) {
      await ok(member, 'name', 'set', `feed/plain-${at}`, 'value')
      await ok(member, 'name', 'set', `feed/strict-${at}`, 'value', '--strict')
    }
    await until('every write is heard', () => watches.every(({ size }) => size === 1 + 2 * members.length))
  })

  test('what either release adds gets its copies, and is read through every member', async () => {
    for (const from of members.slice(0, 2)) {
      const path = from.program.path('file')
      await writeFile(path, from.peerId)
      const { cid, held } = await ok(from, 'add', path, '--wait', '3')
      assert.ok(held >= 3)
      for (const member of members) await ok(member, 'get', cid, '-o', `${path}.${member.peerId}`)
    }
  })

  test('S3 writes through each member in turn are read at once through the next', async () => {
    const key = await ok(members[0], 'key', 'create', 'app')
    const clients = members.map(({ s3 }) => new Client({ address: s3, ...key }))
    await clients[1].send('PUT', '/data')

    for (let at = 0; at < 3 * clients.length; at++) {
      await clients[at % clients.length].send('PUT', '/data/key', `value ${at}`)
      const { body } = await clients[(at + 1) % clients.length].send('GET', '/data/key')
      assert.equal(String(body), `value ${at}`)
    }

    const [id] = (await clients[1].send('POST', '/data/parts?uploads=')).all('UploadId')
    await clients[2].send('PUT', `/data/parts?partNumber=1&uploadId=${id}`, 'part')
    const etags = (await clients[4].send('GET', `/data/parts?uploadId=${id}`)).all('ETag')
    await clients[4].send('POST', `/data/parts?uploadId=${id}`, completion(etags))
    assert.equal(String((await clients[0].send('GET', '/data/parts')).body), 'part')
  })
})
