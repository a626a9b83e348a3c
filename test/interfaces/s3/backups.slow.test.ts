// What backup programs use, against real peers: versions, locks, rules, tags, and append-only and admin keys.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { Cluster, eventually } from '../../twins/cluster.ts'
import { Program } from '../../twins/program.ts'
import { Client, completion, servedCluster } from './harness.ts'
import { skip, toolsFor } from './tools.ts'

const machines = await servedCluster([{}])
after(() => machines[Symbol.asyncDispose]())
const [{ peer, client }] = machines
const withKey = async (name, options) => new Client({ ...client.endpoint, ...(await peer.keys.create(name, options)) })
const versioning = (status) => `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`
const hold = (status) => `<LegalHold><Status>${status}</Status></LegalHold>`
const inDays = (days) => new Date(Date.now() + days * 86_400_000).toISOString()
const lock = (mode, until) => ({ 'x-amz-object-lock-mode': mode, 'x-amz-object-lock-retain-until-date': until })
const retention = (until) => `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`
const withLock = { 'x-amz-bucket-object-lock-enabled': 'true' }
const bypass = { 'x-amz-bypass-governance-retention': 'true' }
const rules = `<LifecycleConfiguration><Rule><ID>old logs</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter>
  <Expiration><Date>2999-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>`
/** The client signs parameters in the order given, which must be alphabetical. */
const asking = (parameter, target) => target.replace('?', `?${parameter}&`)
const versionOf = ({ headers }) => headers['x-amz-version-id']

async function expect(sender, steps) {
  for (const [outcome, ...request] of steps) assert.equal(await sender.outcome(...request), outcome, request.join(' '))
}

async function beginUpload(sender, target, headers) {
  const upload = `${target}?uploadId=${(await sender.send('POST', `${target}?uploads=`, '', headers)).all('UploadId')}`
  return [upload, completion([(await sender.send('PUT', asking('partNumber=1', upload), 'part')).headers.etag])]
}

test('a marker hides an object, and a bucket is deleted only after its versions', async () => {
  await expect(client, [
    ['200', 'PUT', '/versions'],
    ['200', 'PUT', '/versions/a', 'before'],
    ['400 MalformedXML', 'PUT', '/versions?versioning=', versioning('On')],
    ['200', 'PUT', '/versions?versioning=', versioning('Enabled')],
  ])
  const second = versionOf(await client.send('PUT', '/versions/a', 'second'))
  const marker = versionOf(await client.send('DELETE', '/versions/a'))
  assert.deepEqual((await client.send('GET', '/versions?versions=')).all('VersionId'), [marker, second, 'null'])
  assert.equal((await client.send('GET', '/versions/a')).headers['x-amz-delete-marker'], 'true')
  assert.equal(await client.outcome('DELETE', '/versions'), '409 BucketNotEmpty')
  const objects = [marker, second].map((id) => `<Object><Key>a</Key><VersionId>${id}</VersionId></Object>`)
  const deleted = await client.send('POST', '/versions?delete=', `<Delete>${objects.join('')}</Delete>`)
  assert.deepEqual(deleted.all('DeleteMarkerVersionId'), [marker])
  assert.equal(`${(await client.send('GET', '/versions/a')).body}`, 'before')
  await expect(client, [
    ['204', 'DELETE', `/versions/a?versionId=${second}`, '', { 'if-match': '*' }],
    ['204', 'DELETE', '/versions/a?versionId=null'],
    ['204', 'DELETE', '/versions'],
    ['200', 'PUT', '/versions'],
    ['409 BucketAlreadyOwnedByYou', 'PUT', '/versions', '', withLock],
    ['400 InvalidRequest', 'PUT', '/versions/a', 'x', lock('COMPLIANCE', inDays(1))],
  ])
  assert.deepEqual((await client.send('GET', '/versions?versioning=')).all('Status'), [])
})

