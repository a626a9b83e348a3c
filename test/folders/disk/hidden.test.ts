// Unmounted disks cause no deletions, and writes to files that were just replaced are not lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FilesError } from '../../../src/content/files/errors.ts'
import { root, World } from './world.ts'

const minuteMs = 60_000

for (const leaves of [true, false])
  test(`a folder whose disk is taken away waits, and nothing is deleted (${leaves ? 'an empty one' : 'nothing'} is left)`, async () => {
    const world = await World.open()
    for (const path of ['a', 'b/c']) world.save(path, path)
    await world.start()
    await world.rest()
    const mount = world.files.unmount(root, { leaves })
    await world.saveElsewhere('d', 'new')
    await world.clock.advance(minuteMs)
    assert.equal(world.disk.status().state, 'paused')
    assert.deepEqual(Object.keys(world.inState), ['a', 'b/c', 'd'])
    mount()
    await world.rest()
    assert.equal(world.disk.status().state, 'watching')
    assert.deepEqual(Object.keys(world.onDisk), ['a', 'b/c', 'd'])
    await world.kill()
  })

test('a disk with unstable inodes is recognized, and an empty one is not', async () => {
  const world = await World.open()
  for (const path of ['a', 'b']) world.save(path, path)
  await world.start()
  await world.rest()
  const disk = world.files.process()
  const { mtimeMs } = (await disk.stat(`${root}/a`))!
  world.files.unmount(root)
  await world.clock.advance(minuteMs)
  assert.equal(world.disk.status().state, 'paused')
  world.files.delete(root)
  world.files.makeFolder(root, 2)
  for (const path of ['a', 'b']) {
    world.files.put(`${root}/${path}`, Buffer.from(path))
    await disk.setAttributes(`${root}/${path}`, { mtimeMs })
  }
  await world.rest()
  assert.equal(world.disk.status().state, 'watching')
  assert.deepEqual(Object.keys(world.inState), ['a', 'b'])
  await world.kill()
})

test('a copy that replaces the root directory is watched', async () => {
  const world = await World.open()
  world.save('a', 'a')
  await world.start()
  await world.rest()
  const disk = world.files.process()
  const { mtimeMs } = (await disk.stat(`${root}/a`))!
  world.files.delete(root)
  world.files.makeFolder(root)
  world.files.put(`${root}/a`, Buffer.from('a'))
  await disk.setAttributes(`${root}/a`, { mtimeMs })
  await world.clock.advance(minuteMs)
  world.save('b', 'b')
  await world.clock.advance(minuteMs)
  assert.deepEqual(Object.keys(world.inState), ['a', 'b'])
  await world.kill()
})

test('a directory of the same name does not make another disk pass for the folder', async () => {
  const world = await World.open()
  for (const path of ['DCIM/a', 'DCIM/b']) world.save(path, path)
  await world.start()
  await world.rest()
  const mount = world.files.unmount(root)
  world.files.delete(root)
  world.files.makeFolder(root, 2)
  world.files.put(`${root}/DCIM/c`, Buffer.from('of somebody else'))
  await world.clock.advance(minuteMs)
  assert.equal(world.disk.status().state, 'paused')
  assert.deepEqual(Object.keys(world.inState), ['DCIM/a', 'DCIM/b'])
  mount()
  await world.rest()
  assert.deepEqual(Object.keys(world.onDisk), ['DCIM/a', 'DCIM/b'])
  await world.kill()
})

for (const before of [1, 2])
  test(`files hidden by a mount inside a folder are not deleted (they were on ${before === 1 ? 'that of the folder' : 'another one'})`, async () => {
    const world = await World.open()
    world.files.makeFolder(`${root}/usb`, before)
    for (const path of ['usb/a', 'b']) world.save(path, path)
    await world.start()
    await world.rest()
    const unmount = world.files.unmount(`${root}/usb`)
    world.files.delete(`${root}/usb`)
    world.files.makeFolder(`${root}/usb`, 3)
    await world.clock.advance(60 * minuteMs)
    assert.deepEqual(Object.keys(world.inState), ['b', 'usb/a'])
    unmount()
    await world.rest()
    assert.deepEqual(world.onDisk, world.inState)
    await world.kill()
  })

test('unmounting a disk inside a folder deletes nothing', async () => {
  const world = await World.open()
  world.files.makeFolder(`${root}/usb`, 2)
  for (const path of ['usb/a', 'b']) world.save(path, path)
  await world.start()
  await world.rest()
  for (const leaves of [true, false]) {
    const mount = world.files.unmount(`${root}/usb`, { leaves })
    world.save('b', `changed, and ${leaves}`)
    await world.clock.advance(minuteMs)
    await world.kill()
    await world.start()
    await world.clock.advance(minuteMs)
    assert.deepEqual(Object.keys(world.inState), ['b', 'usb/a'])
    mount()
    await world.rest()
    assert.deepEqual(world.onDisk, world.inState)
  }
  await world.kill()
})

