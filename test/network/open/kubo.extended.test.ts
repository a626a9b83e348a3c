// The open network against a real Kubo: joining through a peer like the public bootstrap peers, BLAKE content, provider records.

import assert from 'node:assert/strict'
import { Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { digestOf } from '../../../src/core/block.ts'
import { dhtKeys } from '../../../src/core/dht-key.ts'
import type { Host } from '../../../src/network/p2p/host.ts'
import { bytesOf } from '../../twins/cluster.ts'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'
import { addressOf, testHost } from '../p2p/hosts.ts'
import { startKubo, withoutKubo } from './kubo.ts'

const options = { skip: withoutKubo }
const network = { kind: 'open' } as const
const hashes = { 'sha2-256': 0x12, 'sha2-512': 0x13, 'sha3-256': 0x16, 'blake2b-256': 0xb220, blake3: 0x1e }

function cidOf(code: number, text: string): CID {
  return CID.createV1(0x55, Digest.create(code, digestOf(code, Buffer.from(text))!))
}

async function providers(host: Host, cid: CID): Promise<string[]> {
  return await Array.fromAsync(host.dht.findProviders(cid), ({ peer }) => peer)
}

test('a peer joins through an RSA peer behind two levels of /dnsaddr', options, async (t) => {
  await using kubo = await startKubo({ key: 'rsa' })
  assert.match(kubo.id, /^Qm/)
  const [, port] = /tcp\/(\d+)/.exec(kubo.address)!
  const tail = `p2p/${kubo.id}`
  const zone = {
    '_dnsaddr.bootstrap.test': [
      '/dnsaddr/other.bootstrap.test/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N',
      `/dnsaddr/one.bootstrap.test/${tail}`,
    ],
    '_dnsaddr.one.bootstrap.test': [
      `/ip4/127.0.0.1/udp/${port}/quic-v1/${tail}`,
      `/dns4/localhost/tcp/${port}/wss/${tail}`,
      `/dns/localhost/tcp/${port}/${tail}`,
    ],
  }
  t.mock.method(Resolver.prototype, 'resolveTxt', async (name) => zone[name].map((address) => [`dnsaddr=${address}`]))
  await using host = await testHost({ network, bootstrap: [`/dnsaddr/bootstrap.test/${tail}`] })
  await until('Kubo is in the routing table', () => host.dht.size() === 1)
  assert.deepEqual(host.status().unreached, [])
  assert.match(await kubo.run('swarm', 'peers'), new RegExp(host.network.self))
})

test('the program fetches BLAKE content from Kubo, and Kubo fetches it back', options, async () => {
  await using kubo = await startKubo({ key: 'rsa' })
  await using program = await Program.open()
  const peer = await program.start('open', '--network', 'open', '--gateway', '127.0.0.1:0', '--bootstrap', kubo.address)
  const cids: string[] = []
  for (const [seed, hash] of ['blake2b-256', 'blake3'].entries()) {
    const content = bytesOf(1_500_000, seed)
    const cid = await kubo.add(content, '--hash', hash, '--pin=false')
    for (const args of [
      ['get', cid, '-o', program.path(hash)],
      ['pin', 'add', cid],
    ]) {
      const { code, stderr } = await peer.run(...args)
      assert.equal(code, 0, stderr)
    }
    assert.ok(content.equals(await readFile(program.path(hash))))
    cids.push(cid)
  }
  await kubo.run('repo', 'gc')
  await assert.rejects(kubo.run('--offline', 'block', 'stat', cids[0]!))
  await kubo.run('pin', 'add', ...cids)
})

test('provider records of every hash pass between potluck and Kubo, whichever is the server', options, async () => {
  await using kubo = await startKubo()
  await using server = await testHost({ network, bootstrap: [kubo.address] })
  await using provider = await testHost({ network, bootstrap: [kubo.address, addressOf(server)] })
  await until('all know each other', () => server.dht.size() === 2 && provider.dht.size() === 2)
  await until('Kubo knows both', async () => {
    const near = await kubo.run('dht', 'query', kubo.id).catch(() => '')
    return near.includes(server.network.self) && near.includes(provider.network.self)
  })
  const ofKubo: CID[] = []
  for (const [hash, code] of Object.entries(hashes)) {
    for (const holder of [kubo.id, server.network.self]) {
      const cid = cidOf(code, holder)
      await provider.dht.addProviders({ peer: holder, addresses: [] }, dhtKeys(cid.multihash))
      const found = await kubo.run('routing', 'findprovs', '--num-providers', '1', `${cid}`)
      assert.equal(found, provider.network.self, `${hash} at ${holder}`)
    }
    const cid = CID.parse(await kubo.add(hash, '--hash', hash))
    await kubo.run('routing', 'provide', `${cid}`)
    ofKubo.push(cid)
  }
  await using late = await testHost({ network, bootstrap: [kubo.address] })
  await until('the late peer knows Kubo', () => late.dht.size() > 0)
  for (const cid of ofKubo) assert.deepEqual(await providers(late, cid), [kubo.id], `${cid}`)
  await kubo.stop()
  for (const cid of ofKubo) assert.deepEqual(await providers(server, cid), [kubo.id], `${cid} without Kubo`)
})

test('Kubo is dialed over WebSocket, also when its greeting arrives with the upgrade', {
  skip: withoutKubo,
}, async () => {
  await using kubo = await startKubo({ listen: '/ip4/127.0.0.1/tcp/0/ws' })
  for (let dials = 0; dials < 10; dials++) {
    await using host = await testHost({ network: { kind: 'open' }, listen: [] })
    assert.equal(await host.network.connect(kubo.address), kubo.id)
  }
})
