// The suite that all IPFS blockstores pass, on `peer.blockstore`.
import { registerHooks } from 'node:module'
import { after, afterEach, before, beforeEach, describe, it } from 'node:test'
import { temporary } from './peers.ts'

// The suite expects the globals of its own test runner, and assertions from a toolchain that is not installed.
registerHooks({
  resolve: (name, context, next) =>
    name === 'aegir/chai'
      ? { url: new URL('./suite-words.ts', import.meta.url).href, shortCircuit: true }
      : next(name, context),
})
Object.assign(globalThis, { describe, it, before, after, beforeEach, afterEach })

const { interfaceBlockstoreTests } = await import('interface-blockstore-tests')

describe('the interface of IPFS blockstores', () => {
  const peers = new Map()
  interfaceBlockstoreTests({
    async setup() {
      const peer = await temporary()
      peers.set(peer.blockstore, peer)
      return peer.blockstore
    },
    teardown: (blockstore) => peers.get(blockstore).close(),
  })
})
