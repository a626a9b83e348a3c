// Copies whose holders have not reported to a new coordinator yet are unknown, and not missing. Virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copyLines } from '../../../src/cli/commands/folder-copies.ts'
import { pinLine, pinPage } from '../../../src/cli/pin-text.ts'
import { summarize } from '../../../src/content/pins/verdict.ts'
import { copiesText } from '../../../src/interfaces/page/words.js'
import { backlogOf } from '../../../src/peer/operations/safety-status.ts'
import { World } from './world.ts'

test('after a restart of the coordinator, the count is unknown until the holders have answered', async () => {
  await using world = await World.of(['a', 'b', 'c'], { copies: 3 })
  const dag = world.dag()
  await world.pin('a', dag)
  await world.run(world.peer('a').pins.wait(dag.root, 3))
  await world.rest(60_000)

  const [coordinator] = world.walk(dag)
  const answering = Promise.withResolvers<void>()
  world.holdsSlowly = world.digestsSlowly = () => answering.promise
  await world.run(world.restart(coordinator))
  await world.rest(100)
  const { pins } = world.peer(coordinator)

  const [listed] = await world.run(Array.fromAsync(pins.list()))
  const { underReplicated } = pins.summary()
  const { short } = backlogOf(await world.run(pins.shortage()))
  answering.resolve()

  assert.ok(listed.held < 3 && listed.uncounted)
  assert.match(pinLine(listed, 0), /copies unknown/)
  assert.doesNotMatch(pinPage(listed, 0), /\d of 3 copies|to go/)
  assert.equal(underReplicated, 0)
  assert.deepEqual(short, { pins: 0, folders: 0, isPartial: true, uncounted: 1 })

  await world.rest(60_000)
  const settled = await world.status(dag)
  assert.deepEqual([settled.held, settled.uncounted], [3, undefined])

  world.away(world.walk(dag)[2])
  const reduced = await world.status(dag, coordinator)
  assert.deepEqual([reduced.held, reduced.uncounted], [2, undefined])
})

test('a folder has an unknown count only while a recorded holder has not reported', () => {
  const verdictWith = (recorded: string[]) => {
    const holders = [
      { peer: 'a', state: 'held' },
      { peer: 'b', state: 'asked' },
    ]
    const pin = { holders: recorded, group: { blocks: 1, placement: { copies: 2 } } }
    return summarize([{ key: 'group', pin, report: { holders, possible: 2 } }], 2)
  }

  const restarted = verdictWith(['a', 'b'])
  assert.match(copyLines({ replication: restarted }).join(), /copies: unknown/)
  assert.equal(copiesText(restarted), 'copies not counted yet')
  assert.match(copyLines({ replication: verdictWith(['a']) }).join(), /copies: 1 of 2 proven/)
})
