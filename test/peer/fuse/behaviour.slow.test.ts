// Ordinary programs in a real mount, beside a machine that has the folder in a directory.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { open, readdir, readFile } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { without } from '../../interfaces/webdav/served.ts'
import { bytesOf, clusterOf, digest, eventually, MiB, settle } from '../../twins/cluster.ts'
import { noFuse } from './fuse.ts'

describe('a mounted folder', { skip: noFuse }, () => {
  let [cluster, nas, laptop] = []
  const shell = async (directory, script) => {
    const env = { PATH: process.env.PATH, LC_ALL: 'C' }
    return (await promisify(execFile)('sh', ['-ec', `cd "$0"; umask 022; ${script}`, directory], { env })).stdout
  }
  const here = (script) => shell(laptop.at('m'), script)
  const there = (script) => shell(nas.at('files'), script)
  const shows = (script, text) => eventually(script, async () => (await here(script).catch(() => '')) === text)

  before(async () => {
    cluster = await clusterOf([{ copies: 1 }, { copies: 1, capacity: 0 }])
    ;[nas, laptop] = cluster
    nas.writeAll('files', {
      film: bytesOf(20 * MiB + 5, 1),
      'notes.txt': 'one',
      both: 'base',
      viewed: 'a long old text',
    })
    nas.writeAll('files', { log: 'a', 'tree/deep/leaf': 'leaf' })
    await nas.peer.folders.share(nas.at('files'))
    await settle(cluster)
    await laptop.peer.mounts.add('files', laptop.at('m'))
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  test('modes, times, links and a renamed directory reach the other disk', async () => {
    await here('mv tree moved; cd moved; echo x >run; chmod 750 run; touch -d @1000000000 run; ln -s deep/leaf link')
    await settle(cluster)
    const script = 'test ! -e tree; cd moved; stat -c "%a %Y" run; readlink link; cat link'
    for (const run of [here, there]) assert.equal(await run(script), '750 1000000000\ndeep/leaf\nleaf')
  })

  test('long names are listed, read, saved and removed under short ones', async () => {
    const long = '文'.repeat(200)
    // An upload of such a name is refused, because the NAS cannot write it.
    for (const end of 'ab') {
      await laptop.peer.folders.put('files', end, Readable.from([Buffer.from('old')]))
      await laptop.peer.folders.move('files', end, `long/${long}/${long}${end}.txt`)
    }
    await shows('cat long/*/*.txt', 'oldold')
    assert.equal(await here(`sed -i s/old/new/ long/*/*.txt; cat long/${long}/${long}a.txt`), 'new')
    assert.equal(await here('cp -r long copied; cat copied/*/*.txt; rm -r long copied'), 'newnew')
    await eventually('the NAS has nothing left to write', () =>
      settle(cluster).then(
        () => true,
        () => false,
      ),
    )
  })

  test('a small edit of a large file fetches little, and gives the CID of the same bytes on a disk', async () => {
    await here('printf edit | dd of=film bs=1 seek=5242878 conv=notrunc status=none')
    await settle(cluster)
    assert.ok(laptop.blockBytes() < 10 * MiB)
    const expected = bytesOf(20 * MiB + 5, 1)
    expected.write('edit', 5242878)
    assert.equal(digest(nas.read('files/film')), digest(expected))
    const { cid } = await nas.peer.folders.put('files', 'same', ReadableStream.from([expected]))
    assert.equal((await nas.peer.folders.stat('files', 'film')).cid, cid)
  })

  test('a save by rename is one version, and .versions has it and the snapshots read-only', async () => {
    await nas.peer.folders.snapshot('files', 'before')
    await here('sed -i s/one/two/ notes.txt')
    await settle(cluster)
    assert.equal(await here('cat .versions/files/notes.txt/*.txt .versions/snapshots/before/notes.txt'), 'onetwoone')
    assert.ok(!(await readdir(laptop.at('m'))).includes('.versions'))
    for (const script of ['rm .versions/files/notes.txt/*', 'echo >>.versions/snapshots/before/log', 'mv .versions v'])
      await assert.rejects(here(script), /Read-only file system/)
  })

  test('an edit concurrent with a write through another machine, or through this one, is a conflict', async () => {
    for (const [name, other] of Object.entries({ both: nas, mine: laptop })) {
      await here(`printf base >${name}`)
      await settle(cluster)
      {
        await using file = await open(laptop.at('m', name), 'r+')
        await other.peer.folders.put('files', name, ReadableStream.from([Buffer.from('theirs\n')]))
        await settle(cluster)
        await file.write('ours\n')
      }
      await shows(`cat ${name}* | sort`, 'ours\ntheirs\n')
    }
  })

  test('an edit follows a rename that another machine made while the file was open', async () => {
    await here('mkdir w; printf old >w/f')
    await settle(cluster)
    {
      await using file = await open(laptop.at('m/w/f'), 'a')
      await nas.peer.folders.move('files', 'w', 'w2')
      await settle(cluster)
      await file.write('!')
    }
    await shows('test ! -e w; cat w2/*', 'old!')
  })

  test('a reader keeps its version while the path gets the new one, and after a deletion', async () => {
    await using old = await open(laptop.at('m/viewed'))
    nas.write('files/viewed', 'new')
    await shows('cat viewed', 'new')
    await using deleted = await open(laptop.at('m/viewed'))
    assert.doesNotMatch(await here('rm viewed; ls -A'), /viewed|^\./m)
    assert.deepEqual([await old.readFile('utf8'), await deleted.readFile('utf8')], ['a long old text', 'new'])
  })

  test('an append goes to the end of a file that has just grown elsewhere', async () => {
    await here('stat log')
    await laptop.peer.folders.put('files', 'log', ReadableStream.from([Buffer.from('a longer')]))
    await here('printf ! >>log')
    assert.equal(await readFile(laptop.at('m/log'), 'utf8'), 'a longer!')
  })

  test('tar and cp -a bring both names of a hard link', async () => {
    await here('mkdir ../h; echo both >../h/a; ln ../h/a ../h/b; tar -C .. -c h | tar -x; cp -a ../h h2')
    assert.equal(await here('cat h/* h2/*'), 'both\n'.repeat(4))
  })

  test('what a folder cannot hold is refused', async () => {
    const refusals = [
      ['mkfifo pipe', /not permitted/],
      ['truncate -s 2T log', /too large/],
      [`mkdir ${'n'.repeat(256)}`, /too long/],
      ['mkdir "$(printf \'\\377\')"', /multibyte/],
    ]
    for (const [script, error] of refusals) await assert.rejects(here(script), error)
  })

  test('a git repository is intact here and on the other disk', { skip: without('git') }, async () => {
    const commit = 'git add .; git -c user.name=t -c user.email=t@example.com commit -qm change'
    await here(
      `git init -q a; cd a; seq 999 >f; ${commit}; git clone -q . ../b; cd ../b; seq 9 >f; ${commit}; git gc -q`,
    )
    await settle(cluster)
    for (const run of [here, there])
      assert.equal(await run('cd b; git fsck --strict; git rev-list --count HEAD'), '2\n')
  })

  test('an SQLite database is intact here and on the other disk', { skip: without('sqlite3') }, async () => {
    for (const mode of ['delete', 'wal']) {
      const insert = 'insert into t select randomblob(900) from generate_series(1, 500);'
      await here(`sqlite3 ${mode}.db 'pragma journal_mode=${mode}; create table t(x); ${insert.repeat(4)} vacuum'`)
      await settle(cluster)
      for (const run of [here, there])
        assert.equal(await run(`sqlite3 ${mode}.db 'pragma integrity_check; select count(*) from t'`), 'ok\n2000\n')
    }
  })
})
