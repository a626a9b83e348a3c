// Helia knows only a DHT server on loopback, and finds and fetches what a private cluster has published.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { measureDag } from '../../../src/content/files/read/dag.ts'
import { Block } from '../../../src/core/block.ts'
import { servedBy } from '../../peer/public/publishing/stranger.ts'
import { bytesOf, clusterOf, eventually, MiB } from '../../twins/cluster.ts'

const installed = existsSync(new URL('./node_modules/helia/package.json', import.meta.url))
const skip = !installed && "Helia is not installed: 'npm run test:interop' does that"

async function startHelia({ clientMode }) {
  const modules = ['tcp', 'noise', 'yamux', 'identify', 'ping', 'kad-dht'].map((name) => `@libp2p/${name}`)
  const names = ['helia', '@helia/libp2p', '@helia/bitswap', ...modules]
  const all = Object.assign({}, ...(await Promise.all(names.map((name) => import(name)))))

  const dht = all.kadDHT({ protocol: '/ipfs/lan/kad/1.0.0', peerInfoMapper: all.passthroughMapper, clientMode })
  const libp2p = {
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [all.tcp()],
    connectionEncrypters: [all.noise()],
    streamMuxers: [all.yamux()],
    services: { identify: all.identify(), ping: all.ping(), dht },
  }
  const helia = all.withBitswap(all.withLibp2pLight(all.createHeliaLight(), libp2p))
  await helia.start()
  return Object.assign(helia, { [Symbol.asyncDispose]: () => helia.stop() })
}

test('Helia finds and fetches published content after the publisher is lost', { skip }, async () => {
  await using dht = await startHelia({ clientMode: false })
  const [bootstrap] = dht.libp2p.getMultiaddrs()
  await using cluster = await clusterOf([
    {},
    { 'public.listen': ['/ip4/127.0.0.1/tcp/0'], 'public.bootstrap': [`${bootstrap}`] },
  ])
  const [laptop, server] = cluster

  laptop.writeAll('site', { film: bytesOf(3 * MiB, 1), 'deep/note': 'text' })
  const { cid, blocks } = await laptop.peer.add(laptop.at('site'))
  await laptop.peer.publish(cid)
  const address = await servedBy(server)
  await laptop.stop()

  await using helia = await startHelia({ clientMode: true })
  await helia.libp2p.dial(bootstrap)
  const options = { signal: AbortSignal.timeout(100_000) }
  await eventually('Helia finds the provider', async () => {
    const providers = await Array.fromAsync(helia.libp2p.contentRouting.findProviders(CID.parse(cid), options))
    return providers.some(({ id }) => address.endsWith(`${id}`))
  })

  const get = async (one) => Block.verify(one, Buffer.concat(await Array.fromAsync(helia.blockstore.get(one, options))))
  assert.equal((await measureDag({ get }, CID.parse(cid))).blocks, blocks)
})
