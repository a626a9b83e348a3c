// Access keys on real peers, and the listener that other machines may reach with them.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { openExposed } from '../../../src/interfaces/http/exposed.ts'
import { refusal } from '../../folders/private/readers.ts'
import { Cluster, eventually } from '../../twins/cluster.ts'

test('a key works at every member, within its limits and those of its maker', async () => {
  await using machines = new Cluster()
  const anna = await machines.start('anna')
  const ben = await machines.invite(anna, 'ben', { role: 'member' })
  for (const name of ['films', 'letters']) await anna.peer.folders.create(name)
  await anna.peer.folders.create('diary', { private: true })
  const { keys } = anna.peer
  const made = {
    all: await keys.create('all'),
    tv: await keys.create('tv', { folders: ['films'], readOnly: true }),
    diary: await keys.create('diary', { folders: ['diary'] }),
    bens: await ben.peer.keys.create('bens'),
  }
  const usable = async ({ peer }, { secret }) => {
    const [grant, found] = [await peer.keys.bySecret(secret), []]
    for (const name of grant ? ['films', 'letters', 'diary'] : [])
      for (const use of ['read', 'write'])
        await peer.served
          .run({}, (signal) => peer.served.open(grant, name, use, { signal }))
          .then(
            () => found.push(`${use} ${name}`),
            (error) => assert.match(error.code, /ROLE_REFUSED|FOLDER_UNKNOWN/),
          )
    return found
  }
  for (const machine of [anna, ben]) {
    assert.deepEqual(await usable(machine, made.all), ['read films', 'write films', 'read letters', 'write letters'])
    assert.deepEqual(await usable(machine, made.tv), ['read films'])
    assert.deepEqual(await usable(machine, { secret: made.all.id }), [])
  }
  assert.deepEqual([await usable(anna, made.diary), await usable(ben, made.diary)], [['read diary', 'write diary'], []])
  const grant = await keys.byId(made.all.id)
  assert.deepEqual(await anna.peer.served.names(grant, {}), ['films', 'letters'])
  await assert.rejects(
    anna.peer.served.remove(grant, 'films', { signal: new AbortController().signal }),
    refusal('ROLE_REFUSED'),
  )

  const listed = await Array.fromAsync(ben.peer.keys.list())
  assert.deepEqual(
    listed.map(({ name, problem }) => [name, Boolean(problem)]),
    [
      ['all', false],
      ['bens', false],
      ['diary', true],
      ['tv', false],
    ],
  )
  assert.ok(!JSON.stringify(listed).includes(made.all.secret))
  await assert.rejects(keys.create('all'), refusal('KEY_EXISTS'))
  await assert.rejects(keys.create('typo', { folders: ['flims'] }), refusal('FOLDER_UNKNOWN'))
  await assert.rejects(keys.create('none', { folders: [] }), refusal('REQUEST_INVALID'))
  await assert.rejects(ben.peer.keys.remove('all'), refusal('ROLE_REFUSED'))

  await keys.remove('tv')
  assert.equal(await keys.byId(made.tv.id), undefined)
  await eventually('it is revoked everywhere', async () => !(await ben.peer.keys.byId(made.tv.id)))
  assert.ok(await keys.byId(made.bens.id))
  await ben.stop()
  await anna.peer.role('ben', 'storage')
  assert.equal(await keys.byId(made.bens.id), undefined)
})

const off = { 'tls.cert': '', 'tls.key': '', insecure: false }
const open = (address, settings) =>
  openExposed((_, response) => response.end('served'), {
    address,
    what: 'S3',
    flag: '--s3',
    settings: { ...off, ...settings },
    clock: systemClock,
    log: silentLog,
  })

test('a listener beyond loopback needs TLS, and says what is wrong with a certificate', async (context) => {
  for (const address of ['0.0.0.0:0', '[::]:0', '127.0.0.1.example:0'])
    await assert.rejects(open(address), refusal('CONFIG_INVALID', /unencrypted/))
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-tls-'))
  const [cert, key] = ['cert.pem', 'key.pem'].map((name) => join(directory.path, name))
  await assert.rejects(
    open('127.0.0.1:0', { 'tls.cert': cert, 'tls.key': key }),
    refusal('CONFIG_INVALID', /cannot be read/),
  )
  const subject = ['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1']
  try {
    execFileSync(
      'openssl',
      ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, ...subject],
      { stdio: 'ignore' },
    )
  } catch {
    return context.skip('openssl is not installed')
  }
  await assert.rejects(open('127.0.0.1:0', { 'tls.cert': cert }), refusal('CONFIG_INVALID', /both/))
  await assert.rejects(open('127.0.0.1:0', { 'tls.cert': key, 'tls.key': cert }), refusal('CONFIG_INVALID', /PEM/))
  await using listener = await open('127.0.0.1:0', { 'tls.cert': cert, 'tls.key': key })
  const response = await new Promise((resolve, reject) =>
    get(listener.address, { ca: readFileSync(cert) }, resolve).on('error', reject),
  )
  assert.equal(String(Buffer.concat(await Array.fromAsync(response))), 'served')
})