test('unmounting a disk during a scan deletes nothing', async () => {
  const world = await World.open()
  const usb = `${root}/usb`
  world.files.makeFolder(usb, 2)
  for (const path of ['usb/a', 'usb/b']) world.save(path, path)
  const process = world.files.process.bind(world.files)
  let [isShaky, isSeen] = [false, false]
  world.files.process = (gate) => {
    const files = process(gate)
    const statAll = async (paths: string[]) => {
      if (isSeen && isShaky && paths.includes(`${usb}/a`)) {
        world.files.unmount(usb)
        isShaky = false
      }
      isSeen = paths.includes(usb)
      return await files.statAll(paths)
    }
    return { ...files, statAll }
  }
  await world.start()
  await world.rest()
  ;[isShaky, isSeen] = [true, false]
  for (const path of ['usb/a', 'usb/b']) world.save(path, `${path}, changed`)
  await world.clock.advance(minuteMs)
  assert.equal(isShaky, false)
  assert.deepEqual(Object.keys(world.inState), ['usb/a', 'usb/b'])
  await world.kill()
})

test('a folder on another disk than the home applies remote changes, and sets files aside on its own disk', async () => {
  const world = await World.open({ homeDisk: 2 })
  for (const path of ['a', 'b']) world.save(path, `old ${path}`)
  await world.start()
  await world.rest()
  await world.saveElsewhere('a', 'new')
  world.state.elsewhereDone('b', undefined)
  await world.rest()
  assert.deepEqual(Object.keys(world.onDisk), ['a'])
  assert.deepEqual(world.onDisk, world.inState)
  const hidden = () => world.files.filesBelow(`${root}/.potluck-replaced`)
  assert.equal(hidden().length, 2)
  world.state.isSafeNow = true
  await world.clock.advance(60 * minuteMs)
  assert.deepEqual(hidden(), [])
  await world.kill()
})

for (const homeDisk of [1, 2])
  test(`a write to a file that another machine has just replaced becomes a conflict copy (home on disk ${homeDisk})`, async () => {
    const world = await World.open({ homeDisk })
    world.save('a', 'old')
    await world.start()
    await world.rest()
    await world.saveElsewhere('a', 'new')
    await world.clock.advance(minuteMs)
    const [aside] = [...world.files.filesBelow('/home'), ...world.files.filesBelow(`${root}/.potluck-replaced`)]
    world.files.put(aside!, Buffer.from('late'))
    await world.clock.advance(60 * minuteMs)
    await world.rest()
    const paths = Object.keys(world.onDisk).map((path) => `${root}/${path}`)
    const texts = paths.map((path) => Buffer.from(world.files.bytesAt(path)!).toString())
    assert.deepEqual(texts.sort(), ['late', 'new'])
    await world.kill()
  })

test('remotely deleted files do not return when the home directory is moved to another disk', async () => {
  const world = await World.open()
  for (const path of ['a', 'b']) world.save(path, `old ${path}`)
  world.files.put(`${root}/link`, Buffer.from('a'), { kind: 'link' })
  await world.start()
  await world.rest()
  await world.saveElsewhere('a', 'new')
  for (const path of ['b', 'link']) world.state.elsewhereDone(path, undefined)
  await world.rest()
  const asides = world.files.filesBelow('/home')
  assert.equal(asides.length, 3)
  for (const aside of asides) {
    const bytes = world.files.bytesAt(aside)!
    world.files.delete(aside)
    world.files.put(aside, bytes, { kind: Buffer.from(bytes).toString() === 'a' ? 'link' : 'file' })
  }
  await world.clock.advance(60 * minuteMs)
  assert.deepEqual(Object.keys(world.onDisk), ['a'])
  assert.deepEqual(Object.keys(world.inState), ['a'])
  await world.kill()
})

test('a replaced file is kept while a program writes to it, and does not delay the cleanup of others', async () => {
  const world = await World.open()
  world.state.isSafeNow = true
  for (const path of ['a', 'b']) world.save(path, `old ${path}`)
  let busy: string | undefined
  const process = world.files.process.bind(world.files)
  world.files.process = (gate) => {
    const files = process(gate)
    const add: typeof files.add = async (run, path) => {
      if (path === busy) throw new FilesError('FILE_CHANGED', 'somebody is writing to it')
      return await files.add(run, path)
    }
    return { ...files, add }
  }
  await world.start()
  await world.rest()
  for (const path of ['a', 'b']) await world.saveElsewhere(path, `new ${path}`)
  await world.clock.advance(minuteMs)
  busy = world.files.filesBelow('/home')[0]!
  world.files.put(busy, Buffer.from('late'))
  await world.clock.advance(60 * minuteMs)
  assert.deepEqual(world.files.filesBelow('/home'), [busy])
  busy = undefined
  await world.clock.advance(60 * minuteMs)
  assert.deepEqual(world.files.filesBelow('/home'), [])
  assert.equal(Object.keys(world.onDisk).length, 3)
  await world.kill()
})
