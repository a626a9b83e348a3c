// Every operation and route as a paired device, on a real peer. A new operation needs a decision here.
import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { silentLog } from '../../../src/base/log.ts'
import { FilesError } from '../../../src/content/files/errors.ts'
import { describeError } from '../../../src/peer/home/errors.ts'
import { folderRules } from '../../../src/peer/operations/devices/allowlist.ts'
import { deviceError } from '../../../src/peer/operations/devices/errors.ts'
import { Cluster } from '../../twins/cluster.ts'
import { content, onLoopback, Phone } from './phone.ts'

const machines = new Cluster()
after(() => machines[Symbol.asyncDispose]())
const nas = await machines.start('nas', onLoopback)
const { peer } = nas
nas.write('photos/beach.txt', 'sand')
await peer.folders.share(nas.at('photos'))
await peer.folders.create('taxes')
await peer.folders.create('diary', { private: true })
const taxes = await peer.folders.put('taxes', 'beach return.txt', content('income'))
await peer.folders.put('diary', 'beach day.txt', content('dear diary'))
await peer.names.set('beach name', 'value')
await peer.wait({ folder: 'photos' })
await peer.folders.put('photos', 'a', content('a'))
const writer = await Phone.pair(nas, { folders: ['photos'] })
const reader = await Phone.pair(nas, { folders: ['photos'], readOnly: true })

/** Who may call it, its arguments besides the folder, and the error of a call that is allowed and fails. In the order of the calls. */
type Row = ['read' | 'write' | 'list', object?, string?]

const claim = { file: 'copy', cid: taxes.cid, size: taxes.size }

const allowed: Record<string, Row> = {
  status: ['list'],
  usable: ['list'],
  search: ['list', { words: 'beach' }],
  'folder/ls': ['list'],
  'folder/status': ['read'],
  'folder/files': ['read'],
  'folder/browse': ['read', { sort: 'name', limit: 10 }],
  'folder/stat': ['read', { file: 'beach.txt' }],
  'folder/read': ['read', { file: 'beach.txt' }],
  'folder/thumbnail': ['read', { file: 'beach.txt' }, 'NO_THUMBNAIL'],
  'folder/zip': ['read'],
  'folder/versions': ['read'],
  'folder/diff': ['read', { sinceMs: 0 }],
  'folder/mv': ['write', { from: 'a', to: 'b' }],
  'folder/settle': ['write', { file: 'b', keep: 'both' }, 'FOLDER_PATH_UNKNOWN'],
  'folder/restore': ['write', { file: 'b', atMs: Date.now() + 3_600_000 }],
  'folder/delete': ['write', { file: 'b' }],
  'folder/undelete': ['write', { files: ['b'] }],
  'folder/mkdir': ['write', { file: 'album' }],
  'folder/move-many': ['write', { files: ['b'], to: 'album' }],
  'folder/delete-many': ['write', { files: ['album', 'none'] }],
  'folder/upload/check': ['write', claim],
  'folder/upload/write': ['write', { ...claim, offset: 0, content: 'income' }],
  'folder/upload/cancel': ['write', claim],
  'folder/upload/finish': ['write', { files: [claim] }],
}

const denied = `
  add get cat stat ls diff find export import dag/put dag/put-all dag/get dir/edit dir/put pin/add pin/set pin/rm pin/restore pin/ls pin/orphans gc verify wait
  peers connect members machines leave forget recover invite role join join/preview invite/preview setup/apply rotate doctor config stop stop/check ui
  name/get name/set name/rm name/ls name/watch name/history name/policy name/policies name/publish name/resolve
  ipns/watch ipns/create ipns/import ipns/export ipns/ls ipns/restore ipns/rm
  folder/put folder/places folder/grant folder/revoke folder/key folder/recover folder/select folder/pause folder/resume
  folder/create folder/share folder/open folder/set folder/scan folder/merge folder/accept folder/revert folder/purge folder/rm folder/close
  folder/snapshot folder/snapshot/ls folder/snapshot/rm folder/locks folder/hidden folder/dismiss
  kit/create kit/ls kit/check kit/confirm kit/revoke kit/restore
  key/create key/ls key/keep key/rm link link/kinds link/ls link/rm activity content space settings
  send send/to follow/ls follow/rm publish publish/all publish/ls unpublish provide import/kubo
  deny/add deny/rm deny/ls deny/import
  add/files add/files/preview browse/open browse/stat browse/ls browse/read browse/zip browse/providers
  setup risk service/status service/install service/remove alerts/test alerts/dismiss disk/add disk/ls mount/add mount/ls mount/remove disk/remove
`
  .trim()
  .split(/\s+/)

