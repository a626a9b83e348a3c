// What holds for every kind of access key: a paired device, S3 and WebDAV, on one real peer.

import assert from 'node:assert/strict'
import { request } from 'node:http'
import { after, test } from 'node:test'
import sharp from 'sharp'
import { systemClock } from '../../../../src/base/clock.ts'
import { openGateway } from '../../../../src/interfaces/gateway/server.ts'
import { Client, servedCluster } from '../../../interfaces/s3/harness.ts'
import { answerOf, basic, serve } from '../../../interfaces/webdav/served.ts'
import { until } from '../../../twins/until.ts'
import { onLoopback, Phone } from '../../devices/phone.ts'
import { cidOf, namesIn, streamOf } from './content.ts'

const machines = await servedCluster([onLoopback])
const [nas] = machines
const { folders } = nas.peer
const dav = await serve(nas)
after(async () => {
  await dav[Symbol.asyncDispose]()
  await machines[Symbol.asyncDispose]()
})

test('no key changes the ignore rules', async () => {
  const [name, rules] = ['rules', '.potluckignore']
  const copy = `${rules} (conflict of ben, 2026-12-24 18.05.11)`
  await folders.create(name)
  await folders.put(name, 'other', streamOf('*'))
  const atMs = Date.now()
  await until('the clock has moved', () => Date.now() > atMs)
  for (const file of [rules, copy, `${rules}.txt`, `below/${rules}.rtf`, 'spare'])
    await folders.put(name, file, streamOf('secret/'))
  await folders.delete(name, `${rules}.txt`)
  const before = await folders.stat(name)

  const phone = await Phone.pair(nas)
  const codeOf = async (path, args) => {
    const { code, json } = await phone.ask(`folder/${path}`, { name, ...args })
    return code ?? (json.failed?.[0] ?? json.results?.[0].failed)?.code
  }
  for (const [path, args] of [
    ['delete', { file: rules }],
    ['delete', { file: copy }],
    ['delete-many', { files: [`./${rules}`] }],
    ['mv', { from: rules, to: 'moved' }],
    ['mv', { from: 'other', to: '.PotluckIgnore.TXT' }],
    ['move-many', { files: [`below/${rules}.rtf`], to: '' }],
    ['mkdir', { file: `${rules}.rtf/a` }],
    ['settle', { file: copy, keep: 'both' }],
    ['undelete', { files: [`${rules}.txt`] }],
    ['restore', { atMs }],
    ['upload/finish', { files: [{ file: rules, cid: await cidOf('*'), size: 1 }], replace: true }],
  ])
    assert.equal(await codeOf(path, args), 'RULES_PROTECTED', `${path} ${JSON.stringify(args)}`)
  assert.match((await phone.ask('folder/delete', { name, file: rules })).text, /decides which files/)

  assert.equal(await nas.client.outcome('PUT', `/rules/${rules}`, '*'), '403 AccessDenied')
  assert.equal(await nas.client.outcome('DELETE', `/rules/${rules}`), '403 AccessDenied')
  for (const [method, path, destination] of [
    ['PUT', rules],
    ['DELETE', rules],
    ['LOCK', `${rules}.txt`],
    ['MKCOL', `${rules}.txt`],
    ['MOVE', rules, '/rules/moved'],
    ['COPY', 'other', `/rules/${rules}`],
  ]) {
    const lock = '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>'
    const body = method === 'LOCK' ? lock : undefined
    assert.equal(await dav.status(method, `/rules/${path}`, destination && { destination }, body), 403, method)
  }
  assert.deepEqual(await folders.stat(name), before)

  assert.equal((await dav.send('GET', `/rules/${rules}`)).text, 'secret/')
  const later = Date.now()
  await until('the clock has moved', () => Date.now() > later)
  const { json } = await phone.ask('folder/delete-many', { name, files: [rules, 'below', 'spare'] })
  assert.deepEqual(json.done, ['spare'])
  assert.equal(await codeOf('restore', { atMs: later }), undefined)
  assert.ok((await namesIn(folders, name)).includes('spare'))
})

