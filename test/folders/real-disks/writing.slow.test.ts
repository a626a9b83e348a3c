// Names, attributes and space on real disks: what a disk cannot store is no change, and what it can store is kept.
import assert from 'node:assert/strict'
import { everyDisk, lab, posixDisks } from './lab.ts'
import { familyGroup, rootShell } from './sandbox.ts'

lab('names, attributes and space', {}, (scenario) => {
  scenario('a rename by case alone leaves one file', { on: everyDisk }, async ({ a, b, share, synced }) => {
    await share('echo note > Note; mkdir Trip; echo photo > Trip/Photo; chmod 600 Note')
    await b.sh('mv Note n; mv n note; mv Trip t; mv t trip')
    await synced({ note: 'note', 'trip/Photo': 'photo' })
    assert.equal(await a.sh('stat -c %a note'), '600')
    await a.sh('mv note NOTE; mv trip TRIP')
    await synced({ NOTE: 'note', 'TRIP/Photo': 'photo' })
    assert.equal(await b.sh('echo *'), 'NOTE TRIP')
  })

  scenario('modes and dates survive renames and edits', { on: everyDisk }, async ({ a, b, share, synced }) => {
    await share(`mkdir -m 700 keys; for f in secret keys/id tool saved; do echo $f > $f; done
      chmod 600 secret keys/id saved; chmod 755 tool; touch -d @1500000001.234 secret; touch -d @86400 keys/id`)
    await b.sh('mv secret hidden; mv keys ssh; echo edited > tool; sed -i s/saved/again/ saved; echo new > new')
    await synced({ hidden: 'secret', 'ssh/id': 'keys/id', tool: 'edited', saved: 'again', new: 'new' })
    assert.equal(await a.sh('stat -c %a hidden ssh ssh/id tool saved new | xargs'), '600 700 600 755 600 644')
    assert.equal(await a.sh('stat -c %.3Y hidden ssh/id | xargs'), '1500000001.234 86400.000')
  })

  scenario(
    'files arrive where chmod is refused',
    { on: ['exFAT of root', 'bindfs without chmod'] },
    async ({ a, share, synced }) => {
      await share('mkdir -m 750 d; echo 1 > d/small; seq 400000 > large; chmod 600 d/small; touch -d @1500000000 large')
      await a.sh('echo 2 > d/small; chmod 755 large; mv large moved')
      assert.equal((await synced())['d/small'], '2')
      assert.equal(await a.sh('stat -c %a d d/small moved | xargs; stat -c %Y moved'), '750 600 755\n1500000000')
    },
  )

  scenario(
    'what the disk cannot store is reported and stays on A',
    { on: ['exFAT'] },
    async ({ a, b, open, synced }) => {
      await open(
        `echo 1 > Twin; echo 2 > twin; echo 3 > 'what?'; ln -s plain link; echo 4 > plain; mkdir a:b; echo 5 > a:b/c`,
      )
      const files = await a.files()
      await b.prints('cat plain', '4')
      await b.sh('echo 6 > reply')
      await b.scan()
      await a.has({ ...files, reply: '6' })
      await a.sh('rm Twin link; mv a:b ab')
      await b.reports(/what\?.*name/)
      await a.sh('mv what? what')
      await synced({ twin: '2', what: '3', plain: '4', 'ab/c': '5', reply: '6' })
    },
  )

  scenario(
    'names are swapped, also between a file and a directory',
    { on: everyDisk },
    async ({ a, b, share, synced }) => {
      const before = await share('echo 1 > x; echo 2 > y; touch -d @1500000000 x y; mkdir d; echo 3 > d/in; echo 4 > f')
      const swap = 'mv x t; mv y x; mv t y; mv d t; mv f d; mv t f'
      await a.sh(swap)
      await synced({ x: '2', y: '1', 'f/in': '3', d: '4' })
      await b.sh(swap)
      await synced(before)
    },
  )

  const small = { on: ['ext4', 'exFAT', 'bindfs'], ownDisk: '34M' }
  scenario('renaming 24 MiB on a nearly full disk moves the files', small, async ({ a, b, disk, share, synced }) => {
    await share('mkdir old; for n in 1 2 3 4; do yes $n | head -c 6M > old/$n; done')
    const inodes = await b.sh('stat -c %i old/*')
    await a.sh('mv old new')
    assert.deepEqual(Object.keys(await synced()).sort(), ['new/1', 'new/2', 'new/3', 'new/4'])
    if (disk.isPosix) assert.equal(await b.sh('stat -c %i new/*'), inodes)
  })

  scenario('a full disk is reported and keeps the old version', small, async ({ a, b, share, synced }) => {
    await share('echo old > file')
    await b.sh('head -c 40M /dev/zero > ../filler || truncate -s -64K ../filler')
    await a.sh('seq 600000 > ../longer-$$; mv ../longer-$$ file')
    const files = await a.files()
    await b.reports(/full|space/)
    assert.deepEqual(await b.files(), { file: 'old' })
    await b.sh('rm ../filler')
    await b.scan()
    await synced(files)
  })

  scenario(
    'a remote edit keeps group and extended attributes',
    { on: posixDisks, programs: ['setfattr'] },
    async ({ a, b, share, synced }) => {
      await share('echo 1 > tagged; echo 1 > foreign')
      await b.sh(`chgrp ${familyGroup} tagged; setfattr -n user.rating -v five tagged`)
      await rootShell('chown 4243 foreign', b.path)
      await a.sh('echo 2 > tagged; echo 2 > foreign')
      await synced({ tagged: '2', foreign: '2' })
      assert.equal(
        await b.sh('stat -c %g tagged; getfattr --only-values -n user.rating tagged'),
        `${familyGroup}\nfive`,
      )
      // Only root can give a file away.
      await b.reports(/"foreign","losses":\["owner"/)
    },
  )

  scenario('holes and read-only directories are carried over', { on: posixDisks }, async ({ a, b, share, synced }) => {
    await share(
      'truncate -s 8M holes; echo x >> holes; truncate -s 12M holes; mkdir -p ro/in; echo 1 | tee ro/gone > ro/in/f; chmod 555 ro/in ro',
    )
    assert.ok(Number(await b.sh('stat -c %b holes')) * 512 < 2 ** 21)
    await a.sh('rm holes; echo 2 > ro/in/f; chmod u+w ro; rm ro/gone; echo 3 > ro/new; chmod u-w ro')
    await synced({ 'ro/in/f': '2', 'ro/new': '3' })
    await a.sh('mv ro moved')
    await synced({ 'moved/in/f': '2', 'moved/new': '3' })
    for (const side of [a, b]) await side.prints('stat -c "%n %a" * */in', 'moved 555\nmoved/in 555')
  })

  scenario('unusual dates are carried over or reported', { on: everyDisk }, async ({ a, b, disk, share }) => {
    await share('echo 1 | tee early zero > late; touch -d 1965-01-01 early; touch -d @0 zero; touch -d 2150-01-01 late')
    assert.equal(await a.sh('for f in early zero late; do date -r $f +%Y; done | xargs'), '1965 1970 2150')
    if (disk.isPosix)
      assert.equal(await b.sh('for f in early zero late; do date -r $f +%Y; done | xargs'), '1965 1970 2150')
    else await b.reports(/"late","losses":\["date"/)
  })

  scenario('long and decomposed names arrive', { on: everyDisk }, async ({ b, share, synced }) => {
    const names = ['n'.repeat(255), '\u00e9', 'e\u0301', '\u{1f600}'.repeat(63)]
    await share(names.map((name) => `echo 1 > ${name}`).join(';'))
    await b.sh('for f in *; do echo 2 > $f; done')
    await synced(Object.fromEntries(names.map((name) => [name, '2'])))
  })

  scenario('a path beyond the limit of the system is reported', {}, async ({ a, b, open }) => {
    await open(`echo 1 > plain; d=${'d'.repeat(250)}; for n in {1..17}; do mkdir $d; cd $d; done; echo 2 > deep`)
    await b.prints('cat plain', '1')
    await a.reports(/"problems":\[\{"path":"ddd.*long/)
  })
})
