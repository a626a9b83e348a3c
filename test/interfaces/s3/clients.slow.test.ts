// restic, rclone and the AWS SDK against three processes, of which one is killed while they upload.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'
import { Client } from './harness.ts'
import { sdk, sdkClient, skipSdk } from './sdk/load.ts'
import { skip, toolsFor } from './tools.ts'

const eventually = (what, holds) => until(what, holds, { everyMs: 200 })

async function startCluster(program) {
  const flags = ['--s3', '127.0.0.1:0', '--gateway', '127.0.0.1:0']
  const peers = await Promise.all(['a', 'b', 'c'].map((name) => program.start(name, ...flags)))
  const [{ line }] = (await peers[0].run('invite')).lines
  for (const peer of peers.slice(1)) assert.equal((await peer.run('join', line)).code, 0)
  for (const peer of peers)
    await eventually('all members are here', async () => {
      const { lines } = await peer.run('members')
      return lines.filter(({ liveness, used }) => liveness === 'alive' && used !== null).length === 3
    })
  const [{ id, secret }] = (await peers[0].run('key', 'create', 'clients')).lines
  return peers.map((peer) => ({ ...peer, client: new Client({ address: peer.s3, id, secret }) }))
}

test('restic, rclone and the SDK work through any member, also while one is killed', { skip }, async (context) => {
  await using program = await Program.open()
  const [a, b, c] = await startCluster(program)
  const [throughA, throughB] = [a, b].map(({ client }) => toolsFor(program, client.endpoint))
  const [source, laptop] = [program.path('source'), program.path('laptop')]
  await mkdir(join(source, 'small'), { recursive: true })
  await mkdir(laptop)
  await writeFile(join(source, 'é & + %.txt'), 'odd name')
  await utimes(join(source, 'é & + %.txt'), 1e9, 1e9)
  await writeFile(join(source, 'removed'), randomBytes(300_000))
  await writeFile(join(laptop, 'from disk'), 'written on a disk')
  await utimes(join(laptop, 'from disk'), 1.1e9, 1.1e9)
  assert.equal((await b.run('folder', 'share', laptop, '--name', 'photos')).code, 0)

  await context.test('a file from a disk is an object, and an upload is a file', async () => {
    await eventually(
      'the file is an object',
      async () => (await a.client.outcome('HEAD', '/photos/from%20disk')) === '200',
    )
    await throughA.rclone('copy', 'pool:photos', source)
    assert.equal((await stat(join(source, 'from disk'))).mtimeMs, 1.1e12)
    await throughA.rclone('sync', source, 'pool:photos')
    const arrived = join(laptop, 'é & + %.txt')
    await eventually('the upload is a file', () => stat(arrived).then(Boolean, () => false))
    assert.deepEqual([await readFile(arrived, 'utf8'), (await stat(arrived)).mtimeMs], ['odd name', 1e12])
  })

  await context.test('uploads succeed while a member is killed', async () => {
    await throughA.restic('init')
    await throughA.restic('backup', 'source')
    await rm(join(source, 'removed'))
    const large = randomBytes(11 << 20)
    await writeFile(join(source, 'large'), large)
    for (let index = 0; index < 40; index++)
      await writeFile(join(source, 'small', `${index}`), randomBytes(index * 100))
    const params = { Bucket: 'backups', Key: 'sdk', Body: large }
    const kill = async () => {
      await until(
        'rclone is under way',
        async () => (await b.client.send('GET', '/photos?prefix=small')).all('Key').length > 0,
      )
      await c.end('SIGKILL')
    }
    await Promise.all([
      throughA.restic('backup', 'source'),
      throughA.rclone('sync', source, 'pool:photos'),
      skipSdk || new sdk.Upload({ client: sdkClient(a.client.endpoint), params }).done(),
      kill(),
    ])
    if (!skipSdk) assert.ok(large.equals((await b.client.send('GET', '/backups/sdk')).body))
  })

  await context.test('another member has all of it', async () => {
    await throughB.rclone('check', source, 'pool:photos')
    await throughB.restic('forget', '--keep-last', '1', '--prune', '--max-unused', '0')
    await throughA.restic('check', '--read-data')
    await throughB.restic('restore', 'latest', '--target', 'restored')
    await throughB.rclone('check', '--download', program.path('restored/source'), 'pool:photos')
  })

  await context.test('a minority refuses to write', async () => {
    await b.end('SIGKILL')
    assert.equal(await a.client.outcome('PUT', '/photos/alone', 'alone'), '503 ServiceUnavailable')
  })
})
