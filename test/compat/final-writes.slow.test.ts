// Two members of the last release and three of this one: what goes through the newer ones is final on all.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'
import { ok } from './peers.ts'

async function call({ api, token }, operation, body) {
  const headers = { authorization: `Bearer ${token}`, accept: 'application/json', 'content-type': 'application/json' }
  return await fetch(new URL(`/api/v1/${operation}`, api), { method: 'POST', headers, body: JSON.stringify(body) })
}

describe(`five members, two of ${lastRelease}`, { skip: (await lacksRelease(lastRelease)) ?? false }, () => {
  const closing = new AsyncDisposableStack()
  after(() => closing.disposeAsync())
  const members = []
  const older = () => members.filter(({ isOld }) => isOld)
  const newer = () => members.filter(({ isOld }) => !isOld)

  before(async () => {
    const old = closing.use(await Program.open(closing.use(await installRelease(lastRelease)).launch))
    const present = closing.use(await Program.open())

    for (const [at, program] of [old, present, present, old, present].entries()) {
      const name = `m${at}`
      if (at > 0) await program.run(program.path(name), ['join', (await ok(members[0], 'invite')).line])
      const member = await program.start(name)
      const { token } = JSON.parse(await readFile(join(member.home, 'api.json'), 'utf8'))
      members.push({ ...member, token, isOld: program === old })
    }

    const seesAll = async (member) =>
      (await member.run('members')).lines.filter(({ liveness }) => liveness === 'alive').length === members.length
    for (const member of members) await until('all members are seen', () => seesAll(member))
    for (const member of members) await ok(member, 'wait')
  })

  test('a quorum write replaces what a quorum write through any member has left', async () => {
    const write = async (member, operation, body) => (await call(member, operation, { ...body, w: 'quorum' })).json()
    let overlapping = 0

    for (let at = 0; at < 30; at++) {
      const name = `orders/${at}`
      const first = await write(members[at % members.length], 'name/set', { name, value: 'open' })
      const second = await write(newer()[at % 3], 'name/set', { name, value: 'paid' })
      const removal = await write(newer()[(at + 1) % 3], 'name/rm', { name })
      if (first.standIns || second.standIns || removal.standIns) continue

      overlapping++
      assert.deepEqual([second.value, second.conflicts, removal.value], ['paid', [], null])
      const read = await call(older()[at % 2], 'name/get', { name, r: 'quorum' })
      assert.notEqual((await read.json()).value, 'paid')
    }
    assert.ok(overlapping > 0)
  })

  test('older members confirm the removal of a key, and a frozen one is named', async () => {
    const accepts = async ({ api }, { secret }) => {
      const headers = { authorization: `Bearer ${secret}` }
      return (await fetch(new URL('/api/v0/version', api), { method: 'POST', headers })).ok
    }
    const usedKey = async (name) => {
      const key = await ok(older()[0], 'key', 'create', name)
      for (const member of members) await until('the key works', () => accepts(member, key))
      return key
    }

    const first = await usedKey('first')
    assert.deepEqual((await ok(newer()[0], 'key', 'rm', 'first')).unconfirmed, [])
    for (const member of members) assert.equal(await accepts(member, first), false)

    const second = await usedKey('second')
    const [running, frozen] = older()
    frozen.process.kill('SIGSTOP')
    try {
      const { stderr } = await newer()[1].run('key', 'rm', 'second')
      assert.match(stderr, /not confirmed by [^,]+, which may still accept the key/)
      for (const member of [running, ...newer()]) assert.equal(await accepts(member, second), false)
    } finally {
      frozen.process.kill('SIGCONT')
    }
    await until('the key has ended there too', async () => !(await accepts(frozen, second)))
  })
})