const secrets = [nas.directory, 'taxes', 'diary', 'beach name', '127.0.0.1', nas.id]
const leaksIn = (text: string) => secrets.filter((secret) => text.includes(secret))

test('every operation has a decision, and every rule an operation', () => {
  const declared = listOperations(operations).map(({ operation }) => operation.path)
  assert.deepEqual([...Object.keys(allowed), 'events', ...denied].sort(), declared.sort())
  for (const [path, { use, args }] of Object.entries(folderRules)) {
    const { allows, positional, options } = listOperations(operations).find(
      (one) => one.operation.path === path,
    )!.operation
    const fields = { ...positional.fields, ...(options as object) }
    assert.deepEqual([use, Object.keys(fields)[0]], [allows, 'name'], path)
    for (const name of args) assert.ok(fields[name] && fields[name].format !== 'absolute-path', `${path} ${name}`)
  }
})

for (const [kind, phone] of Object.entries({ 'read-only': reader, 'read-write': writer }))
  test(`every operation as a ${kind} device`, async () => {
    for (const [path, [use, args, failure]] of Object.entries(allowed)) {
      const { code, text } = await phone.ask(path, { ...args, ...(use !== 'list' && { name: 'photos' }) })
      assert.equal(code, use === 'write' && phone === reader ? 'ACCESS_DENIED' : failure, `${path}: ${text}`)
      assert.deepEqual(leaksIn(text), [], path)
    }
    for (const path of denied.filter((one) => !allowed[one]))
      assert.equal((await phone.ask(path, { name: 'photos' })).code, 'ACCESS_DENIED', path)
  })

test('no operation reaches another folder, however it is named, or tells whether it exists', async () => {
  const diary = (await Array.fromAsync(peer.folders.list())).find(({ name }) => name === 'diary').id
  const others = ['taxes', 'diary', diary, 'missing', './taxes', 'taxes/', 'photos/../taxes', nas.at('photos'), '']
  for (const [path, [use, args]] of Object.entries(allowed))
    for (const name of use === 'list' ? [] : path === 'folder/files' ? others : others.slice(0, 2)) {
      const { json } = await writer.ask(path, { ...args, name })
      assert.equal(json.error?.message, `this device has no access to a folder '${name}'`, `${path} ${name}`)
    }
  const { results } = (await writer.ask('folder/upload/finish', { name: 'photos', files: [claim] })).json
  assert.equal(results[0].failed.code, 'UPLOAD_UNKNOWN', 'a CID alone brings no content')
  assert.equal((await writer.send('/file/taxes/beach%20return.txt')).status, 403)
  assert.equal((await writer.send(`/file/photos/beach.txt?cid=${taxes.cid}`)).status, 404)
  assert.equal((await writer.send('/file/photos/../taxes/beach%20return.txt')).status, 404)
  assert.equal((await writer.ask('folder/mv', { name: 'photos', from: 'beach.txt', to: '../taxes/x' })).status, 422)
})

test('a device reads the versions of a renamed file, and lists the deleted files', async () => {
  const first = await peer.folders.put('photos', 'draft', content('first'))
  await peer.folders.put('photos', 'draft', content('second'))
  await peer.folders.move('photos', 'draft', 'final')

  assert.equal((await reader.send(`/file/photos/final?cid=${first.cid}`)).text, 'first')
  assert.equal((await reader.send(`/file/photos/final?cid=${taxes.cid}`)).status, 404)

  await peer.folders.delete('photos', 'final')
  const { text } = await reader.ask('folder/versions', { name: 'photos', deleted: true })
  assert.match(text, /"final"/)
  assert.doesNotMatch(text, /"draft"/)
})

test('arguments that reach the machine are refused', async () => {
  const output = nas.at('restored')
  const refused = {
    'folder/restore': { name: 'photos', atMs: Date.now(), output },
    'folder/status': { name: 'photos', disk: true },
    status: { ref: taxes.cid },
  }
  for (const [path, args] of Object.entries(refused)) assert.equal((await writer.ask(path, args)).status, 403, path)
  assert.equal(existsSync(output), false)
  const byFullPath = await writer.ask('folder/versions', { name: 'photos', file: nas.at('photos/beach.txt') })
  assert.equal(byFullPath.code, 'REQUEST_INVALID')
})

