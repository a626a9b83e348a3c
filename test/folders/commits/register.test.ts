// The register of a folder's commits: which commit may follow, and that no staged manifest is dropped early.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { commitLimits } from '../../../src/folders/commits/limits.ts'
import {
  earlierCommits,
  emptyRegister,
  joinRegisters,
  manifestsIn,
  mayFollow,
  outcomeOf,
  registers,
  stagedId,
  withCommit,
  withoutSettled,
} from '../../../src/folders/commits/register.ts'

const { writersMax, recentMax, stagedMax, manifestsMax } = commitLimits

/** By default, the commit is based only on its writer's previous one. */
function commit(writer, count, { seen = {}, keys = [`${writer} ${count}`], manifests = [], era = 0 } = {}) {
  const base = new Map(Object.entries({ [writer]: count - 1, ...seen }))
  return { writer, count, base, era, keys, manifests }
}

const registerOf = (...commits) => commits.reduce(withCommit, emptyRegister)
const firstCommits = (writers) => Array.from({ length: writers }, (_, at) => commit(`w${at}`, 1))

test('a commit follows concurrent ones only if none of them touched one of its keys', () => {
  const register = registerOf(commit('c', 1), commit('a', 1, { keys: ['x', 'y'] }), commit('a', 2))

  assert.ok(mayFollow(register, commit('b', 1)))
  assert.ok(!mayFollow(register, commit('b', 1, { keys: ['x'] })))
  assert.ok(mayFollow(register, commit('b', 1, { keys: ['x'], seen: { a: 1 } })))
  assert.ok(mayFollow(register, commit('b', 1, { keys: ['a 2'], seen: { a: 2 } })))
})

test("a commit is redone after its writer's own unseen commit, in a new era, or if the unseen keys are unknown", () => {
  const many = Array.from({ length: recentMax + 1 }, (_, at) => commit('a', at + 1))

  assert.ok(!mayFollow(registerOf(commit('a', 1)), commit('a', 1, { keys: ['other'] })))
  assert.ok(!mayFollow({ ...emptyRegister, era: 1 }, commit('a', 1)))
  assert.ok(!mayFollow(registerOf(...many), commit('b', 1)))
})

test('only the latest writers keep their recent keys', () => {
  const { writers } = registerOf(...firstCommits(2 * recentMax + 1))
  const withoutKeys = writers.filter(({ recent }) => recent.length === 0).map(({ writer }) => writer)
  assert.deepEqual(withoutKeys, ['w0'])
})

test('a full register drops the writers that the new state includes and that have nothing staged', () => {
  const staging = commit('staging', 1, { manifests: ['m'] })
  const last = commit('last', 1, { seen: { w0: 1, staging: 1 } })
  const summaryOf = ({ era, writers }) => ({ era, first: writers.slice(0, 2).map(({ writer }) => writer) })

  const notFull = registerOf(staging, ...firstCommits(writersMax - 2), last)
  assert.deepEqual(summaryOf(notFull), { era: 0, first: ['staging', 'w0'] })

  const full = registerOf(staging, ...firstCommits(writersMax - 1), last)
  assert.deepEqual(summaryOf(full), { era: 1, first: ['staging', 'w1'] })
})

test("joined registers have each writer's later position, and the later era", () => {
  const ours = registerOf(commit('a', 2), commit('b', 1), commit('c', 1, { manifests: ['ours'] }), commit('d', 1))
  const theirs = registerOf(commit('a', 1), commit('b', 2), commit('c', 1), commit('e', 1))
  const joined = joinRegisters(ours, { ...theirs, era: 3 })

  assert.deepEqual(joined.writers.map(({ writer, count }) => writer + count).sort(), ['a2', 'b2', 'c1', 'd1', 'e1'])
  assert.deepEqual(manifestsIn(joined), ['ours'])
  assert.equal(joined.era, 3)
})

test('a forwarded write that is not listed counts as dropped only if an earlier ticket still is', () => {
  const outcomeWith = (...listed) => {
    const tickets = listed.map((ticket) => Buffer.from(ticket))
    return outcomeOf({ preferred: { tickets } }, Buffer.from('own'), Buffer.from('earlier'))
  }

  assert.equal(outcomeWith('earlier', 'own'), 'applied')
  assert.equal(outcomeWith('earlier', 'other'), 'dropped')
  assert.equal(outcomeWith('other'), 'unknown')
})

test('an earlier commit is represented by its last manifest', () => {
  const manifests = [['1a', '1b'], ['2'], ['3']]
  const [position] = registerOf(...manifests.map((manifests, at) => commit('a', at + 1, { manifests }))).writers

  assert.deepEqual(earlierCommits(position), [
    { count: 1, manifest: '1b' },
    { count: 2, manifest: '2' },
  ])
})

test('a settled manifest stays staged for a later commit that uses it again', () => {
  const before = registerOf(commit('a', 1, { manifests: ['m'] }), commit('a', 2, { manifests: ['m'] }))
  const [position] = before.writers

  const after = withoutSettled(before, new Set([stagedId(position, position.staged[0])]))
  assert.deepEqual(after.writers[0].staged, [{ count: 2, manifest: 'm' }])
})

test('a register can be read after the largest commit of a writer that already has the most manifests staged', () => {
  const { cid } = Block.of(codecs.raw, Buffer.from('manifest'))
  const staging = (count, manifests) => ({
    ...commit('a', count, { manifests: Array(manifests).fill(cid) }),
    state: cid,
  })
  const register = registerOf(staging(1, stagedMax), staging(2, manifestsMax))

  assert.equal(manifestsIn(registers.decode(registers.encode(register))).length, stagedMax + manifestsMax)
})
