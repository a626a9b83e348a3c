// A model of writers and releasers of one name, whose single steps are interleaved at random.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { isOfAnyName, newNameTag, obsoleteTags, tagsOfName } from '../../../src/content/pins/name-tags.ts'

function* release(world, content, { winner, madeVersion } = {}) {
  const tags = tagsOfName(
    [...world.requests[content]].map((tag) => `${tag}~id`),
    'site',
  )
  yield
  const isWinnerCurrent = world.version === madeVersion
  const state = { name: 'site', version: `${world.version}`, isNamed: world.value === content }
  const obsolete = obsoleteTags(tags, { ...state, winner: isWinnerCurrent ? winner : undefined })
  for (const tag of obsolete) {
    yield
    world.requests[content].delete(tag)
  }
}

function* write(world, content, random) {
  const { version, value: previous } = world
  const tag = newNameTag('site', `${version}`, random)
  yield
  world.requests[content].add(tag)
  yield
  if (world.version !== version) return void world.requests[content].delete(tag)

  Object.assign(world, { value: content, version: version + 1 })
  for (const released of [previous ?? content, content]) {
    yield
    yield* release(world, released, { winner: tag, madeVersion: version + 1 })
  }
}

test('named content always has a request, and in the end nothing else has one', () => {
  for (let seed = 1; seed <= 2_000; seed++) {
    const random = seededRandom(seed)
    const below = (count) => Math.floor(random.unit() * count)
    const world = { value: undefined, version: 0, requests: [new Set(), new Set()] }
    const running = []

    for (let left = 12; left > 0 || running.length > 0;) {
      if (left > 0 && (running.length === 0 || random.unit() < 0.2)) {
        running.push(write(world, below(2), random))
        left--
      }

      const at = below(running.length)
      if (running[at].next().done) running.splice(at, 1)
      assert.ok(world.value === undefined || world.requests[world.value].size > 0, `seed ${seed}`)
    }
    assert.equal(world.requests[1 - world.value].size, 0, `seed ${seed}`)
  }
})

test("a tag fits a request's ID, and belongs to one name", () => {
  const tag = newNameTag('site', 'none', seededRandom(1))
  const ids = [`${tag}~abcdefgh:1`, 'public~abcdefgh', 'abcdefghabcdefgh']

  assert.match(tag, /^[^~.:]{16}$/)
  assert.deepEqual([tagsOfName(ids, 'site'), tagsOfName(ids, 'other')], [[tag], []])
  assert.deepEqual(ids.map(isOfAnyName), [true, false, false])
})
