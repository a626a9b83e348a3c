// Unmodified Helia as a peer of an open potluck network. It knows only one hub, which finds providers and relays in both directions.
import { withBitswap } from '@helia/bitswap'
import { withLibp2pLight } from '@helia/libp2p'
import { unixfs } from '@helia/unixfs'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { identify, identifyPush } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
import { webSockets } from '@libp2p/websockets'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createHeliaLight } from 'helia'
import { CID } from 'multiformats/cid'

/** @param {string} hub */
async function startHelia(hub) {
  const helia = withBitswap(
    withLibp2pLight(createHeliaLight(), {
      // With a reservation at the hub, peers can dial this page.
      addresses: { listen: [`${hub}/p2p-circuit`] },
      transports: [webSockets(), circuitRelayTransport({ reservationCompletionTimeout: 30_000 })],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      connectionGater: { denyDialMultiaddr: (address) => !`${address}`.startsWith(hub) },
      // potluck closes connections that answer no ping.
      services: { identify: identify(), identifyPush: identifyPush(), ping: ping() },
    }),
  )
  await helia.start()
  return helia
}

/**
 * @param {string} hub its WebSocket address, with its peer ID
 * @param {string} routing the base URL of its routing API
 */
export async function connect(hub, routing) {
  // libp2p allows a fixed five seconds for dialing the hub, which a slow device can exceed with its first handshake.
  const helia = await startHelia(hub).catch(() => startHelia(hub))
  const files = unixfs(helia)

  /** @param {{ ID: string }} provider */
  async function dial({ ID }) {
    const connection = await helia.libp2p.dial(multiaddr(hub.endsWith(ID) ? hub : `${hub}/p2p-circuit/p2p/${ID}`))
    if (connection.limits) throw new Error(`The hub relays no content for ${ID}. Add it to the hub's relay.peers.`)
  }

  return {
    /** Helia verifies each block against its CID. @param {string} text */
    async fetchFile(text) {
      const cid = CID.parse(text)
      if (!(await helia.blockstore.has(cid))) {
        const response = await fetch(new URL(`/routing/v1/providers/${cid}`, routing), { cache: 'no-store' })
        if (!response.ok) throw new Error(`The hub answers with status ${response.status}.`)
        const { Providers } = await response.json()
        await Promise.any(Providers.map(dial)).catch(({ errors }) => {
          throw errors[0] ?? new Error('The hub knows no provider of this CID.')
        })
      }
      const chunks = await Array.fromAsync(files.cat(cid, { signal: AbortSignal.timeout(300_000) }))
      return new Blob(/** @type {BlobPart[]} */ (chunks))
    },

    /** It is kept in memory, and offered while the page is open. @param {Blob} file */
    async offer(file) {
      return String(await files.addBytes(new Uint8Array(await file.arrayBuffer())))
    },
  }
}
