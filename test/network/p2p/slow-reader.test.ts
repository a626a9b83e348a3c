// A channel with a slow remote reader, in virtual time, on a libp2p stream that the test can block.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Logger } from '@libp2p/interface'
import { AbstractStream } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../../src/core/limits.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { times } from '../../../src/core/times.ts'
import { StreamChannel } from '../../../src/network/p2p/channel.ts'
import { VirtualClock } from '../../twins/clock.ts'

const nothing = () => {}
const log = Object.assign(() => {}, { error: nothing, trace: nothing, newScope: () => log }) as unknown as Logger

/** Sends no more than it is let. */
class StuckStream extends AbstractStream {
  sentBytes = 0
  #letBytes = 0

  constructor() {
    super({ id: '1', log, direction: 'outbound', protocol: '/test' })
  }

  let(bytes: number): void {
    this.#letBytes += bytes
    this.safeDispatchEvent('drain')
  }

  sendData(data: Uint8ArrayList) {
    const sentBytes = Math.min(data.byteLength, this.#letBytes)
    this.#letBytes -= sentBytes
    this.sentBytes += sentBytes
    return { sentBytes, canSendMore: this.#letBytes > 0 }
  }

  sendReset() {}
  sendPause() {}
  sendResume() {}
  async sendCloseWrite() {}
  async sendCloseRead() {}
}

function scene() {
  const clock = new VirtualClock()
  const stream = new StuckStream()
  return { clock, stream, channel: new StreamChannel(stream, 'other' as PeerId, { clock }) }
}

test('a stream is aborted when its reader stalls or reads almost nothing for too long', async () => {
  for (const drip of [0, 100]) {
    const { clock, stream, channel } = scene()
    const written = assert.rejects(channel.write([new Uint8Array(1_000_000)]), /read almost no data/)
    for (let ms = 0; ms < 2 * times.stallMs; ms += 1_000) {
      await clock.advance(1_000)
      stream.let(drip)
    }
    await written
    assert.equal(stream.status, 'aborted')
    assert.ok(channel.gone.aborted)
    assert.equal(stream.writeBufferLength, 0, 'what it did not take is let go')
    assert.equal(clock.pendingTimers, 0)
  }
})

test('a slow reader that keeps making progress is not dropped', async () => {
  const { clock, stream, channel } = scene()
  let done = false
  const written = channel.write([new Uint8Array(1_000_000)]).then(() => {
    done = true
  })
  while (!done) {
    await clock.advance(times.stallMs / 2)
    stream.let(limits.stallBytes)
  }
  await written
  assert.equal(stream.sentBytes, 1_000_000)
  assert.ok(clock.monotonicMs() > 10 * times.stallMs)
  assert.equal(clock.pendingTimers, 0)
})

test('a write that is aborted half-way ends the stream, since half a message is worse than none', async () => {
  const { clock, stream, channel } = scene()
  const stop = new AbortController()
  const written = assert.rejects(channel.write([new Uint8Array(1_000_000)], stop), /enough/)
  stream.let(1_000)
  await clock.settle()
  stop.abort(new Error('enough'))
  await written
  assert.equal(stream.status, 'aborted')
})
