// Real clients against a cluster: kubo-rpc-client, and the `ipfs` command with a Kubo daemon that knows only loopback.
import assert from 'node:assert/strict'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { bytesOf, clusterOf, eventually } from '../../twins/cluster.ts'
import { serve, token } from './client.ts'

const noLibrary =
  !existsSync(new URL('./node_modules/kubo-rpc-client', import.meta.url)) &&
  "kubo-rpc-client is not installed: run 'npm ci --prefix test/interfaces/kubo'"

const cluster = await clusterOf([{ copies: 2, 'pins.origins': true }, { copies: 2 }])
const [a, b] = cluster
const api = await serve(a)
const { secret } = await a.peer.keys.create('clients')
after(async () => {
  await api[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const env = { ...process.env, IPFS_PATH: a.at('kubo'), IPFS_TELEMETRY: 'off' }
const noCommand = spawnSync('ipfs', ['version'], { env }).error && "Kubo's 'ipfs' is not on the PATH"
const all = (results) => Array.fromAsync(results)
const hasCopies = (cid) => eventually('two members hold it', async () => (await b.peer.status(`${cid}`)).held === 2)

test('kubo-rpc-client', { skip: noLibrary }, async () => {
  const { create } = await import('kubo-rpc-client')
  const ipfs = create({ url: api.address, headers: { authorization: `Bearer ${secret}` } })
  assert.equal(`${(await ipfs.id()).id}`, a.id)
  assert.match((await ipfs.version()).commit, /potluck/)
  const hello = await ipfs.add('hello\n')
  assert.equal(`${hello.cid}`, 'QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN')
  const content = bytesOf(3_000_000, 1)
  let shownBytes = 0
  const options = { cidVersion: 1, wrapWithDirectory: true, progress: (bytes) => (shownBytes = bytes) }
  const { cid } = (await all(ipfs.addAll([{ path: 'a dir/large', content }], options))).at(-1)
  assert.equal(shownBytes, content.length)
  await hasCopies(cid)
  assert.deepEqual(Buffer.concat(await all(ipfs.cat(`${cid}/a dir/large`, { offset: 5 }))), content.subarray(5))
  assert.equal((await all(ipfs.ls(cid)))[0].type, 'dir')
  assert.ok(Buffer.concat(await all(ipfs.get(cid))).length > content.length)
  assert.equal((await all(ipfs.refs(cid, { recursive: true }))).length, 14)
  const block = await ipfs.block.put(Buffer.from('a block'))
  assert.equal(`${Buffer.from(await ipfs.block.get(block))}`, 'a block')
  assert.equal((await ipfs.block.stat(block)).size, 7)
  await ipfs.pin.add(block, { name: 'named' })
  assert.equal((await all(ipfs.pin.ls({ paths: [block], names: true })))[0].name, 'named')
  await ipfs.pin.rm(block)
  await assert.rejects(ipfs.pin.rm(block), /not pinned/)
  assert.equal(`${(await all(ipfs.dag.import([ipfs.dag.export(cid)])))[0].root.cid}`, `${cid}`)
  const { name } = await ipfs.name.publish(`/ipfs/${cid}`)
  assert.deepEqual(await all(ipfs.name.resolve(name)), [`/ipfs/${cid}`])
  assert.equal((await ipfs.key.list())[0].id, name)
  await ipfs.swarm.connect(b.peer.identity().addresses[0])
  assert.equal(`${(await ipfs.swarm.peers())[0].peer}`, b.id)
  await all(ipfs.routing.provide(cid))
  assert.equal((await all(ipfs.routing.findProvs(cid, { numProviders: 1 })))[0].providers.length, 1)
  await all(ipfs.repo.gc())
  assert.ok((await ipfs.repo.stat()).repoSize > content.length)
  assert.ok((await ipfs.bitswap.stat()).dataSent > 0)
  await assert.rejects(ipfs.add('x', { chunker: 'rabin' }), /chunker/)
})

const kubo = async (...args) => (await promisify(execFile)('ipfs', args, { env, timeout: 60_000 })).stdout.trim()
const potluck = (...args) =>
  kubo('--api', `/ip4/127.0.0.1/tcp/${new URL(api.address).port}`, '--api-auth', secret, ...args)

async function startKubo(t) {
  await kubo('init', '--empty-repo', '--profile', 'test')
  const config = JSON.parse(readFileSync(a.at('kubo/config'), 'utf8'))
  const loopback = '/ip4/127.0.0.1/tcp/0'
  const isolated = {
    Bootstrap: [],
    Discovery: { MDNS: { Enabled: false } },
    AutoConf: { Enabled: false },
    AutoTLS: { Enabled: false },
    Routing: { Type: 'none', DelegatedRouters: [] },
    Ipns: { DelegatedPublishers: [] },
    DNS: { Resolvers: {} },
    Plugins: { Plugins: { telemetry: { Disabled: true } } },
    Addresses: { Swarm: [loopback], API: loopback, Gateway: [] },
    Swarm: { DisableNatPortMap: true },
  }
  writeFileSync(a.at('kubo/config'), JSON.stringify({ ...config, ...isolated }))
  const daemon = spawn('ipfs', ['daemon'], { env })
  const closed = once(daemon, 'close')
  t.after(() => {
    daemon.kill('SIGKILL')
    return closed
  })
  let output = ''
  for (const stream of [daemon.stdout, daemon.stderr]) stream.on('data', (text) => (output += text))
  await eventually('Kubo is ready', () => output.includes('Daemon is ready') || daemon.exitCode !== null)
  assert.equal(daemon.exitCode, null, output)
}

test('the ipfs command', { skip: noCommand }, async (t) => {
  await startKubo(t)
  const content = bytesOf(700_000, 2)
  a.write('tree/sub dir/large', content)
  a.write('tree/.hidden', 'hidden')
  let cid = ''
  for (const flags of ['-H --cid-version=1', '-w --trickle -s size-1000', '--preserve-mode --preserve-mtime']) {
    const add = ['add', '-rQ', ...flags.split(' '), a.at('tree')]
    cid = await potluck(...add)
    assert.equal(cid, await kubo(...add), flags)
  }
  await hasCopies(cid)
  for (const command of ['ls -l', 'refs -re', 'dag stat -p=false', 'block stat', 'pin ls'])
    assert.equal(await potluck(...command.split(' '), cid), await kubo(...command.split(' '), cid), command)
  await potluck('get', '-o', a.at('got'), cid)
  assert.deepEqual(a.read('got/sub dir/large'), content)
  await assert.rejects(potluck('refs', cid, `${cid}/missing`), /there is no 'missing'/)

  const remote = await kubo('add', '-Q', a.write('remote', bytesOf(900_000, 3)))
  await kubo('pin', 'remote', 'service', 'add', 'potluck', api.address, token)
  await kubo('pin', 'remote', 'add', '--service=potluck', '--name=remote', remote)
  assert.equal((await b.peer.status(remote)).held, 2)
  assert.equal(await kubo('pin', 'remote', 'ls', '--service=potluck'), `${remote}\tpinned\tremote`)
  await kubo('pin', 'remote', 'rm', '--service=potluck', '--name=remote')
  assert.equal(await kubo('pin', 'remote', 'ls', '--service=potluck'), '')
})
