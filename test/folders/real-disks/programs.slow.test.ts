// Files that real programs have open: SQLite in both journal modes, writers that keep a descriptor, and lock holders.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import type { Side } from './folder.ts'
import { everyDisk, lab } from './lab.ts'
import { run } from './sandbox.ts'

const sqlite = { on: everyDisk, programs: ['sqlite3'] }
const create = (mode: string) =>
  `sqlite3 app.db 'pragma journal_mode=${mode}; create table t(v); insert into t values (1)'`
const rows = 'select group_concat(v) from t;'
/** Reads a copy, so that the check neither locks the database nor holds up its replacement. */
const query = (sql: string) =>
  `for f in *.db; do c=$(mktemp -p ~); cat "$f" > $c; sqlite3 $c 'pragma integrity_check; ${sql}' | xargs; rm $c; done | sort`
const connect = (side: Side) => side.program('sqlite3', '-bail', 'app.db')

lab('files in use', {}, (scenario) => {
  scenario('a SELECT elsewhere costs an open WAL database no commit', sqlite, async ({ a, b, share, synced }) => {
    await share(create('wal'))
    const app = connect(b)
    await app.ask(`insert into t values (2); ${rows}`)
    await a.prints(query(rows), 'ok 1,2')
    assert.equal(await a.sh(`ls; sqlite3 app.db '${rows}'`), 'app.db\n1,2')
    await a.scan()
    await app.ask(`insert into t values (3); ${rows}`)
    await a.prints(query(rows), 'ok 1,2,3')
    await app.end()
    await synced()
    assert.equal(await b.sh(query(rows)), 'ok 1,2,3')
  })

  scenario('two writers end with two sound databases', sqlite, async ({ a, b, share, synced }) => {
    await share(create('wal'))
    const apps = [connect(a), connect(b)]
    for (const app of apps) await app.ask(rows)
    await apps[0].ask(`insert into t values (2); ${rows}`)
    await b.reports(/in use/)
    await apps[1].ask(`insert into t values (3); ${rows}`)
    await b.scan()
    await apps[0].ask(`insert into t values (4); ${rows}`)
    for (const app of apps) await app.end()
    await synced()
    assert.equal(await b.sh(query(rows)), 'ok 1,2,4\nok 1,3')
  })

  for (const mode of ['wal', 'delete', 'persist', 'memory'])
    scenario(
      `every version of a busy database is sound (${mode})`,
      { ...sqlite, on: mode === 'memory' ? ['ext4'] : ['ext4', mode === 'wal' ? 'bindfs' : 'exFAT'] },
      async ({ a, b, share, synced }) => {
        await share(`${create(mode)}; sqlite3 app.db 'create table pad(x); create index i on pad(x)'`)
        const app = connect(b)
        await app.ask(`pragma cache_size=2; pragma journal_mode=${mode};`)
        await app.ask('pragma wal_autocheckpoint=40;')
        for (let round = 0; round < 12; round++) {
          await app.ask(`begin; insert into pad select randomblob(900) from generate_series(1, 20); ${rows}`)
          if (round % 4 === 0) await b.scan()
          await app.ask(`update t set v = v + 20; commit; ${rows}`)
          if (round % 4 === 2) await b.scan()
        }
        await a.prints(query(rows), 'ok 241')
        await app.end()
        await synced()
        assert.equal(await a.sh('ls'), 'app.db')
        for (const { cid } of await Array.fromAsync(b.folders.versions(b.name, 'app.db'))) {
          const copy = `${b.machine.home}-${b.name}-${cid}`
          await writeFile(copy, b.machine.api.cat(cid))
          assert.equal(
            await run(['sqlite3', copy, 'pragma integrity_check; select v - (select count(*) from pad) from t']),
            'ok\n1',
          )
        }
      },
    )

  scenario('the transaction of a killed program is never shared', sqlite, async ({ a, b, share, synced }) => {
    await share(create('delete'))
    const app = connect(b)
    await app.ask(
      'pragma cache_size=2; begin; insert into t select zeroblob(900) from generate_series(1, 300); select 1;',
    )
    await app.end('SIGKILL')
    await b.reports(/middle of a transaction/)
    assert.equal(await a.sh(query(rows)), 'ok 1')
    await b.sh(`sqlite3 app.db 'insert into t values (2)'`)
    await synced()
    assert.equal(await a.sh(query(rows)), 'ok 1,2')
  })

  scenario(
    'an open file is not deleted, nor a locked one replaced',
    { on: everyDisk },
    async ({ a, b, share, synced }) => {
      await share('echo 1 > log; echo old > locked')
      const shell = b.program('bash', '-e')
      await shell.ask('exec 3>> log 4< locked; flock 4; echo')
      await a.sh('rm log; echo new > locked; echo x > other')
      await b.reports(/in use/)
      await b.has({ log: '1', locked: 'old', other: 'x' })
      // In a PID namespace /proc/locks omits this lock, because `flock` has exited.
      await b.scan()
      await b.has({ log: '1', locked: 'old', other: 'x' })
      await shell.ask('echo 2 >&3; echo')
      await shell.end()
      await synced({ log: '1\n2', locked: 'new', other: 'x' })
    },
  )

  scenario(
    'a file that is deleted while open leaves nothing behind',
    { on: ['exFAT', 'bindfs'] },
    async ({ a, b, share }) => {
      await share('echo 1 > film; echo 2 > other')
      await b.program('bash', '-e').ask('exec 3< film; rm film; echo')
      await b.scan()
      await b.sh('echo 3 > other')
      await a.has({ other: '3' })
    },
  )
})