test("only an admin's key gets past governance mode and a hold", async () => {
  await client.send('PUT', '/locked', '', withLock)
  const limited = await withKey('limited', { folders: ['locked'] })
  const version = `/locked/a?versionId=${versionOf(await limited.send('PUT', '/locked/a', 'x', lock('GOVERNANCE', inDays(2))))}`
  await expect(limited, [
    ['400 InvalidArgument', 'PUT', '/locked/b', 'x', lock('COMPLIANCE', inDays(-1))],
    ['400 InvalidArgument', 'PUT', '/locked/b', 'x', { 'x-amz-object-lock-mode': 'COMPLIANCE' }],
    ['404 NoSuchKey', 'GET', '/locked/b'],
    ['409 InvalidBucketState', 'PUT', '/locked?versioning=', versioning('Suspended')],
    ['403 AccessDenied', 'DELETE', version, '', bypass],
    ['403 AccessDenied', 'PUT', asking('retention=', version), retention(inDays(1)), bypass],
    ['200', 'PUT', asking('retention=', version), retention(inDays(3))],
    ['200', 'PUT', asking('legal-hold=', version), hold('ON')],
    ['403 AccessDenied', 'PUT', asking('legal-hold=', version), hold('OFF')],
  ])
  await expect(client, [['403 AccessDenied', 'PUT', asking('legal-hold=', version), hold('OFF')]])
  const admin = await withKey('governor', { admin: true })
  await expect(admin, [
    ['403 AccessDenied', 'DELETE', version, '', bypass],
    ['200', 'PUT', asking('legal-hold=', version), hold('OFF')],
    ['403 AccessDenied', 'DELETE', version],
  ])
  await expect(client, [['403 AccessDenied', 'DELETE', version, '', bypass]])
  await expect(admin, [['204', 'DELETE', version, '', bypass]])
})

test('uploads in parts and copies carry locks and tags, and report their expiry', async () => {
  await client.send('PUT', '/tagged', '', withLock)
  await client.send('PUT', '/tagged?lifecycle=', rules)
  const locked = lock('COMPLIANCE', inDays(1))
  const given = { ...locked, 'x-amz-tagging': 'b=2&a=%C3%A9', 'x-amz-storage-class': 'STANDARD_IA' }
  await client.send('POST', ...(await beginUpload(client, '/tagged/parts', given)))
  await client.send('PUT', '/tagged/logs/copy', '', { ...locked, 'x-amz-copy-source': 'tagged/parts' })
  for (const [key, expiry] of [
    ['parts'],
    ['logs/copy', 'expiry-date="Tue, 01 Jan 2999 00:00:00 GMT", rule-id="old%20logs"'],
  ]) {
    const { headers } = await client.send('HEAD', `/tagged/${key}`)
    assert.partialDeepStrictEqual({ ...headers }, { ...locked, 'x-amz-tagging-count': '2' })
    assert.equal(headers['x-amz-expiration'], expiry)
    assert.deepEqual((await client.send('GET', `/tagged/${key}?tagging=`)).all('Value'), ['é', '2'])
  }
  await expect(client, [
    ['400 InvalidStorageClass', 'PUT', '/tagged/x', 'x', { 'x-amz-storage-class': 'CHEAP' }],
    ['204', 'DELETE', '/tagged?lifecycle='],
    ['404 NoSuchLifecycleConfiguration', 'GET', '/tagged?lifecycle='],
  ])
})

test('an append-only key adds objects and changes nothing else', async () => {
  const appending = await withKey('appending', { appendOnly: true })
  await expect(appending, [
    ['200', 'PUT', '/added'],
    ['403 AccessDenied', 'DELETE', '/added'],
    ['200', 'PUT', '/added/a', 'first'],
  ])
  const [foreign, parts] = await beginUpload(client, '/added/foreign')
  for (const request of [
    ['PUT', '/added/a', 'second'],
    ['POST', ...(await beginUpload(appending, '/added/a'))],
    ['DELETE', '/added/a'],
    ['PUT', '/added?lifecycle=', rules],
    ['PUT', '/unlocked', '', withLock],
    ['PUT', asking('partNumber=1', foreign), 'other'],
    ['POST', foreign, parts],
    ['DELETE', foreign],
  ])
    await expect(appending, [['403 AccessDenied', ...request]])
  assert.equal(await appending.outcome('POST', ...(await beginUpload(appending, '/added/b'))), '200')
  // WebDAV, Kubo's RPC and the Pinning Service API log in by the secret.
  assert.equal((await peer.keys.bySecret(appending.endpoint.secret)).isReadOnly, true)
  await assert.rejects(peer.keys.create('both', { appendOnly: true, admin: true }), { code: 'REQUEST_INVALID' })
})

