// restic backs up into a locked bucket of three processes. Its key and an admin's machine then destroy all that they
// can.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Client } from '../../interfaces/s3/harness.ts'
import { skip, toolsFor } from '../../interfaces/s3/tools.ts'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'

const eventually = (what, holds) => until(what, holds, { everyMs: 300 })

async function ok(peer, ...args) {
  const { code, stderr, lines } = await peer.run(...args)
  assert.equal(code, 0, `${args.join(' ')}: ${stderr}`)
  return lines
}

test('a locked backup is restored from one untouched holder alone', { skip }, async () => {
  await using program = await Program.open()
  const flags = ['--s3', '127.0.0.1:0', '--gateway', '127.0.0.1:0']
  const [admin, other, holder] = await Promise.all(
    ['admin', 'other', 'holder'].map((name) => program.start(name, ...flags)),
  )
  const [{ line }] = await ok(admin, 'invite')
  for (const peer of [other, holder]) await ok(peer, 'join', line)
  for (const peer of [admin, other, holder])
    await eventually('all members are here', async () => {
      const members = await ok(peer, 'members')
      return members.filter(({ liveness, used }) => liveness === 'alive' && used !== null).length === 3
    })
  const [{ id, secret }] = await ok(admin, 'key', 'create', 'restic')
  const client = new Client({ address: admin.s3, id, secret })
  const { restic } = toolsFor(program, client.endpoint)
  const putXml = (target, xml) =>
    client.outcome('PUT', target, xml, { 'content-md5': createHash('md5').update(xml).digest('base64') })
  const configure = (rule) =>
    putXml(
      '/backups?object-lock=',
      `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`,
    )
  await eventually(
    'the bucket is made',
    async () => (await client.outcome('PUT', '/backups', '', { 'x-amz-bucket-object-lock-enabled': 'true' })) === '200',
  )
  assert.equal(
    await configure('<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule>'),
    '200',
  )
  const photo = randomBytes(3_000_000)
  await mkdir(program.path('source'))
  await writeFile(program.path('source/photo'), photo)
  await restic('init')
  await restic('backup', 'source')
  await ok(admin, 'wait')
  const before = new Date().toISOString()
  assert.ok((await ok(holder, 'status'))[0].locked[0].size > photo.length)

  const keys = (await client.send('GET', '/backups')).all('Key')
  const soon = new Date(Date.now() + 3_600_000).toISOString()
  assert.match(
    await putXml(
      '/backups/config?retention=',
      `<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>${soon}</RetainUntilDate></Retention>`,
    ),
    /^403/,
  )
  assert.match((await admin.run('folder', 'rm', 'backups')).stderr, /locked until/)
  assert.equal(await configure(''), '200')
  await ok(admin, 'config', 'lock.max', '0')
  for (const key of keys) {
    const { headers } = await client.send('HEAD', `/backups/${key}`)
    await client.send('DELETE', `/backups/${key}?versionId=${headers['x-amz-version-id']}`)
    assert.equal(await client.outcome('DELETE', `/backups/${key}`), '204')
  }
  await ok(admin, 'folder', 'set', 'backups', '--keep', '0')
  await ok(admin, 'folder', 'purge', 'backups', '.')
  await ok(admin, 'config', 'copies', '1')
  await ok(admin, 'folder', 'rm', 'backups', '--yes')
  await eventually('the holder has heard of that', async () => (await ok(holder, 'folder', 'ls')).length === 0)
  await ok(admin, 'rotate', '--exclude', holder.peerId)
  await Promise.all([admin, other, holder].map((peer) => peer.end('SIGKILL')))

  const alone = await program.start('holder', ...flags)
  await ok(alone, 'gc')
  assert.ok((await ok(alone, 'folder', 'locks', 'backups'))[0].states.length > 0)
  const repository = program.path('repository')
  const [{ lockedAt }] = await ok(alone, 'folder', 'restore', 'backups', '--at', before, '-o', repository)
  assert.ok(lockedAt)
  await restic('--repo', repository, '--no-lock', 'check', '--read-data')
  await restic('--repo', repository, '--no-lock', 'restore', 'latest', '--target', 'restored')
  assert.ok(photo.equals(await readFile(program.path('restored/source/photo'))))
})