test('no key changes a nested ignore file, not even through its directory', async () => {
  const [name, rules] = ['nested', 'd/sub/.potluckignore']
  for (const folder of [name, 'nested-other']) await folders.create(folder)
  for (const file of ['other', 'plain/a', 'd/a']) await folders.put(name, file, streamOf('*'))
  const atMs = Date.now()
  await until('the clock has moved', () => Date.now() > atMs)
  await folders.put(name, rules, streamOf('*.key'))
  const before = await folders.stat(name)

  const phone = await Phone.pair(nas)
  for (const [path, args] of [
    ['delete', { file: rules }],
    ['delete', { file: 'd' }],
    ['delete-many', { files: ['d'] }],
    ['mv', { from: 'd', to: 'moved' }],
    ['mv', { from: 'other', to: 'plain/.potluckignore' }],
    ['move-many', { files: ['d/sub'], to: 'plain' }],
    ['restore', { atMs }],
    ['upload/finish', { files: [{ file: rules, cid: await cidOf('*'), size: 1 }], replace: true }],
  ]) {
    const { code, json } = await phone.ask(`folder/${path}`, { name, ...args })
    assert.equal(code ?? (json.failed?.[0] ?? json.results?.[0].failed)?.code, 'RULES_PROTECTED', JSON.stringify(args))
  }

  for (const [method, body] of [['PUT', '*'], ['DELETE']])
    assert.equal(await nas.client.outcome(method, `/nested/${rules}`, body), '403 AccessDenied')
  for (const [method, path, destination] of [
    ['PUT', rules],
    ['DELETE', 'd'],
    ['MOVE', 'd', '/nested/moved'],
    ['MOVE', 'd', '/nested-other/d'],
    ['COPY', 'd', '/nested/copied'],
    ['COPY', 'd', '/nested-other/d'],
    ['COPY', 'plain', '/nested/d'],
  ])
    assert.equal(await dav.status(method, `/nested/${path}`, destination && { destination }), 403, `${method} ${path}`)
  assert.deepEqual([await folders.stat(name), await namesIn(folders, 'nested-other')], [before, []])

  await folders.delete(name, rules)
  assert.equal(await dav.status('DELETE', '/nested/d'), 204)
})

test('no way of creating a path makes it too deep', async () => {
  const name = 'deep'
  const path = (levels) => Array(levels).fill('a').join('/')
  await folders.create(name)
  const tooDeep = { code: 'NAME_INVALID', message: /at most \d+ levels/ }
  await assert.rejects(folders.makeDirectory(name, path(513)), tooDeep)
  await assert.rejects(folders.uploadCheck(name, path(513), await cidOf('x'), 1), tooDeep)
  await assert.rejects(folders.put(name, path(2_049), streamOf('x')), tooDeep)
  assert.equal(await nas.client.outcome('PUT', `/deep/b${'/'.repeat(512)}`, 'x'), '400 InvalidArgument')
  assert.equal(await dav.status('MKCOL', `/deep/${path(513)}`), 414)
  await folders.put(name, 'b/c/d', streamOf('x'))
  await assert.rejects(folders.move(name, 'b', path(511)), tooDeep)
  assert.equal((await folders.moveMany(name, ['b'], path(510))).failed[0].code, 'NAME_INVALID')
  // Earlier releases accepted this, and a disk can hold it.
  await folders.put(name, path(514), streamOf('x'))
  await folders.move(name, path(514), 'up')
  assert.deepEqual(await namesIn(folders, name), ['b', 'up'])
})

test('no cache may store private content', async () => {
  await folders.create('diary', { private: true })
  const picture = sharp({ create: { width: 8, height: 8, channels: 3, background: 'red' } })
  const { cid } = await folders.put('diary', 'a.png', streamOf(await picture.png().toBuffer()))
  const phone = await Phone.pair(nas, { folders: ['diary'] })
  const key = await nas.peer.keys.create('diary', { folders: ['diary'] })
  const { reading, routing, links, thumbnails, opening } = nas.peer
  const listener = { host: '127.0.0.1', port: 0, network: 'private', token: 'token' }
  await using gateway = await openGateway({ reading, routing, links, thumbnails, clock: systemClock }, listener)
  opening.servedAt(gateway.address)
  const link = gateway.address + new URL((await links.create('diary/a.png')).url).pathname
  const get = (url) => answerOf(request(url, { agent: false, headers: { authorization: 'Bearer token' } }).end())
  const answers = [
    await get(link),
    await get(`${link}?size=small`),
    await get(`${gateway.address}/ipfs/${cid}`),
    await phone.send(`/file/diary/a.png?cid=${cid}`),
    await phone.send(`/file/diary/a.png?cid=${cid}&size=small`),
    await phone.send('/file/diary/a.png'),
    await dav.send('GET', '/diary/a.png', { authorization: basic(key.name, key.secret) }),
    await new Client({ ...nas.client.endpoint, ...key }).send('GET', '/diary/a.png'),
  ]
  assert.deepEqual(
    answers.map(({ status, outcome, headers }) => `${status ?? outcome} ${headers['cache-control']}`),
    answers.map(() => '200 no-store'),
  )
})
