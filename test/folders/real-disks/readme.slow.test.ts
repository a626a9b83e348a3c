// The two-machine example of the README, by the command line, on a git repository with node_modules, photos and a live database.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { lab } from './lab.ts'
import { node } from './machine.ts'
import { run, scratch } from './sandbox.ts'

lab('two machines in a minute', { homesOnDisk: true }, (scenario) => {
  scenario('a real tree is shared, edited and restored', { programs: ['git', 'sqlite3'] }, async ({ a, b, synced }) => {
    await run(['sh', '-c', 'install -m 644 *.png "$0"', scratch], join(import.meta.dirname, '../../../docs/pictures'))
    await a.sh(`mkdir -p photos app/node_modules/.bin; cp ${scratch}/*.png photos; head -c 9M /dev/urandom > photos/beach.raw
      cd app; cp -r ${scratch}/program/src/base src; cp -r ${scratch}/program/node_modules/{commander,multiformats,semver} node_modules
      ln -s ../semver/bin/semver.js node_modules/.bin/semver
      git init -q -b main; git config user.name Anna; git config user.email anna@example.org; git add src; git commit -qm first`)
    const catalog = a.program('sqlite3', '-bail', 'catalog.db')
    await catalog.ask(`pragma journal_mode=wal; create table photos(name);`)
    await catalog.ask(`insert into photos values ('beach'); select 1;`)
    const names = `cp catalog.db ~; sqlite3 ~/catalog.db 'pragma integrity_check; select name from photos' | xargs`

    await a.machine.cli('folder', 'share', a.path)
    await b.machine.cli('folder', 'open', b.name, b.path)
    await b.prints(`diff -r ${a.path} . -x 'catalog.db*'; ${names}`, 'ok beach')
    assert.equal(await b.sh(`${node} app/node_modules/.bin/semver -i minor 1.2.3`), '1.3.0')

    await b.sh('mv photos summer; cd app; echo notes > NOTES; git add NOTES; git commit -qm second; git gc -q')
    await catalog.ask(`insert into photos values ('hills'); select 1;`)
    await b.prints(names, 'ok beach hills')
    await catalog.end()
    const files = await synced()
    assert.equal(await a.sh('cd app; git fsck; git log --format=%s'), 'second\nfirst')
    assert.match(await a.machine.cli('folder', 'status'), /in step .* on 2 machines/)
    assert.match(await a.machine.cli('folder', 'versions', a.name, 'catalog.db'), /changed/)

    const beforeMistake = new Date().toISOString()
    await b.sh('rm -rf summer')
    await a.prints('echo *', 'app catalog.db')
    await a.machine.cli('folder', 'restore', a.name, '--at', beforeMistake)
    await synced(files)
  })
})
