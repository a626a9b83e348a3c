// Tries every protocol and every remote route that takes a REF, with a deploy key, against folders.
import assert from 'node:assert/strict'
import { buffer, text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { narrowed, remoteRoutes } from '../../../../src/interfaces/http/remote/allowlist.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { openS3 } from '../../../../src/interfaces/s3/server.ts'
import { writeKey } from '../../../../src/peer/access-keys/stored-keys.ts'
import { remotePeer } from '../../../../src/peer/http-client/remote-peer.ts'
import { clientOf } from '../../../interfaces/kubo/client.ts'
import { chunks, invited, temporary } from '../../../interfaces/library/peers.ts'
import { Client } from '../../../interfaces/s3/harness.ts'
import { propertiesIn, serve } from '../../../interfaces/webdav/served.ts'

const listeners = { 'api.remote': '127.0.0.1:0', copies: 1 }
const closing = new AsyncDisposableStack()
after(() => closing.disposeAsync())

const maker = closing.use(await temporary({ ...listeners, gateway: '127.0.0.1:0', 'links.url': 'https://links.test' }))
await maker.ipns.create('www')
async function createFolder(name, options = {}) {
  await maker.folders.create(name, options)
  await maker.folders.put(name, 'file', chunks(Buffer.from(`in ${name}`)))
}
await createFolder('docs')
await createFolder('site')
await createFolder('diary', { private: true })
// This pin gets the folder's name as its label.
await maker.pinAdd('docs')
const admin = closing.use(await invited(maker, { role: 'admin' }, listeners))
await admin.wait()

const deploying = { api: true, publish: true, ipns: 'www' }
const bare = await maker.keys.create('bare', deploying)
const withSite = await maker.keys.create('with-site', { ...deploying, folders: ['site'] })
const ordinary = await maker.keys.create('ordinary', { api: true })

const { needOnline, clock, random } = partsOf(maker).local.rpc.deps
const ofSeventhRelease = await writeKey(
  { needRecords: () => needOnline().components, clock, random },
  { name: 'old', isReadOnly: false, isApi: true, isPublishing: true },
  new AbortController().signal,
)

const s3 = closing.use(await openS3(partsOf(maker).local, { address: '127.0.0.1:0' }))
const s3With = ({ id, secret }) => new Client({ address: s3.address, id, secret })
const davWith = async (key, peer = maker) => closing.use(await serve({ peer: partsOf(peer).local }, { key }))
const apiWith = async ({ secret }, peer = maker) =>
  remotePeer({ address: (await peer.status()).remoteApi, token: secret })
const { cid: directory } = await maker.addAll([{ path: 'other', content: 'other' }])

const byRoute = {
  cat: (api, ref) => buffer(api.cat(`${ref}/file`)),
  ls: (api, ref) => Array.fromAsync(api.ls(ref)),
  diff: (api, ref) => Array.fromAsync(api.diff(ref, directory)),
  'diff, as the new side': (api, ref) => Array.fromAsync(api.diff(directory, ref)),
  stat: (api, ref) => api.stat(ref),
  find: (api, ref) => Array.fromAsync(api.find(ref)),
  export: (api, ref) => buffer(api.exportCar(ref)),
  status: (api, ref) => api.status(ref),
  'dag/get': (api, ref) => buffer(api.dag.get(ref)),
  'dir/edit': (api, ref) => api.dir.edit(ref, [{ makeDirectory: 'new' }]),
  'dir/edit, as a link': (api, ref) => api.dir.edit(directory, [{ link: 'taken', target: ref }]),
  'dir/put': (api, ref) => api.dir.put(ref, chunks(Buffer.from('new')), 'new'),
  'pin/add': (api, ref) => api.pinAdd(ref),
  'pin/set': (api, ref) => api.pinSet(ref, { copies: 2 }),
  'pin/rm': (api, ref) => api.pinRemove(ref),
  'pin/restore': (api, ref) => api.pinRestore(ref),
  'name/publish': (api, ref) => api.names.publish(ref, { key: 'www' }),
}

/** The routes that have resolved the REF, whatever they then made of it. */
async function routesThatReach(api, ref) {
  const reaching = []
  for (const [route, call] of Object.entries(byRoute)) {
    const error = await Promise.try(call, api, ref).then(
      () => undefined,
      (error) => error,
    )
    const isRefused = error?.code === 'REF_NOT_FOUND' || /no access to the folder/.test(error?.message)
    if (!isRefused) reaching.push(route)
  }
  return reaching
}

test('every remote route that takes a REF is tried', () => {
  const takesRef = ({ operation }) => ['ref', 'old'].some((name) => name in operation.positional.fields)
  const routes = remoteRoutes.map(narrowed).filter(takesRef)
  assert.deepEqual(
    routes.map(({ operation }) => operation.path).filter((path) => !byRoute[path]),
    [],
  )
})

test('a REF names only the folders of a deploy key, at every admin', async () => {
  for (const peer of [maker, admin])
    for (const key of [bare, withSite])
      for (const ref of ['docs', 'diary', 'https://example.test/name/docs'])
        assert.deepEqual(await routesThatReach(await apiWith(key, peer), ref), [], `${key.name}: ${ref}`)

  await assert.rejects((await apiWith(ofSeventhRelease)).stat('docs'), { code: 'ACCESS_DENIED' })
  assert.equal(await text((await apiWith(withSite, admin)).cat('site/file')), 'in site')
  assert.deepEqual(await routesThatReach(await apiWith(withSite), 'site'), Object.keys(byRoute))
  assert.equal(await text((await apiWith(ordinary)).cat('docs/file')), 'in docs')
})

test("Kubo's RPC, the Pinning Service API and the gateway give it no folder by name", async () => {
  const { remoteApi, gateway } = await maker.status()
  const job = clientOf(remoteApi, withSite.secret)
  await job.add('a key with a folder may still deploy')

  for (const path of ['docs', '/name/docs', '/ipfs/docs', '/ipns/docs', 'https://example.test/name/docs']) {
    for (const call of ['ls?', 'pin/add?', 'files/stat?', 'name/publish?key=www&'])
      await assert.rejects(job.rpc(`${call}arg=${encodeURIComponent(path)}`), `${call}${path}`)
    assert.equal((await job.pins('POST', '', { cid: path })).http, 400)
  }
  assert.equal((await clientOf(gateway, withSite.secret).send('GET', '/name/docs/file')).status, 401)
})

test('over S3 it lists, reads, copies and creates only its own buckets', async () => {
  for (const key of [bare, withSite, ofSeventhRelease]) {
    const client = s3With(key)
    assert.deepEqual((await client.send('GET', '/')).all('Name'), key === withSite ? ['site'] : [])
    for (const request of ['GET /docs', 'GET /docs/file', 'PUT /docs/new', 'DELETE /docs', 'PUT /fresh'])
      assert.equal(await client.outcome(...request.split(' ')), '403 AccessDenied', `${key.name}: ${request}`)
  }

  const client = s3With(withSite)
  assert.equal(await client.outcome('PUT', '/site/copy', '', { 'x-amz-copy-source': '/docs/file' }), '403 AccessDenied')
  assert.equal(await client.outcome('PUT', '/site/page', 'a page'), '200')
})

test('over WebDAV it lists, reads and copies only its own folders, at every admin', async () => {
  for (const peer of [maker, admin])
    for (const key of [bare, withSite]) {
      const dav = await davWith(key, peer)
      const listed = Object.keys(propertiesIn(await dav.send('PROPFIND', '/', { depth: '1' })))
      assert.deepEqual(listed, key === withSite ? ['/', '/site/'] : ['/'])

      assert.equal(await dav.status('GET', '/site/file'), key === withSite ? 200 : 403)
      assert.equal(await dav.status('GET', '/docs/file'), 403)
      assert.equal(await dav.status('COPY', '/docs/file', { destination: `${dav.url}/site/copy` }), 403)
    }
})

test('a private folder that it names is reached over WebDAV, and never by a REF', async () => {
  const key = await maker.keys.create('with-diary', { ...deploying, folders: ['diary'] })

  assert.equal((await (await davWith(key)).send('GET', '/diary/file')).text, 'in diary')
  await assert.rejects((await apiWith(key)).stat('diary'), { code: 'REF_NOT_FOUND' })
})

test('it reaches neither its removed folder, nor a later one of that name', async () => {
  await createFolder('draft')
  const api = await apiWith(await maker.keys.create('with-draft', { ...deploying, folders: ['draft'] }))

  await maker.folders.remove('draft', { yes: true })
  assert.deepEqual(await routesThatReach(api, 'draft'), [])

  await createFolder('draft')
  assert.deepEqual(await routesThatReach(api, 'draft'), [])
})

test('the listing shows its folders, and only a key that publishes has both folders and the API', async () => {
  const listed = await Array.fromAsync(maker.keys.list())
  const foldersOf = ({ id }) => listed.find((key) => key.id === id).folders
  assert.deepEqual([bare, withSite, ofSeventhRelease, ordinary].map(foldersOf), [[], ['site'], [], null])

  await assert.rejects(maker.keys.create('wrong', { api: true, folders: ['site'] }), { code: 'REQUEST_INVALID' })
})
