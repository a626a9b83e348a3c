// The ledger: which machines can change rights, and how concurrent changes are resolved.
import assert from 'node:assert/strict'
import test from 'node:test'
import * as fc from 'fast-check'
import { Graph } from '../../../src/network/rights/resolve.ts'
import { levelIn } from '../../../src/network/rights/state.ts'
import { signStatement } from '../../../src/network/rights/statement.ts'
import { founded, machine, meet, signers } from './ledgers.ts'

const refused = (message) => ({ code: 'ROLE_REFUSED', message })
const access = (from, folder, peer, level) => from.ledger.record(() => ({ kind: 'access', folder, peer, level }))

test('a role counts only with the signature of an admin', async () => {
  const [admin, member, storage, stranger] = await founded('member', 'storage')
  const claim = (signer, content, parents = admin.ledger.heads()) =>
    signStatement(signer, { parents, atMs: 0, content }).bytes
  const before = admin.ledger.heads()
  for (const { id, signer } of [member, storage, stranger]) {
    const content = { kind: 'role', peer: id, standing: 'admin' }
    const claims = [
      claim(signer, content),
      claim(signer, content, []),
      claim(signer, { kind: 'found', admins: [id], former: [] }, []),
      claim({ self: admin.id, sign: (bytes) => signer.sign(bytes) }, content),
      claim({ self: admin.id, sign: () => new Uint8Array(0) }, content),
      Buffer.from('no statement'),
    ]
    await admin.ledger.learn(claims, id)
  }
  assert.deepEqual(admin.ledger.heads(), before)
})

test('the last admin and the last writer of a folder stay', async () => {
  const [admin, member] = await founded('member')
  for (const standing of ['member', 'storage', 'left', 'forgotten'])
    await assert.rejects(admin.ledger.assign(admin.id, standing), refused(/last admin/))
  const folder = await member.keys.create('diary')
  await access(member, folder, admin.id, 'read')
  for (const level of ['read', 'none'])
    await assert.rejects(access(member, folder, member.id, level), refused(/last machine that can write/))
})

test('of two admins who demote each other while apart the longer-standing stays, also after a restart', async () => {
  const [elder, younger, witness, friend] = await founded('admin', 'member')
  await younger.ledger.assign(elder.id, 'forgotten')
  await younger.ledger.assign(friend.id, 'admin')
  await elder.ledger.assign(younger.id, 'member')
  await meet(younger, witness, elder)
  await meet(elder, younger)
  for (const { ledger } of [elder, younger, witness, machine(2, witness.table)])
    assert.deepEqual(
      [elder, younger, friend].map(({ id }) => ledger.roleOf(id)),
      ['admin', 'member', undefined],
    )
})

test('a demoted admin gains nothing by continuing from before its demotion', async () => {
  const [elder, younger, newcomer] = await founded('admin')
  await elder.ledger.assign(younger.id, 'member')
  await younger.ledger.assign(newcomer.id, 'admin')
  await meet(younger, newcomer)
  await newcomer.ledger.assign(younger.id, 'member')
  await newcomer.ledger.assign(elder.id, 'storage')
  await meet(newcomer, elder)
  assert.deepEqual(elder.ledger.admitted(), [elder.id, younger.id])
  assert.equal(elder.ledger.roleOf(elder.id), 'admin')
})

test('after concurrent revocations, new content uses a key that no revoked machine has', async () => {
  const [anna, ben, ...revoked] = await founded('admin', 'member', 'member')
  const folder = await anna.keys.create('diary')
  for (const { id } of [ben, ...revoked.slice(0, 2)]) await access(anna, folder, id, 'write')
  await anna.keys.handOut(folder)
  await meet(anna, ben, ...revoked)
  const first = await anna.keys.current(folder)
  await access(anna, folder, revoked[0].id, 'none')
  await access(ben, folder, revoked[1].id, 'none')
  await Promise.all([anna.keys.current(folder), ben.keys.current(folder)])
  await meet(anna, ben)
  const key = await anna.keys.current(folder)
  await meet(anna, ben, ...revoked)
  assert.equal((await ben.keys.current(folder)).id, key.id)
  for (const { keys } of revoked.slice(0, 2))
    assert.deepEqual([!!keys.byId(first.id), !!keys.byId(key.id)], [true, false])
  assert.deepEqual(revoked[2].keys.held(folder), [])
  await assert.rejects(revoked[0].keys.current(folder), refused(/no longer has access/))
})

test('machines with the same statements agree on all rights, and there is always an admin', async () => {
  const who = fc.nat(signers.length - 1)
  const steps = fc.array(
    fc.oneof(
      fc.record({ by: who, from: who }),
      fc.record({ by: who, peer: who, standing: fc.constantFrom('admin', 'member', 'storage', 'left', 'forgotten') }),
      fc.record({ by: who, peer: who, level: fc.constantFrom('write', 'read', 'none') }),
    ),
    { maxLength: 40, size: 'max' },
  )
  const ids = signers.map(({ self }) => self)
  // The graph does not check signatures.
  const sign = (by, graph, content) =>
    signStatement({ self: ids[by], sign: () => new Uint8Array(64) }, { parents: graph.heads(), atMs: 0, content })
  const pull = (to, from) => {
    for (const statement of from.statements()) assert.equal(to.add(statement), undefined)
  }
  const start = new Graph()
  start.add(sign(0, start, { kind: 'found', admins: ids.slice(0, 3), former: [] }))
  start.add(sign(0, start, { kind: 'share', name: new Uint8Array(1) }))
  const [folder] = start.state.folders.keys()
  const property = fc.property(steps, (all) => {
    const graphs = ids.map(() => start.copy())
    for (const { by, from, peer, standing, level } of all) {
      const content = standing ? { kind: 'role', standing } : { kind: 'access', folder, level }
      if (from !== undefined) pull(graphs[by], graphs[from])
      else graphs[by].add(sign(by, graphs[by], { ...content, peer: ids[peer] }))
    }
    const [forwards, backwards] = [new Graph(), new Graph()]
    for (const graph of graphs) pull(forwards, graph)
    for (const graph of graphs.toReversed()) pull(backwards, graph)
    assert.deepEqual(forwards.state, backwards.state)
    const { machines } = forwards.state
    assert.ok(machines.values().some(({ standing }) => standing === 'admin'))
    for (const id of ids)
      if (!['admin', 'member'].includes(machines.get(id)?.standing))
        assert.equal(levelIn(forwards.state, folder, id), 'none')
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})
