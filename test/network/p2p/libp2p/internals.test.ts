// A libp2p release that lacks an internal API that potluck uses is reported when the host opens. Every test that opens
// a host checks the installed release.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MultiaddrConnection, Upgrader, UpgraderOptions } from '@libp2p/interface'
import { defaultLogger } from '@libp2p/logger'
import { yamux } from '@libp2p/yamux'
import { checkInternals, type Internals } from '../../../../src/network/p2p/libp2p/internals.ts'

const nothing = () => {}

function internals(): Internals {
  const encrypters = new Map()
  const logger = defaultLogger()
  const muxers = new Map([['yamux', yamux()()]])
  const upgradeOutbound = async (raw: MultiaddrConnection, { muxerFactory }: UpgraderOptions) => ({
    muxer: muxerFactory!.createStreamMuxer(raw),
  })
  const upgrader = { getConnectionEncrypters: () => encrypters, getStreamMuxers: () => muxers, upgradeOutbound }
  const kb = { verify: nothing, toIterable: nothing }
  const kad = {
    routingTable: { kb, remove: nothing, queueRoutingTableUpdate: nothing, safeDispatchEvent: nothing },
    network: { safeDispatchEvent: nothing, _writeMessage: nothing, _writeReadMessage: nothing },
    rpc: { handleMessage: nothing },
    queryManager: { run: nothing },
  }
  return {
    logger,
    upgrader,
    kads: [kad],
    services: {
      identify: { _identify: nothing, handleProtocol: nothing },
      identifyPush: { _push: nothing, sendPushMessage: nothing, handleProtocol: nothing },
    },
    gossip: {
      getMeshPeers: nothing,
      heartbeat: nothing,
      sendRpc: nothing,
      createOutboundStream: nothing,
      handlePeerReadStreamError: nothing,
      removePeer: nothing,
      score: { background: nothing },
    },
  } as unknown as Internals
}

const isTold = (part: string) => (error: Error & { code?: string }) =>
  error.code === 'LIBP2P_CHANGED' && error.message.includes(`'${part}'`) && error.message.includes('npm ci')

test('unchanged internals are accepted', async () => {
  await checkInternals(internals())
})

test('the error names the changed part and says what to do', async () => {
  const parts = internals()
  const without = (part: Partial<Internals>) => checkInternals({ ...parts, ...part })
  const [kad] = parts.kads as [Internals['kads'][number]]
  const table = { ...kad.routingTable, kb: { toIterable: nothing } }
  await assert.rejects(without({ gossip: {} as Internals['gossip'] }), isTold('getMeshPeers'))
  await assert.rejects(without({ kads: [{ ...kad, routingTable: table } as unknown as typeof kad] }), isTold('verify'))
  await assert.rejects(without({ kads: [{ ...kad, queryManager: {} }] }), isTold('run'))
  const upgrader = (change: object) => ({ upgrader: { ...parts.upgrader, ...change } as Upgrader })
  await assert.rejects(without(upgrader({ getConnectionEncrypters: () => new Map() })), isTold('encrypters'))
  await assert.rejects(without(upgrader({ upgradeOutbound: async () => ({ muxer: {} }) })), isTold('ping'))
  await assert.rejects(without(upgrader({ upgradeOutbound: async () => ({}) })), isTold('ping'))
})
