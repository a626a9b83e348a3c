// Removing a folder needs a confirmation unless every file is known to stay in a directory.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, mkdtempDisposable, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { idOf, invited, temporary } from '../interfaces/library/peers.ts'
import { until } from '../twins/until.ts'

const lossAt = async (peer) => (await peer.folders.remove('photos', { dryRun: true })).loss

for (const isPrivate of [false, true]) {
  test(`the files of a ${isPrivate ? 'private' : 'plain'} folder count only where they are known to be`, async () => {
    await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-removal-'))
    const path = join(directory.path, 'photos')
    for (const year of ['2019', '2026']) {
      await mkdir(join(path, year), { recursive: true })
      await writeFile(join(path, year, 'photo'), year)
    }
    await using laptop = await temporary({ name: 'laptop' })
    await using nas = await invited(laptop)

    await laptop.folders.share(path, { private: isPrivate })
    if (isPrivate) await laptop.folders.grant('photos', idOf(nas))
    await laptop.wait()
    assert.equal(await lossAt(laptop), undefined)
    await until('the other machine relies on that directory', async () => (await lossAt(nas)) === undefined)

    await laptop.folders.select('photos', { only: ['2026'] })
    await until('the deselected file is gone', () => !existsSync(join(path, '2019/photo')))
    assert.match(await lossAt(laptop), /^1 file of photos that no machine has in a directory/)
    await until('the other machine doubts', async () => /^2 files .* on laptop/.test(await lossAt(nas)))

    for (const peer of [laptop, nas])
      await assert.rejects(peer.folders.remove('photos'), { code: 'CONFIRMATION_NEEDED' })
    await laptop.folders.remove('photos', { yes: true })
  })
}

test('a directory that only sends is not taken to have what others have added', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-removal-'))
  await writeFile(join(directory.path, 'photo'), 'from the camera')
  await using laptop = await temporary({ name: 'laptop' })
  await using nas = await invited(laptop)
  await laptop.folders.share(directory.path, { name: 'photos', mode: 'send' })
  await laptop.wait()

  await nas.folders.put('photos', 'upload', Buffer.from('in no directory'))
  for (const peer of [nas, laptop, nas]) await peer.wait()

  assert.match(await lossAt(laptop), /^1 file of photos/)
  assert.match(await lossAt(nas), /on laptop/)

  await nas.folders.put('photos', 'photo', Buffer.from('newer than the file in the directory'))
  for (const peer of [nas, laptop, nas]) await peer.wait()
  assert.match(await lossAt(laptop), /^2 files of photos/)
})

test('a file that was edited in a directory that only receives does not count', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-removal-'))
  await using laptop = await temporary({ name: 'laptop' })
  await laptop.folders.create('photos')
  await laptop.folders.put('photos', 'photo', Buffer.from('from the camera'))
  await laptop.folders.open('photos', directory.path, { mode: 'receive' })
  await until('the directory has the file', async () => (await lossAt(laptop)) === undefined)

  await writeFile(join(directory.path, 'photo'), 'overwritten')
  assert.match(await lossAt(laptop), /^1 file of photos/)
})

test("another machine's directory is not taken to have ignored files", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-removal-'))
  for (const name of ['kept', 'ignored']) await writeFile(join(directory.path, name), name)
  await using laptop = await temporary({ name: 'laptop' })
  await using nas = await invited(laptop)
  await laptop.folders.share(directory.path, { name: 'photos' })
  await laptop.wait()

  await writeFile(join(directory.path, '.potluckignore'), 'ignored\n')
  await laptop.folders.scan('photos')
  await rm(join(directory.path, 'ignored'))
  await laptop.folders.scan('photos')

  assert.match(await lossAt(laptop), /^1 file of photos/)
  await until('the other machine doubts', async () => /^1 file .* on laptop/.test(await lossAt(nas)))
})
