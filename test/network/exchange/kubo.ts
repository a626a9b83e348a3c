// Simulates Kubo's Bitswap: it opens a stream for each message, never sends an empty block, and keeps a want until it
// is served or canceled, even after answering DONT_HAVE.
import { ByteReader } from '../../../src/base/frames.ts'
import type { Block } from '../../../src/core/block.ts'
import { keyOfBlock } from '../../../src/core/block.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import type { Channel } from '../../../src/core/ports.ts'
import {
  bitswapProtocol,
  blockPart,
  messageOf,
  type Part,
  presencePart,
  readMessage,
} from '../../../src/network/exchange/bitswap-message.ts'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import type { Line, PeerTwin } from '../../twins/network.ts'
import type { World } from './world.ts'

export class KuboTwin {
  readonly network: PeerTwin
  readonly #blocks = new Map<string, Block>()
  /** Who wants what. */
  readonly wanted = new Map<string, PeerId>()
  blocksSent = 0

  private constructor(network: PeerTwin) {
    this.network = network
  }

  /** Every search of the world finds it. */
  static async join(world: World, name: string, blocks: Block[], line: Partial<Line> = {}): Promise<KuboTwin> {
    const kubo = new KuboTwin(world.network.join(name, line))
    for (const block of blocks) kubo.#blocks.set(keyOfBlock(block.cid), block)
    await kubo.network.handle(bitswapProtocol, { streamsMax: 1_024 }, (channel) => kubo.#hear(channel))
    world.others.push(kubo.network)
    return kubo
  }

  /** It got a block, and sends it to whoever wanted it. */
  async add(block: Block): Promise<void> {
    this.#blocks.set(keyOfBlock(block.cid), block)
    const peer = this.wanted.get(keyOfBlock(block.cid))
    if (peer) await this.#send(peer, block)
  }

  async #hear(channel: Channel): Promise<void> {
    const reader = new ByteReader((options) => channel.read(options))
    for (;;) {
      const frame = await reader.frame(exchangeLimits.bitswapMessageBytesMax)
      if (!frame) return await channel.close()
      for (const said of readMessage(frame)) {
        if (!('want' in said)) continue
        const { cid, cancel, sendDontHave } = said.want
        const name = keyOfBlock(cid)
        if (cancel) this.wanted.delete(name)
        else this.wanted.set(name, channel.peer)
        const block = this.#blocks.get(name)
        if (cancel || block?.bytes.byteLength === 0) continue
        if (block) void this.#send(channel.peer, block)
        else if (sendDontHave) void this.#say(channel.peer, presencePart(cid, false))
      }
    }
  }

  async #send(peer: PeerId, { cid, bytes }: Block): Promise<void> {
    this.wanted.delete(keyOfBlock(cid))
    this.blocksSent++
    await this.#say(peer, blockPart(cid, bytes))
  }

  async #say(peer: PeerId, part: Part): Promise<void> {
    const channel = await this.network.open(peer, [bitswapProtocol])
    await channel.write(messageOf([part]))
    await channel.close()
  }
}