test('an append-only key may repeat an upload with its locks, and not tighten them that way', async () => {
  await client.send('PUT', '/repeated', '', withLock)
  const locked = { ...lock('COMPLIANCE', inDays(1)), 'x-amz-object-lock-legal-hold': 'ON' }
  await expect(await withKey('repeating', { appendOnly: true }), [
    ['200', 'PUT', '/repeated/a', 'x', locked],
    ['200', 'PUT', '/repeated/a', 'x', locked],
    ['403 AccessDenied', 'PUT', '/repeated/a', 'y', locked],
    ['403 AccessDenied', 'PUT', '/repeated/a', 'x', lock('COMPLIANCE', inDays(2))],
  ])
  assert.equal((await client.send('GET', '/repeated?versions=')).all('VersionId').length, 1)
})

test('restic backs up with an append-only key, and cannot forget', { skip }, async () => {
  await using program = await Program.open()
  const nas = await program.start('nas', '--s3', '127.0.0.1:0', '--gateway', '127.0.0.1:0')
  const [key] = (await nas.run('key', 'create', 'laptop', '--append-only')).lines
  assert.partialDeepStrictEqual((await nas.run('key', 'ls')).lines, [{ readOnly: false, appendOnly: true }])
  const appending = new Client({ ...key, address: nas.s3 })
  const { restic } = toolsFor(program, appending.endpoint)
  await writeFile(program.path('letter'), 'dear all')
  await restic('init')
  await restic('backup', 'letter')
  const keysIn = async (prefix) => (await appending.send('GET', `/backups?prefix=${prefix}`)).all('Key')
  assert.deepEqual(await keysIn('locks'), [])
  const [snapshot] = await keysIn('snapshots')
  assert.equal(await appending.outcome('DELETE', `/backups/${snapshot}`), '403 AccessDenied')
  await restic('check', '--read-data')
})

test('only an admin key bypasses, and only its maker can use it', async () => {
  await using cluster = new Cluster()
  const anna = await cluster.start('anna')
  const { keys, folders } = anna.peer
  await folders.create('diary', { private: true })
  const [plain, admin] = [await keys.create('plain'), await keys.create('admin', { admin: true })]
  await using server = await openS3(anna.peer, { address: '127.0.0.1:0' })
  await expect(
    new Client({ address: server.address, ...(await keys.create('diary', { admin: true, folders: ['diary'] })) }),
    [
      ['200', 'PUT', '/diary?versioning=', versioning('Enabled')],
      [
        '200',
        'PUT',
        '/diary?object-lock=',
        '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>',
      ],
      ['200', 'PUT', '/diary/a', 'x', { 'x-amz-object-lock-legal-hold': 'ON' }],
      ['200', 'PUT', '/diary/a?legal-hold=', hold('OFF')],
    ],
  )
  const rights = ({ peer }) => Promise.all([plain, admin].map(async ({ id }) => (await peer.keys.byId(id))?.isAdmin))
  assert.deepEqual(await rights(anna), [false, true])
  const ben = await cluster.invite(anna, 'ben', { role: 'member' })
  await eventually('ben knows the keys', async () => (await Array.fromAsync(ben.peer.keys.list())).length === 3)
  assert.deepEqual(
    [await rights(anna), await rights(ben)],
    [
      [false, true],
      [false, undefined],
    ],
  )
  const marked = (await Array.fromAsync(keys.list())).filter((one) => one.countsAsAdmin).map(({ id }) => id)
  assert.deepEqual(
    [plain.countsAsAdmin, marked.includes(plain.id), marked.includes(admin.id)],
    [undefined, false, true],
  )
  await assert.rejects(ben.peer.keys.create('bens', { admin: true }), { code: 'ROLE_REFUSED' })
})
