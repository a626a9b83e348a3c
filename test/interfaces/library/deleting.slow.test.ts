// Every operation that deletes something, with what guards it. Each `check` runs on a new peer, and shows the guard.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, mkdtempDisposable, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { invited, temporary } from './peers.ts'

interface Row {
  operations: string
  deletes: string
  guard: string
  /** Absent only where deleting is all that the user has asked for, or where `checkedIn` names another test. */
  check?: (peer, directory: string) => Promise<void>
  checkedIn?: string
}

const explicit = 'the user names exactly what is deleted'
const blob = (content: string) => new Blob([content])
const read = (peer, ref: string) => text(peer.cat(ref))

/** Makes the folder `docs`, without a directory, with one file. */
async function docs(peer) {
  await peer.folders.create('docs')
  await peer.folders.put('docs', 'a', blob('first'))
}

/** Checks that the file's first content is still a version after `change`. */
const keepsVersion = (change: (peer) => Promise<unknown>) => async (peer) => {
  await docs(peer)
  const { cid } = await peer.stat('docs/a')
  await change(peer)
  await peer.gc()

  const versions = await Array.fromAsync(peer.folders.versions('docs', 'a'))
  assert.ok(versions.some((version) => version.cid === cid))
  assert.equal(await read(peer, cid), 'first')
}

