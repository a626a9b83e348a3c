// Disks that fill up, fail or go away under a running peer. None of it may cost another machine a file.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { lab } from './lab.ts'
import { rootShell } from './sandbox.ts'

const small = { on: ['ext4', 'exFAT', 'bindfs'], ownDisk: '34M' }
const fill =
  'cat /dev/zero > ../filler || sync ../filler; for n in {1..2000}; do printf %4096s >> ../filler || break; done'

lab('faults under a running peer', { concurrency: 16 }, (scenario) => {
  scenario('renames and deletions need no free block', small, async ({ a, b, share, synced }) => {
    await share('seq 400000 > film; seq 300000 > junk')
    await b.sh(fill)
    await a.sh('mv film renamed')
    assert.deepEqual(Object.keys(await synced()).sort(), ['junk', 'renamed'])
    await b.sh(fill.replace('>', '>>'))
    await a.sh('rm junk; seq 100000 > new')
    assert.deepEqual(Object.keys(await synced()).sort(), ['new', 'renamed'])
  })

  scenario('an unplugged disk pauses the folder until it is back', small, async ({ a, b, disk, share, synced }) => {
    await share('mkdir d; echo 1 | tee d/kept > edited; chmod 400 edited d/kept')
    await disk.unmount()
    await a.sh('sed -i s/1/2/ edited; mkdir e; echo 3 > e/new')
    await a.reports(/is its disk connected/)
    assert.equal(await rootShell('ls -A', disk.path), '')
    await disk.mount()
    await b.sh('mv d/kept d/moved')
    await synced({ 'd/moved': '1', edited: '2', 'e/new': '3' })
    assert.equal(await a.sh('stat -c %a edited d/moved'), '400\n400')
    assert.deepEqual((await b.status()).warnings, [])
  })

  scenario(
    'a name that only one disk can hold is kept and reported',
    { on: ['exFAT'] },
    async ({ a, b, share, synced }) => {
      const long = '文'.repeat(255)
      await share('echo 1 > one')
      await b.sh(`echo 2 > ${long}; echo 3 > three`)
      await a.reports(/too long for this disk/)
      await a.has({ one: '1', three: '3' })
      await assert.rejects(a.machine.api.get(a.name, { output: `${a.path}-copy` }), /everything else was written/)
      assert.equal(await a.sh(`ls ${a.path}-copy`), 'one\nthree')
      await a.folders.put(a.name, long, Readable.from([Buffer.from('4')]))
      await b.has({ one: '1', [long]: '4', three: '3' })
      await a.folders.move(a.name, long, 'short')
      await synced({ one: '1', short: '4', three: '3' })
    },
  )

  const failing = { on: ['XFS', 'ext4', 'mergerfs'], ownDisk: '300M', programs: ['xfs_io'] }
  scenario('I/O errors cause no deletions', failing, async ({ a, b, disk, share, synced }) => {
    const files = await share('mkdir d; echo 1 | tee d/in > top')
    await rootShell(`xfs_io -x -c shutdown ${disk.backing}`)
    await a.sh('echo 2 > new')
    await b.scan().catch(() => {})
    await b.reports(/EIO|read-only|is its disk connected/)
    await disk.remount()
    await b.scan()
    await synced({ ...files, new: '2' })
  })

  scenario('a mirror follows names that change only in case', { on: ['exFAT'] }, async ({ a, b }) => {
    const add = async () => JSON.parse(await b.machine.cli('--json', 'add', a.path)).cid
    await a.sh('mkdir Docs; echo 1 | tee Docs/page Docs/same > Readme')
    const before = await add()
    await a.sh('mv Docs docs; rm Readme; echo 2 | tee docs/page > readme')
    const after = await add()

    await b.machine.cli('get', before, '-o', b.path)
    await b.machine.cli('get', after, '-o', b.path, '--since', before)
    assert.equal(JSON.parse(await b.machine.cli('--json', 'add', '--only-hash', b.path)).cid, after)
  })

  scenario('directories that differ by case are never mixed', { on: ['exFAT'] }, async ({ a, b, open, synced }) => {
    await open(
      'mkdir \u00c4rger \u00e4rger; echo 1 | tee \u00c4rger/both > \u00c4rger/one; echo 2 | tee \u00e4rger/both > \u00e4rger/two',
    )
    await b.reports(/treats the two names as the same/)
    await b.scan()
    await a.sh('mv \u00c4rger upper')
    await synced({ 'upper/both': '1', 'upper/one': '1', '\u00e4rger/both': '2', '\u00e4rger/two': '2' })
  })

  scenario(
    'a database that is renamed while open loses no commit',
    { on: ['ext4', 'bindfs'], programs: ['sqlite3'] },
    async ({ a, b, share, synced }) => {
      await share(`mkdir old; sqlite3 old/app.db 'pragma journal_mode=wal; create table t(v)'`)
      const app = b.program('sqlite3', '-bail', 'old/app.db')
      await app.ask('select count(*) from t;')
      await a.sh('mv old new')
      await b.reports(/in use/)
      await app.ask('insert into t values (7); select 1;')
      await app.end()
      await synced()
      assert.equal(
        await a.sh(`for f in */*.db; do sqlite3 "$f" 'pragma integrity_check; select v from t'; done | sort -u`),
        '7\nok',
      )
    },
  )
})
