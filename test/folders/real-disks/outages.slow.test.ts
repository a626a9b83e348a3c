// What happens to a disk while its peer is down: remounts, renames, missing mounts, crashes and power cuts.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { until } from '../../twins/until.ts'
import { everyDisk, lab } from './lab.ts'
import { rootShell } from './sandbox.ts'

const own = { on: everyDisk, ownDisk: '300M' }
const commit = 'git -c user.name=Anna -c user.email=anna@example.org commit -q'

lab('after a clean stop', {}, (scenario) => {
  scenario('a remount changes nothing, and renames keep modes', own, async ({ a, b, disk, share, outage, synced }) => {
    await share(`mkdir -m 700 dir; for f in Note same dir/in gone x y; do echo $f > $f; done; chmod 600 Note same dir/in x
      touch -d @1500000001.25 Note x y; touch -d @86400 same dir/in`)
    const attributes = await a.sh('stat -c "%a %.3Y" Note same dir/in x y')
    await outage(async () => {
      await disk.remount()
      await b.sh('mv Note n; mv n note; mv dir moved; rm gone; mv x t; mv y x; mv t y')
      await disk.remount()
    })
    // On exFAT only a rehash shows the swap.
    if (!disk.isPosix) await b.folders.scan(b.name)
    await synced({ note: 'Note', same: 'same', 'moved/in': 'dir/in', x: 'y', y: 'x' })
    assert.equal(await a.sh('stat -c "%a %.3Y" note same moved/in y x'), attributes)
    assert.equal(await a.sh('stat -c %a moved'), '700')
    assert.equal((await Array.fromAsync(a.folders.versions(a.name, 'same'))).length, 1)
  })

  const withoutBirthTimes = { on: ['exFAT', 'bindfs'] }
  scenario(
    'renaming the only directory does not pause the folder',
    withoutBirthTimes,
    async ({ b, share, outage, synced }) => {
      await share('mkdir -p DCIM/100; echo photo > DCIM/100/1')
      await outage(() => b.sh('mv DCIM/100 DCIM/beach; mv DCIM summer'))
      await synced({ 'summer/beach/1': 'photo' })
    },
  )

  scenario('another directory in its place pauses the folder', withoutBirthTimes, async ({ a, b, share, outage }) => {
    const files = await share('mkdir DCIM; echo photo > DCIM/1; touch -d @1500000000 DCIM/1')
    await outage(() => b.sh(`rm -r ${b.path}; mkdir -p ${b.path}/DCIM; echo other > ${b.path}/DCIM/2`))
    await a.reports(/not the folder that was opened/)
    assert.deepEqual(await a.files(), files)
  })

  scenario(
    'a read-only mount is reported, and catches up later',
    own,
    async ({ a, b, disk, share, outage, synced }) => {
      await share('echo 1 | tee kept edited > gone; chmod 600 kept')
      await outage(() => disk.remount('ro'))
      await a.sh('echo 2 | tee edited > new; rm gone')
      await b.reports(/read-only/)
      await disk.remount()
      await b.scan()
      await synced({ kept: '1', edited: '2', new: '2' })
      assert.equal(await a.sh('stat -c %a kept'), '600')
    },
  )

  scenario(
    'a bind mount that is absent is a missing disk',
    { on: everyDisk },
    async ({ a, b, share, outage, synced }) => {
      await b.sh(`mkdir 'my photos' ${b.path}-source; echo photo > ${b.path}-source/photo`)
      const mount = () => rootShell(`mount --bind ${b.path}-source 'my photos'`, b.path)
      await mount()
      await share('echo 1 > file')
      await outage(() => rootShell(`umount 'my photos'; echo 2 > file`, b.path))
      await a.has({ file: '2', 'my photos/photo': 'photo' })
      await b.reports(/mounted at 'my photos' is not there/)
      await a.sh(`echo edited > 'my photos/photo'`)
      await mount()
      await b.scan()
      await synced({ file: '2', 'my photos/photo': 'edited' })
    },
  )

  scenario(
    'git works after commits on both machines',
    { on: ['ext4', 'exFAT'], programs: ['git'] },
    async ({ a, b, share, outage, synced }) => {
      await share(`git init -q --template= -b main; echo 1 > file; git add .; ${commit} -m base`)
      await outage(async () => {
        await a.sh(`echo a > a; git add a; ${commit} -m from-a`)
        await b.sh(`echo b > b; git add b; ${commit} -m from-b`)
      })
      await synced()
      for (const side of [a, b])
        await side.prints(
          'git fsck >&2; git --no-optional-locks status >&2; git log --all --format=%s | sort | xargs',
          'base from-a from-b',
        )
    },
  )
})

const manyFiles = 'mkdir d; for n in {1..300}; do echo photo $n > d/$n; done; seq 400000 > large'

lab('after a power cut', { stopWith: 'SIGKILL' }, (scenario) => {
  scenario(
    'no received file is lost or empty',
    { ...own, on: ['ext4', 'XFS', 'exFAT', 'bindfs', 'mergerfs'] },
    async ({ a, disk, share, outage, synced }) => {
      await share('echo 1 > edited; echo 2 > deleted; echo 3 > renamed')
      // These come last: the kernel writes them back by itself after half a minute.
      await a.sh(`echo again > edited; rm deleted; mv renamed moved; ${manyFiles}`)
      const files = await synced()
      await outage(() => disk.losePower())
      await synced(files)
    },
  )

  scenario(
    'truncated files are written again, and an edit is kept',
    { on: everyDisk },
    async ({ b, share, outage, synced }) => {
      const files = await share('seq 9000 | tee empty short zeroed > edited')
      await outage(() =>
        b.sh(`for f in empty short zeroed; do touch -r $f ~/${b.name}-$f; done
        truncate -s 0 empty zeroed; truncate -s 4096 short; truncate -r edited zeroed
        for f in empty short zeroed; do touch -r ~/${b.name}-$f $f; done; echo mine > edited`),
      )
      await synced({ ...files, edited: 'mine' })
    },
  )
})

lab('after kill -9', { stopWith: 'SIGKILL', concurrency: 1 }, (scenario) => {
  scenario('an interrupted rename is completed', { on: ['ext4', 'exFAT'] }, async ({ a, b, share, outage, synced }) => {
    await share(`${manyFiles}; chmod 600 d/*; chmod 500 d`)
    await a.sh('mv d moved')
    await until(
      'B has moved a file',
      () => readdirSync(b.path).includes('moved') && readdirSync(`${b.path}/moved`).length > 0,
    )
    await outage(async () => {})
    assert.equal(Object.keys(await synced()).length, 301)
    assert.equal(await a.sh('echo *; stat -c %a moved moved/* | sort -u'), 'large moved\n500\n600')
    assert.equal(await b.sh('ls -A moved | wc -l'), '300')
  })
})
