// The content of a reply is in memory that is reused once the next piece is asked for.
import assert from 'node:assert/strict'
import { Writable } from 'node:stream'
import { test } from 'node:test'
import { sendReply } from '../../../src/interfaces/s3/call.ts'

test('a piece has been sent before its memory is reused', async () => {
  const [memory, sent] = [Buffer.alloc(1), []]
  const write = (piece, _, done) => setImmediate(() => done(void sent.push(piece[0])))
  async function* pieces() {
    for (const value of [1, 2, 3]) yield memory.fill(value)
  }
  const response = Object.assign(new Writable({ write }), { headersSent: true })
  await sendReply(response, { content: pieces() }, new AbortController().signal)
  assert.deepEqual(sent, [1, 2, 3])
})
