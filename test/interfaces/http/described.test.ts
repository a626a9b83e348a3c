// Calls each operation of a real peer for a JSON response, as generated clients do, and checks the response against the
// OpenAPI document.
import assert from 'node:assert/strict'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-described-'))
after(() => rm(directory, { recursive: true, force: true }))
const folder = join(directory, 'folder')
await mkdir(join(folder, 'inner'), { recursive: true })
await writeFile(join(folder, 'inner', 'file'), 'content')

const peer = await openPeer({
  home: new Home(join(directory, 'home')),
  online: true,
  doing: 'start',
  flags: { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false },
})
after(() => peer[Symbol.asyncDispose]())
const token = 'a token'
const server = await openApiServer(peer, { host: '127.0.0.1', port: 0, token, version: '1' })
after(() => server[Symbol.asyncDispose]())

interface Described {
  operationId: string
  responses: { 200: { content: Record<string, { schema: object }> }; default: { content: Record<string, object> } }
}

const headers = { authorization: `Bearer ${token}`, accept: 'application/json' }
const described = await (await fetch(`${server.address}/api/v1/openapi.json`, { headers })).json()
const ajv = new Ajv2020({ strict: false, formats: { 'absolute-path': true, binary: true } })
ajv.addSchema(described, 'api')

async function ask(path: string, args: object): Promise<{ status: number; answer: unknown }> {
  const body = JSON.stringify(args)
  const json = { ...headers, 'content-type': 'application/json' }
  const response = await fetch(`${server.address}/api/v1/${path}`, { method: 'POST', headers: json, body })
  const answer = await response.json()
  const pointer = `/api/v1/${path}`.replaceAll('/', '~1')
  const place = response.ok ? '200' : 'default'
  const schema = `api#/paths/${pointer}/post/responses/${place}/content/application~1json/schema`
  const check = ajv.getSchema(schema)
  assert.ok(check, `${path} has no description`)
  assert.ok(check(answer), `${path} answers ${JSON.stringify(answer)}: ${ajv.errorsText(check.errors)}`)
  return { status: response.status, answer }
}

test('every operation answers as it is described', async () => {
  const { answer } = await ask('add', { path: folder })
  const { cid } = answer as { cid: string }
  const calls: Record<string, object> = {
    get: { ref: cid, output: join(directory, 'copy') },
    diff: { old: 'bafkqaaa', new: cid },
    ls: { ref: cid, recursive: true },
    find: { ref: cid },
    'pin/add': { ref: cid, copies: 2 },
    'pin/ls': {},
    'name/set': { name: 'a/b', value: cid },
    'name/get': { name: 'a/b', r: 'one' },
    'name/ls': {},
    'name/history': { name: 'a/b' },
    'name/publish': { ref: cid },
    'name/resolve': { name: peer.identity().peerId },
    'name/rm': { name: 'a/b' },
    'link/ls': {},
    'link/kinds': {},
    status: {},
    members: {},
    peers: {},
    doctor: {},
    'alerts/test': {},
    config: {},
    invite: {},
    rotate: {},
    verify: {},
    'pin/rm': { ref: cid, force: true },
    gc: {},
  }
  for (const [path, args] of Object.entries(calls)) assert.equal((await ask(path, args)).status, 200, path)
  const one = (await ask('status', { ref: cid })).answer
  assert.deepEqual(Object.keys(one as object).includes('error'), true, 'it is pinned no more')
})

test('a failure has an HTTP status and a description', async () => {
  assert.equal((await ask('ls', { ref: 'nobody/knows/it' })).status, 404)
  assert.equal((await ask('ls', {})).status, 400)
  assert.equal((await ask('name/rm', { name: 'nobody/knows/it' })).status, 404)
  assert.equal((await ask('name/get', { name: 'nobody/knows/it' })).status, 404)
  assert.equal((await ask('join', { line: 'nonsense' })).status, 400)
})

test('operations have unique IDs and declare their token scope', () => {
  const { paths } = described as { paths: Record<string, { post: Described & { security: [{ token: string[] }] } }> }
  const ids = Object.values(paths).map(({ post }) => post.operationId)
  assert.equal(new Set(ids).size, ids.length)
  assert.ok(ids.includes('pinAdd') && ids.includes('names_set'))
  assert.deepEqual(paths['/api/v1/rotate']?.post.security, [{ token: ['manage'] }])
  for (const { post } of Object.values(paths)) assert.match(String(post.security[0].token), /^(read|write|manage)$/)
})
