// Copies say nothing about files that have not been read yet, so a folder is not safe while its directory gets its
// first scan.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { dayMs, worldOf } from './world.ts'

/** Follows both statements about the folder until they say "safe", and checks that it has all files whenever one does. */
async function untilSafe(world, machine) {
  const files = machine.disk.tree.size
  const { peer } = machine.program
  for (let step = 0; step < 3000; step++) {
    const { safety } = await world.call(peer.status())
    const [folder] = await world.call(Array.fromAsync(peer.folders.status(poolFolder.name)))
    const claims = [folder.replication.state === 'safe', safety.ok && !safety.copying]
    if (claims.includes(true)) assert.equal(folder.files, files, `${safety.message}; ${folder.replication.state}`)
    if (!claims.includes(false)) return
    await world.cluster.time.run(20)
  }
  assert.fail('the folder never became safe')
}

function write(disk, prefix, count) {
  for (let at = 0; at < count; at++) assert.ok(disk.write(`${prefix}${at}`, `${prefix} ${at}`, { isPrivate: false }))
}

test('a folder that has just been shared is safe only with all its files', async () => {
  using world = await worldOf([{}, {}], { copies: 2 })
  write(world[0].disk, 'first', 40)
  await world.call(world[0].program.share(poolFolder, 'whole', 30 * dayMs))
  await untilSafe(world, world[0])
})

test('a folder that is resumed is safe only with the files that were added meanwhile', async () => {
  using world = await worldOf([{ role: 'whole' }, {}], { copies: 2 })
  const [{ disk, program }] = world
  write(disk, 'first', 1)
  await world.pass()
  await world.call(program.peer.folders.pause(poolFolder.name))
  write(disk, 'later', 40)
  await world.call(program.peer.folders.resume(poolFolder.name))
  await untilSafe(world, world[0])
})

test('a scan on another machine counts while that machine answers', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }], { copies: 2 })
  const [scanner, other] = world
  const { disk } = scanner.program.folder
  const status = disk.status.bind(disk)
  const verdict = () => world.call(other.program.folder.replication.status())
  disk.status = () => ({ ...status(), state: 'scanning' })
  write(scanner.disk, 'first', 1)
  await world.pass()
  assert.partialDeepStrictEqual(await verdict(), { state: 'copying', copies: 2 })
  assert.match((await world.call(other.program.peer.status())).safety.message, /is being checked for changes/)
  disk.status = status
  await world.pass()
  assert.equal((await verdict()).state, 'safe')
  disk.status = () => ({ ...status(), state: 'scanning' })
  await world.pass()
  scanner.cutOff()
  await world.pass()
  assert.equal((await verdict()).cause, 'away')
})