test("the owner's routes do not exist, and nothing but the page is served without credentials", async () => {
  const gets = [
    '/metrics',
    '/health',
    '/api/v1/openapi.json',
    '/pins',
    `/routing/v1/providers/${taxes.cid}`,
    `/ipfs/${taxes.cid}`,
    '/link/x',
  ]
  const stranger = Phone.at(nas, writer.origin)
  for (const path of gets) assert.equal((await writer.send(path)).status, 403, path)
  for (const path of ['/session', '/api/v0/id', '/pins']) assert.equal((await writer.post(path, {})).status, 403, path)
  for (const path of [...gets, '/api/v1/events', '/file/photos/beach.txt'])
    assert.equal((await stranger.send(path)).status, 401, path)
  assert.equal((await stranger.ask('folder/ls')).status, 401)
  assert.match((await stranger.send('/')).text, /<html data-device/)
})

test('lists, search and events show only the folders of the device', async () => {
  assert.deepEqual(
    (await reader.ask('folder/ls')).json.map(({ name, path }) => [name, path]),
    [['photos', null]],
  )
  assert.deepEqual(
    (await reader.ask('folder/status')).json.map(({ name }) => name),
    ['photos'],
  )
  assert.deepEqual(
    (await reader.ask('search', { words: 'beach' })).json.map(({ ref }) => ref),
    ['photos/beach.txt'],
  )
  const seen = new Map<string, string>()
  const events = await reader.stream('/api/v1/events')
  let topic = ''
  for await (const line of createInterface({ input: events })) {
    if (line.startsWith('event: ')) topic = line.slice(7)
    if (line.startsWith('data: ')) seen.set(topic, line)
    if (seen.has('status') && seen.has('folders')) break
  }
  events.destroy()
  assert.deepEqual([...seen.keys()].sort(), ['folders', 'status'])
  assert.match(seen.get('folders')!, /"photos".*"copiesWithAway":\d,"groups":\d+,"holders":\[\]\}/)
  assert.deepEqual(leaksIn([...seen.values()].join()), [])
})

test('a private folder is reached only if it is named', async () => {
  const [everyday, trusted] = [await Phone.pair(nas), await Phone.pair(nas, { folders: ['diary'] })]
  assert.deepEqual((await everyday.ask('folder/ls')).json.map(({ name }) => name).sort(), ['photos', 'taxes'])
  assert.equal((await everyday.send('/file/diary/beach%20day.txt')).status, 403)
  assert.equal((await trusted.send('/file/diary/beach%20day.txt')).text, 'dear diary')
  assert.deepEqual(
    (await trusted.ask('folder/status')).json.map(({ name, readers }) => [name, readers]),
    [['diary', undefined]],
  )
  await peer.folders.create('later')
  assert.equal((await everyday.ask('folder/files', { name: 'later' })).status, 403)
})

test('errors do not name paths of the machine', async () => {
  const { text: why } = await reader.ask('folder/thumbnail', { name: 'photos', file: 'beach.txt' })
  assert.match(why, /not a picture in a supported format/)
  const full = describeError(deviceError(new FilesError('DISK_FULL', `no room in ${nas.directory}`), silentLog))
  assert.deepEqual([full.http, /no space left/.test(full.message), leaksIn(full.message)], [507, true, []])
  assert.deepEqual(leaksIn(deviceError(new TypeError(nas.directory), silentLog).message), [])
  rmSync(nas.at('photos'), { recursive: true })
  await peer.folders.scan('photos').catch(() => {})
  for (const path of ['folder/status', 'folder/browse'])
    assert.deepEqual(leaksIn((await writer.ask(path, { name: 'photos' })).text), [], path)
  await peer.folders.pause('photos')
  const { code, text } = await writer.ask('folder/upload/check', { name: 'photos', ...claim })
  assert.deepEqual([code, leaksIn(text)], ['FOLDER_PAUSED', []])
  const { readOnly } = (await writer.ask('folder/browse', { name: 'photos' })).json
  assert.equal(readOnly, 'this folder cannot be changed through this machine now')
})
