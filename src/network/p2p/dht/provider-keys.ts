// Lets this peer's DHT server keep provider records for every kind of multihash. kad-dht decodes the key of
// ADD_PROVIDER and GET_PROVIDERS as a CID, which succeeds only for SHA-256 because such a multihash is also a CIDv0.
// For any other hash, kad-dht resets the stream. It indexes provider records by multihash, so handing it the key
// wrapped in a CIDv1 is enough.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { codecs } from '../../../core/block.ts'
import { dhtKeyBytesMax, isSha256Key } from '../../../core/dht-key.ts'
import type { KadRpc } from '../libp2p/internals.ts'

export function acceptAllMultihashes(rpc: KadRpc): void {
  const handle = rpc.handleMessage.bind(rpc)

  rpc.handleMessage = async (peer, message) => {
    const { type, key } = message
    const isAboutProviders = type === 'ADD_PROVIDER' || type === 'GET_PROVIDERS'
    const wrappedKey = isAboutProviders && key && wrapInCid(key)
    if (!wrappedKey) return await handle(peer, message)

    const answer = await handle(peer, { ...message, key: wrappedKey })
    if (!answer) return undefined

    // That answer lists the servers nearest to the wrapping CID. Replace them with the servers nearest to the original
    // key, which the lookup needs.
    const nearestAnswer = await handle(peer, { ...message, type: 'FIND_NODE' })
    return { ...answer, key, closer: nearestAnswer?.closer ?? [] }
  }
}

/** The key as a CIDv1. Undefined if it needs no wrapping (SHA-256), or is too long or malformed. */
function wrapInCid(key: Uint8Array): Uint8Array | undefined {
  if (isSha256Key(key) || key.byteLength > dhtKeyBytesMax) return undefined

  try {
    return CID.createV1(codecs.raw, Digest.decode(key)).bytes
  } catch {
    return undefined
  }
}