const table: Row[] = [
  {
    operations: 'add addAll importCar pinAdd dag.put dir.edit dir.put',
    deletes: 'the pin in `replaces`, or that of the name',
    guard: 'it goes to the trash',
    async check(peer) {
      const old = await peer.add(blob('old'))
      await peer.add(blob('new'), { replaces: old.cid })
      await peer.wait()
      await peer.gc()
      assert.equal(await read(peer, old.cid), 'old')
    },
  },
  {
    operations: 'dag.putAll',
    deletes: 'the pin in `replaces`, or that of the name',
    guard: 'an empty batch replaces nothing',
    async check(peer) {
      const { cid } = await peer.dag.putAll([1], { name: 'orders' })
      await assert.rejects(peer.dag.putAll([], { name: 'orders' }), /is empty/)
      await assert.rejects(peer.dag.putAll([], { replaces: cid }), /is empty/)
      assert.equal(await peer.dag.get('orders/values/0'), 1)
    },
  },
  {
    operations: 'get',
    deletes: 'files at the target',
    guard: 'only with `overwrite` or `delete`',
    async check(peer, directory) {
      const output = join(directory, 'mine')
      await writeFile(output, 'mine')
      await assert.rejects(peer.get((await peer.add(blob('theirs'))).cid, { output }), { code: 'TARGET_EXISTS' })
      assert.equal(await readFile(output, 'utf8'), 'mine')
    },
  },
  {
    operations: 'pinRemove',
    deletes: 'a pin',
    guard: 'it goes to the trash, and stays while a name points to it',
    async check(peer) {
      const { cid } = await peer.add(blob('kept'))
      await peer.pinRemove(cid)
      await peer.gc()
      await peer.pinRestore(cid)
      assert.equal(await read(peer, cid), 'kept')

      await peer.names.set('latest', cid)
      await assert.rejects(peer.pinRemove(cid), { code: 'STILL_NAMED' })
    },
  },
  {
    operations: 'gc',
    deletes: 'blocks',
    guard: 'only those that no pin or folder needs',
    async check(peer) {
      await docs(peer)
      const { cid } = await peer.add(blob('pinned'))
      await peer.gc()
      assert.deepEqual([await read(peer, cid), await read(peer, 'docs/a')], ['pinned', 'first'])
    },
  },
  {
    operations: 'names.set names.remove',
    deletes: 'the pin that only this name keeps',
    guard: 'it goes to the trash',
    async check(peer) {
      const { cid } = await peer.dag.put('named', { name: 'latest' })
      await peer.names.remove('latest')
      await peer.gc()
      assert.equal(await peer.dag.get(cid), 'named')
    },
  },
  {
    operations: 'leave',
    deletes: "this machine's copies",
    guard: 'the other members get them first',
    async check(peer) {
      await using other = await invited(peer)
      const { cid } = await other.add(blob('handed over'))
      await other.leave()
      assert.equal(await read(peer, cid), 'handed over')
    },
  },
  {
    operations: 'forget rotate',
    deletes: 'a member, with its vote and its copies',
    guard: 'the preview says if strict writes stop, and a terminal and the page ask; `forget` refuses a live member',
    async check(peer) {
      await using other = await invited(peer)
      const { peerId } = other.identity()
      await peer.names.policy('locks/', 'strict')
      await peer.wait()

      await assert.rejects(peer.forget(peerId), /is online/)
      assert.equal((await peer.status({ preview: `forget=${peerId}` })).strict, 'lost')
    },
  },
  {
    operations: 'recover',
    deletes: 'strict writes that only lost members have',
    guard: 'only with `acceptLoss`',
    check: async (peer) => assert.equal((await peer.recover()).recovered, false),
  },
  {
    operations: 'config',
    deletes: 'locks beyond `lock.max`',
    guard: 'an ambiguous period is refused, and a terminal asks before a shorter one',
    check: (peer) => assert.rejects(peer.config('lock.max', '6m'), /ambiguous/),
  },
  {
    operations: 'ipns.remove',
    deletes: 'a key',
    guard: '`ipns.restore` brings it back for seven days',
    async check(peer) {
      const { name } = await peer.ipns.create('site')
      await peer.ipns.remove('site')
      assert.equal((await peer.ipns.restore('site')).name, name)
    },
  },
  {
    operations: 'folders.put folders.uploadFinish folders.settle folders.accept',
    deletes: "a file's content",
    guard: 'it is kept as a version',
    check: keepsVersion((peer) => peer.folders.put('docs', 'a', blob('second'))),
  },
  {
    operations: 'folders.delete',
    deletes: 'a file',
    guard: 'it is kept as a version',
    check: keepsVersion((peer) => peer.folders.delete('docs', 'a')),
  },
  {
    operations: 'folders.deleteMany',
    deletes: 'files',
    guard: 'they are kept as versions',
    check: keepsVersion((peer) => peer.folders.deleteMany('docs', ['a'])),
  },
  {
    operations: 'folders.restore',
    deletes: 'later changes',
    guard: 'they are kept as versions',
    async check(peer) {
      await docs(peer)
      await peer.folders.snapshot('docs', 'before')
      await peer.folders.put('docs', 'later', blob('later'))
      const { cid } = await peer.stat('docs/later')

      await peer.folders.restore('docs', 0, { snapshot: 'before' })
      await peer.gc()
      assert.equal(await read(peer, cid), 'later')
    },
  },
  {
    operations: 'folders.select',
    deletes: 'the files on this disk that are no longer selected',
    guard: 'they stay until other machines have proven copies',
    async check(peer, directory) {
      for (const year of ['2019', '2026']) {
        await mkdir(join(directory, year))
        await writeFile(join(directory, year, 'photo'), year)
      }
      await peer.folders.share(directory, { name: 'photos' })
      await peer.folders.scan('photos')

      await peer.folders.select('photos', { only: ['2026'] })
      await peer.folders.scan('photos')
      assert.ok(existsSync(join(directory, '2019/photo')))
    },
  },
  {
    operations: 'folders.revert',
    deletes: 'local changes',
    guard: 'their files are moved out of the folder',
    async check(peer, directory) {
      await docs(peer)
      await peer.folders.open('docs', join(directory, 'docs'), { mode: 'receive' })
      await writeFile(join(directory, 'docs/mine'), 'mine')
      await peer.folders.scan('docs')

      const { savedIn } = await peer.folders.revert('docs')
      assert.equal(await readFile(join(savedIn[0], 'mine'), 'utf8'), 'mine')
    },
  },
  {
    operations: 'folders.set',
    deletes: 'versions and snapshots beyond the new limits',
    guard: 'an ambiguous period is refused, and a terminal asks before a lower limit',
    checkedIn: 'cli/deleting.slow.test.ts',
  },
  {
    operations: 'folders.merge',
    deletes: 'a folder',
    guard: 'its files go into the other folder',
    async check(peer) {
      await docs(peer)
      await peer.folders.create('all')
      await peer.folders.merge('docs', 'all')
      assert.equal(await read(peer, 'all/a'), 'first')
    },
  },
  {
    operations: 'folders.remove',
    deletes: 'a folder, with the files that are in no directory',
    guard: 'those files need `yes`, and the folder goes to the trash',
    async check(peer) {
      await docs(peer)
      await assert.rejects(peer.folders.remove('docs'), { code: 'CONFIRMATION_NEEDED', message: /^1 file of docs/ })

      await peer.folders.remove('docs', { yes: true })
      await peer.pinRestore('docs')
      assert.equal(await read(peer, 'docs/a'), 'first')
    },
  },
  {
    operations: 'folders.close',
    deletes: "this machine's stored copy",
    guard: 'it stays for a week, and until another machine has it',
    async check(peer, directory) {
      await writeFile(join(directory, 'a'), 'first')
      await peer.folders.share(directory, { name: 'docs' })
      await peer.folders.scan('docs')

      await peer.folders.close('docs')
      await rm(join(directory, 'a'))
      await peer.gc()

      await peer.folders.open('docs', join(directory, 'again'))
      assert.equal(await read(peer, 'docs/a'), 'first')
    },
  },
  {
    operations: 'disks.remove',
    deletes: 'the blocks on a disk',
    guard: 'they are moved to the other disks first',
    async check(peer, directory) {
      await peer.disks.add(directory)
      const content = 'large'.repeat(100_000)
      const { cid } = await peer.add(blob(content))

      await peer.disks.remove(directory)
      assert.equal(await read(peer, cid), content)
    },
  },
  { operations: 'pinSet', deletes: 'copies beyond the new number', guard: 'at least one stays', check: keepsOneCopy },
  { operations: 'pinOrphans', deletes: 'the orphans in `release`', guard: explicit },
  { operations: 'folders.purge folders.removeSnapshot folders.dismiss', deletes: 'history', guard: explicit },
  { operations: 'folders.uploadCancel', deletes: 'an unfinished upload', guard: explicit },
  { operations: 'keys.remove kits.revoke links.remove folders.revoke role', deletes: 'an access', guard: explicit },
]

