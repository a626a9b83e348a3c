// A peer of the open network, which asks a public host for blocks in every way that the protocols have.
import { CID } from 'multiformats/cid'
import { systemClock } from '../../../../src/base/clock.ts'
import { ByteReader } from '../../../../src/base/frames.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Scope } from '../../../../src/base/scope.ts'
import { keyOfBlock } from '../../../../src/core/block.ts'
import { bitswapProtocol, messageOf, readMessage, wantPart } from '../../../../src/network/exchange/bitswap-message.ts'
import { blocksProtocol, encodeQuestion } from '../../../../src/network/exchange/blocks-protocol.ts'
import { newIdentity } from '../../../../src/network/p2p/identity.ts'
import { openHost } from '../../../../src/network/p2p/open-host.ts'
import { eventually } from '../../../twins/cluster.ts'
import { MemoryTable } from '../../../twins/table.ts'

export const serving = { 'public.listen': ['/ip4/127.0.0.1/tcp/0'] }
export const listAt = (machine) => Array.fromAsync(machine.peer.publishList())

/** Waits until a member serves everything that is published, and returns its public address. */
export async function servedBy(machine) {
  await eventually('everything is served', async () =>
    (await listAt(machine)).every(({ servers }) => servers.includes(machine.id)),
  )
  return (await listAt(machine))[0].addresses[0]
}

export async function strangerAt(address) {
  const host = await openHost(
    { clock: systemClock, random: systemRandom, log: silentLog, datastore: new MemoryTable() },
    { identity: newIdentity(), listen: [], bootstrap: [], network: { kind: 'open' }, mdns: false, upnp: false },
  )
  await using scope = new Scope()
  const { network } = scope.use(host)
  const awaited = new Map()
  await network.handle(bitswapProtocol, { streamsMax: 8 }, async (channel) => {
    const reader = new ByteReader(() => channel.read())
    while (!(await reader.atEnd()))
      for (const { block, presence } of readMessage(await reader.frame(8 << 20)))
        if (block ?? presence) awaited.get(keyOfBlock((block ?? presence).cid))?.(block !== undefined || presence.have)
  })

  const peer = await network.connect(address)
  const bitswap = await network.open(peer, [bitswapProtocol])
  const blocks = await network.open(peer, [blocksProtocol])
  const reader = new ByteReader(() => blocks.read())

  async function overBitswap(cid, type) {
    const answer = new Promise((resolve) => awaited.set(keyOfBlock(cid), resolve))
    await bitswap.write(messageOf([wantPart({ cid, type, cancel: false, sendDontHave: true })]))
    return await answer
  }

  async function overBlocks(cid, question) {
    await blocks.write([encodeQuestion(question, [cid])])
    const size = await reader.varint()
    if (size > 1 && question === 'want') await reader.exact(size - 1)
    return size > 0
  }

  const closing = scope.move()
  return {
    broadcast: host.broadcast,
    protocols: () => network.connected()[0].protocols,
    /** How many of the four kinds of request give or admit the block. */
    async ask(given) {
      const cid = CID.asCID(given) ?? CID.parse(given)
      const answers = [
        await overBlocks(cid, 'have'),
        await overBlocks(cid, 'want'),
        await overBitswap(cid, 'have'),
        await overBitswap(cid, 'block'),
      ]
      return answers.filter(Boolean).length
    },
    [Symbol.asyncDispose]: () => closing.close(),
  }
}
