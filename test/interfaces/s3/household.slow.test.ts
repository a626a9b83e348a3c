// Nightly restic backups to a NAS while the laptops are off, and a restore from a laptop after the NAS has died. Real processes.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'
import { Client } from './harness.ts'
import { skip, toolsFor } from './tools.ts'

async function succeeds(running) {
  const { code, stderr, lines } = await running
  assert.equal(code, 0, stderr)
  return lines[0]
}

test('a NAS takes backups while the laptops are off, and a laptop takes over when it is lost', { skip }, async () => {
  await using program = await Program.open()
  const start = (name, before) => {
    const listen = before ? ['--listen', before.addresses[0].replace(/\/p2p\/.*/, '')] : []
    return program.start(name, '--name', name, '--s3', '127.0.0.1:0', ...listen)
  }
  let nas = await start('nas')
  const { line } = await succeeds(nas.run('invite'))
  await succeeds(program.run(program.path('laptop'), ['config', 'presence', 'sometimes']))
  for (const name of ['laptop', 'desktop']) await succeeds(program.run(program.path(name), ['join', line]))
  let [laptop, desktop] = await Promise.all([start('laptop'), start('desktop')])
  await succeeds(desktop.run('wait'))
  await succeeds(desktop.run('config', 'presence', 'sometimes'))
  await Promise.all([laptop.end('SIGKILL'), desktop.end('SIGKILL')])

  let key = await succeeds(nas.run('key', 'create', 'backups'))
  const clientOf = (peer) => new Client({ address: peer.s3, id: key.id, secret: key.secret })
  const restic = (peer, ...args) => toolsFor(program, clientOf(peer).endpoint).restic(...args)
  const files = { monday: randomBytes(3 << 20), tuesday: randomBytes(300_000) }
  const restores = async (peer, target) => {
    await restic(peer, '--no-lock', 'restore', 'latest', '--target', target)
    for (const [name, bytes] of Object.entries(files))
      assert.ok(bytes.equals(await readFile(program.path(`${target}/source/${name}`))))
  }
  await mkdir(program.path('source'))
  await restic(nas, 'init')
  for (const [name, bytes] of Object.entries(files)) {
    await writeFile(program.path(`source/${name}`), bytes)
    await restic(nas, 'backup', 'source')
    if (name !== 'monday') break
    await nas.end('SIGKILL')
    nas = await start('nas', nas)
  }
  await restic(nas, 'forget', '--keep-last', '1', '--prune')
  await restic(nas, 'check', '--read-data')
  await restores(nas, 'from-nas')
  assert.equal((await clientOf(nas).send('GET', '/backups/config')).headers['x-potluck-consistency'], undefined)

  laptop = await start('laptop', laptop)
  await until(
    'the laptop has the backups',
    async () => {
      const { replication } = await succeeds(nas.run('folder', 'status', 'backups'))
      return replication.copies >= 2
    },
    { everyMs: 1_000 },
  )
  await nas.end('SIGKILL')
  const refused = await clientOf(laptop).send('GET', '/backups/config')
  assert.match(refused.all('Message')[0], /start nas, .*potluck forget nas.*folder set backups --reads available/)
  await succeeds(laptop.run('folder', 'set', 'backups', '--reads', 'available'))
  await restores(laptop, 'from-laptop')
  assert.equal((await clientOf(laptop).send('GET', '/backups/config')).headers['x-potluck-consistency'], 'local')

  await succeeds(laptop.run('forget', 'nas'))
  assert.match(`${(await succeeds(laptop.run('status'))).troubles}`, /config presence always.*recover --accept-loss/)
  await succeeds(laptop.run('config', 'presence', 'always'))
  await succeeds(laptop.run('recover', '--accept-loss'))
  // A key ends with the machine that made it.
  key = await succeeds(laptop.run('key', 'create', 'after'))
  await restic(laptop, 'backup', 'source')
  await restic(laptop, 'check', '--read-data')
})