async function keepsOneCopy(peer) {
  const { cid } = await peer.add(blob('kept'))
  await assert.rejects(peer.pinSet(cid, { copies: 0 }), { code: 'COPIES_INVALID' })
}

/** The operations that change something and delete no data. */
const deleteNothing = `pinRestore publish publishAll provide unpublish send sendTo follows.remove connect invite
  friendPreview join joinPreview stop ui importKubo wait setup names.policy names.publish
  addFiles addFilesPreview browse.open
  ipns.create ipns.import ipns.export ipns.restore keys.create keys.list keys.keep links.create
  deny.add deny.remove deny.import kits.create kits.check kits.confirm kits.restore overview.setup overview.settings alerts.dismiss alerts.test
  service.status service.install service.remove disks.add mounts.add mounts.remove
  folders.undelete folders.move folders.moveMany folders.makeDirectory folders.places folders.uploadCheck
  folders.uploadWrite folders.grant folders.key folders.recover folders.pause folders.resume folders.snapshot
  folders.create folders.share folders.open folders.scan`.split(/\s+/)

test('every operation that changes something is known to delete data, or not to', () => {
  const known = new Set([...deleteNothing, ...table.flatMap((row) => row.operations.split(' '))])
  const changing = listOperations(operations).filter(({ operation }) => operation.allows !== 'read')

  assert.deepEqual(
    changing.map(({ name }) => name.join('.')).filter((name) => !known.has(name)),
    [],
    'add it to the table with its guard, or to the list of those that delete nothing',
  )
})

for (const { operations: names, deletes, guard, check, checkedIn } of table) {
  if (guard === explicit) continue

  test(`${names} deletes ${deletes}: ${guard}`, async () => {
    if (checkedIn) return assert.ok(existsSync(join(import.meta.dirname, '../..', checkedIn)))

    await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-deleting-'))
    await using peer = await temporary()
    await check!(peer, directory.path)
  })
}
