// Partial and lean folders on real disks.
import assert from 'node:assert/strict'
import { eventually } from './folder.ts'
import { everyDisk, lab } from './lab.ts'

lab('partial and lean folders', { stopWith: 'SIGKILL' }, (scenario) => {
  scenario('a part is kept, and deleting its parent deletes no more', { on: everyDisk }, async ({ a, b }) => {
    await a.sh('mkdir -p years/2025 years/2026; echo old > years/2025/f; echo new > years/2026/f; echo top > top')
    await a.folders.share(a.path)
    await b.folders.open(b.name, b.path, { only: ['years/2026'] })
    await b.has({ 'years/2026/f': 'new' })
    await b.sh('echo mine > years/2026/g; echo stray > stray')
    await a.prints('cat years/2026/g', 'mine')
    await b.reports(/stray.*outside the part/)
    // FUSE keeps a deleted file under a hidden name while a peer reads it. A file that came back would make rmdir fail for good.
    await b.sh('rm years/2026/f years/2026/g')
    await eventually(() => b.sh('rmdir years/2026 years'))
    await a.has({ 'years/2025/f': 'old', top: 'top' })
    await b.folders.select(b.name, { only: ['top'] })
    await b.has({ stray: 'stray', top: 'top' })
  })

  scenario('deselecting keeps a change, also across a crash', { on: everyDisk }, async ({ a, b, share, outage }) => {
    await share(
      'mkdir keep drop; echo 1 > keep/f; echo 2 > drop/f; seq 400000 > drop/large; echo "*.tmp" > .potluckignore',
    )
    await b.folders.pause(b.name)
    await b.sh('echo changed > drop/f; echo ignored > drop/x.tmp')
    await b.folders.select(b.name, { only: ['keep'] })
    await b.folders.resume(b.name)
    await outage(async () => {})
    await a.prints('cat drop/f', 'changed')
    await eventually(async () => {
      const { deselecting } = await b.status()
      // With two machines there may be too few copies to remove anything.
      if (deselecting) assert.deepEqual([deselecting.waitingFor, await b.sh('cat drop/f')], ['copies', 'changed'])
      else assert.deepEqual(await b.files(), { 'keep/f': '1', 'drop/x.tmp': 'ignored' })
    })
    assert.equal(await a.sh('echo */*'), 'drop/f drop/large keep/f')
  })

  scenario('lean files are served after renames on either side', { on: everyDisk }, async ({ a, b, synced }) => {
    await a.sh(
      'mkdir d; seq 900000 > d/large; seq 20000 > d/photo; echo small > d/small; echo "*.tmp" > .potluckignore',
    )
    await a.folders.share(a.path, { lean: true })
    await eventually(async () => assert.equal((await a.status()).files, 4))
    await a.sh('mv d e; echo "*.bak" >> .potluckignore')
    await b.folders.open(b.name, b.path, { lean: true })
    const files = await synced()
    await b.sh('mv e/large large; cp e/photo copy; seq 800000 > own')
    const moved = await synced()
    assert.deepEqual([moved.large, moved.copy], [files['e/large'], files['e/photo']])
    await a.sh('echo more >> own; rm e/photo')
    await synced()
  })
})
