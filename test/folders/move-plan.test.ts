// The plan for ignored files of moved directories: it loses nothing, shares nothing, and leaves nothing behind needlessly.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type Follower, planMoves } from '../../src/folders/moves/plan.ts'

const movable = {
  isFile: true,
  isTargetIgnored: true,
  isTargetOccupied: false,
  isImmovable: false,
  isInUse: false,
  hasCompanion: false,
}
const paths = ['a/key', 'b/key', 'c/key', 'd/key', 'e/key']
const otherTargets = ['free/key', 'other/key', 'resident/key', 'a/key/inside']
const rarely = fc.nat(11).map((value) => value === 0)

/** Followers with few paths, so that chains, cycles and collisions are common. */
const situations = fc
  .uniqueArray(
    fc.record({
      path: fc.constantFrom(...paths),
      target: fc.constantFrom(...paths, ...paths, ...otherTargets),
      isFile: rarely.map((isDirectory) => !isDirectory),
      isTargetIgnored: rarely.map((isShared) => !isShared),
      isImmovable: rarely,
      isInUse: rarely,
      hasCompanion: rarely,
    }),
    { selector: ({ path }) => path, maxLength: paths.length },
  )
  .map((all): Follower[] => {
    const moving = all.filter(({ path, target }) => path !== target)
    const occupied = new Set(['resident/key', ...moving.map(({ path }) => path)])
    return moving.map((follower) => ({ ...follower, isTargetOccupied: occupied.has(follower.target) }))
  })

/** Carries out the plan, and returns the first path of each entry by its final one. Fails if a move overwrites. */
function carryOut(followers: Follower[]): Map<string, string> {
  const { rounds, cycles } = planMoves(followers)
  const disk = new Map(['resident/key', ...followers.map(({ path }) => path)].map((path) => [path, path]))

  for (const round of rounds) {
    for (const { target } of round) assert.ok(!disk.has(target), `${target} is not free`)
    for (const { path, target } of round) disk.set(target, disk.get(path)!).delete(path)
  }
  for (const cycle of cycles) {
    for (const [at, { target }] of cycle.entries()) assert.equal(target, cycle[(at + 1) % cycle.length].path)
    for (const { path, target } of cycle) disk.set(target, path)
  }

  return disk
}

function property(name: string, check: (followers: Follower[]) => void): void {
  test(name, () => fc.assert(fc.property(situations, check), { numRuns: 2_000 }))
}

property('nothing is lost, and each entry ends where the plan says', (followers) => {
  const { staying } = planMoves(followers)
  const expected = followers.map(({ path, target }) => [staying.has(path) ? path : target, path] as const)
  const disk = carryOut(followers)

  assert.equal(disk.size, followers.length + 1)
  assert.deepEqual(disk, new Map([['resident/key', 'resident/key'], ...expected]))
})

property('nothing moves to a path that would be shared, or into another follower', (followers) => {
  const disk = carryOut(followers)

  for (const { path, target, isTargetIgnored } of followers) {
    const isInside = followers.some((other) => target.startsWith(`${other.path}/`))
    if (!isTargetIgnored || isInside) assert.equal(disk.get(path), path)
  }
})

property('nothing moves that is in use or immovable, and no database is parted from its journal', (followers) => {
  const disk = carryOut(followers)

  for (const { path, isFile, isInUse, isImmovable, hasCompanion } of followers) {
    const isOfDatabase = isFile && hasCompanion
    if (isInUse || isImmovable || isOfDatabase) assert.equal(disk.get(path), path)
  }
})

property('a follower stays only for a reason that holds', (followers) => {
  const { staying } = planMoves(followers)

  for (const follower of followers) {
    const { path, target } = follower
    const hasRival = followers.some((other) => other !== follower && other.target === target)
    const isInside = followers.some((other) => target.startsWith(`${other.path}/`))
    const holds = {
      taken: target === 'resident/key' || isInside || staying.get(target) === 'taken',
      behind: staying.has(target) || hasRival,
      unignored: !follower.isTargetIgnored,
      immovable: follower.isImmovable,
      'in use': follower.isInUse,
      database: follower.isFile && follower.hasCompanion,
    }

    const obstacle = staying.get(path)
    if (obstacle) assert.ok(holds[obstacle], `${path} is not ${obstacle}`)
  }
})

test('a chain moves from its free end, and a swap is a cycle', () => {
  const moves = { a: 'b', b: 'c', x: 'y', y: 'x' }
  const followers = Object.entries(moves).map(([path, target]) => ({
    ...movable,
    path,
    target,
    isTargetOccupied: target in moves,
  }))
  const { rounds, cycles } = planMoves(followers)

  const pathsOf = (groups) => groups.map((group) => group.map(({ path }) => path))
  assert.deepEqual([pathsOf(rounds), pathsOf(cycles)], [[['b'], ['a']], [['x', 'y']]])
})

test('a chain is taken if its end is, and only waits if its end is in use', () => {
  const first = { ...movable, path: 'a', target: 'b', isTargetOccupied: true }
  const obstaclesWith = (facts) =>
    Object.fromEntries(planMoves([first, { ...movable, path: 'b', target: 'c', ...facts }]).staying)

  assert.deepEqual(obstaclesWith({ isTargetOccupied: true }), { a: 'taken', b: 'taken' })
  assert.deepEqual(obstaclesWith({ isInUse: true }), { a: 'behind', b: 'in use' })
})
