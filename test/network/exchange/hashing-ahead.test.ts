// While other threads hash received blocks, the answers keep their order, and every buffer returns to the pool.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { sleep } from '../../../src/base/clock.ts'
import { varintBytes } from '../../../src/base/frames.ts'
import { BlockMemory } from '../../../src/content/store/block-memory.ts'
import { Block, codecs, sha256Text } from '../../../src/core/block.ts'
import { BlocksSupplier } from '../../../src/network/exchange/blocks-client.ts'
import { VirtualClock } from '../../twins/clock.ts'

const slots = 8

const answers = fc.array(
  fc.record({
    kind: fc.constantFrom('large', 'large', 'large', 'corrupt', 'small', 'missing', 'present'),
    /** Undefined if the block is left to the main thread. */
    hashMs: fc.option(fc.nat(50), { nil: undefined }),
    storeMs: fc.nat(10),
  }),
  { minLength: 1, maxLength: 30, size: 'max' },
)

test('answers are reported in order, and before the end of their stream', async () => {
  await fc.assert(
    fc.property(answers, async (answers) => {
      const clock = new VirtualClock()
      const pool = new BlockMemory(0, (sizeBytes) => new ArrayBuffer(sizeBytes), slots)
      const blocks = answers.map(({ kind }, at) =>
        Block.of(codecs.raw, Buffer.alloc(kind === 'small' ? 9 : 40_000, at)),
      )
      pool.hashThreads = {
        sha256: (bytes) => {
          const { hashMs } = answers[bytes[0]]
          return hashMs === undefined ? undefined : sleep(clock, hashMs).then(() => sha256Text(bytes))
        },
      }

      const wire = answers.map(({ kind }, at) => {
        if (kind === 'missing') return [varintBytes(0)]
        const bytes = Buffer.from(blocks[at].bytes)
        if (kind === 'corrupt') bytes[1] ^= 1
        const head = varintBytes(bytes.byteLength + 1)
        return kind === 'present' ? [head] : [head, bytes]
      })
      const channel = { write: async () => {}, read: () => sleep(clock, 1).then(() => wire.shift()), abort() {} }

      const seen: string[] = []
      const gone = Promise.withResolvers()
      const supplier = new BlocksSupplier(channel, {
        lend: (_cid, sizeBytes) => pool.lend(sizeBytes),
        onPresence: (presences) => seen.push(...presences.map(({ cid }) => `present ${cid}`)),
        onAnswer: async (cid, bytes, memory) => {
          await sleep(clock, answers[seen.length].storeMs)
          if (!bytes) seen.push(`missing ${cid}`)
          else seen.push(`${Block.matching(cid, bytes, memory) ? 'intact' : 'corrupt'} ${cid}`)
        },
        onGone: () => gone.resolve([...seen]),
      })
      for (const [at, { kind }] of answers.entries())
        supplier.ask([blocks[at].cid], kind === 'present' ? 'have' : 'want')

      const outcomeOf = (kind) => (kind === 'large' || kind === 'small' ? 'intact' : kind)
      const expected = answers.map(({ kind }, at) => `${outcomeOf(kind)} ${blocks[at].cid}`)
      assert.deepEqual(await clock.until(gone.promise), expected)
      assert.ok(Array.from({ length: slots }, () => pool.lend(40_000)).every(Boolean), 'all memory is back')
    }),
    { numRuns: 100 },
  )
})
