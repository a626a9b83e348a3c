// Which changes are found and shared: those that the watcher misses, those in one-way folders, and none that a rule ignores.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { eventually } from './folder.ts'
import { everyDisk, lab } from './lab.ts'
import { userShell } from './sandbox.ts'

const rules = '.env\r\nB\u00fccher\r\n'
const encodings = {
  'UTF-16LE': Buffer.from(`\ufeff${rules}`, 'utf16le'),
  'UTF-16BE': Buffer.from(`\ufeff${rules}`, 'utf16le').swap16(),
  'CR line ends': Buffer.from(rules.replaceAll('\n', '')),
}

lab('finding changes', {}, (scenario) => {
  scenario('changes behind the mount are found', { on: ['bindfs', 'mergerfs'] }, async ({ a, b, disk, share }) => {
    await share('echo 1 | tee edited > gone')
    const { lastScan } = await b.status()
    await userShell('echo 2 | tee edited > new; rm gone', `${disk.backing}/${b.name}`)
    await a.has({ edited: '2', new: '2' })
    await eventually(async () => assert.ok((await b.status()).lastScan > lastScan))
  })

  scenario(
    'a write through mmap is found',
    { on: ['ext4', 'btrfs'], programs: ['xfs_io'] },
    async ({ a, b, share }) => {
      await share('printf aaaa > mapped')
      await b.sh(`xfs_io -c 'mmap 0 4' -c 'mwrite -S 0x62 0 2' mapped`)
      await a.has({ mapped: 'bbaa' })
    },
  )

  scenario('a change is found after the event queue has overflowed', {}, async ({ a, b, share }) => {
    await share('echo 1 | tee x y > unheard')
    await b.sh(`kill -STOP ${b.machine.pid}; trap 'kill -CONT ${b.machine.pid}' EXIT
      yes x y | head -n $(cat /proc/sys/fs/inotify/max_queued_events) | xargs touch -c; echo 2 > unheard`)
    await a.prints('cat unheard', '2')
  })

  scenario('folder scan finds an edit that kept size and date', { on: everyDisk }, async ({ a, b, share }) => {
    await share('echo 1 > vault; touch -d @1500000000 vault')
    await b.sh('echo 2 1<> vault; touch -d @1500000000 vault')
    assert.ok((await b.folders.scan(b.name)).lastRehash)
    await a.has({ vault: '2' })
  })

  scenario(
    'a receive-only machine reports and reverts its changes',
    { on: everyDisk },
    async ({ a, b, share, synced }) => {
      const files = await share('mkdir d; echo 1 | tee edited Note > d/gone', 'receive')
      await b.sh('echo mine > edited; echo extra > added; rm d/gone; mv Note n; mv n note')
      // FUSE keeps a deleted file under a hidden name while a peer reads it.
      await eventually(() => b.sh('rmdir d'))
      const expected = ['added added', 'added note', 'changed edited', 'deleted Note', 'deleted d', 'deleted d/gone']
      await eventually(async () =>
        assert.deepEqual(
          (await b.status()).localChanges?.map(({ change, path }) => `${change} ${path}`).sort(),
          expected,
        ),
      )
      await a.reports(/folder revert/)
      const { savedIn, skipped } = await b.folders.revert(b.name)
      assert.deepEqual(skipped, [])
      assert.equal(await userShell('cat edited added', savedIn[0]), 'mine\nextra')
      await synced(files)
      assert.deepEqual((await b.status()).localChanges, [])
    },
  )

  scenario('a send-only disk is never written to', { on: everyDisk }, async ({ a, b, open }) => {
    await b.sh('echo photo > Photo; touch -d @1500000000 .')
    await open('echo 1 > other', 'send')
    await a.has({ Photo: 'photo', other: '1' })
    assert.equal(await b.sh('stat -c %Y .; ls -A'), '1500000000\nPhoto')
    await b.sh('mv Photo p; mv p photo')
    await a.has({ photo: 'photo', other: '1' })
    assert.equal(await a.sh('stat -c %a photo'), '644')
  })

  for (const [encoding, bytes] of Object.entries(encodings))
    scenario(`ignore rules apply in ${encoding}`, {}, async ({ a, b, open }) => {
      await writeFile(`${a.path}/.potluckignore`, bytes)
      await open('echo secret | tee .env > B\u00fccher; echo 1 > public')
      await b.has({ public: '1' })
      assert.equal((await a.scan()).files, 2)
    })

  scenario('shared rules apply before the first scan', { on: everyDisk }, async ({ a, b, open }) => {
    await b.sh('echo secret > .env; echo 1 > public')
    await open('echo .env > .potluckignore')
    await a.has({ public: '1' })
    assert.deepEqual((await Array.fromAsync(a.folders.files(a.name))).map(({ name }) => name).sort(), [
      '.potluckignore',
      'public',
    ])
  })

  scenario('unreadable rules pause the folder', {}, async ({ a, b, share }) => {
    await share('echo 1 > public')
    await a.sh(String.raw`printf 'PK\3\4\0\0\1.env' > .potluckignore; echo secret > .env`)
    await a.reports(/potluckignore/)
    assert.equal((await a.status()).state, 'paused')
    await a.sh('echo .env > ~/rules; cat ~/rules 1<> .potluckignore; truncate -s 5 .potluckignore; echo 2 > public')
    await b.has({ public: '2' })
  })
})
