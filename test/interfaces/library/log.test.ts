// What the logger of an application receives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { logLevels } from '../../../src/base/log.ts'
import { createPeer } from '../../../src/index.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'

/** `write` logs a sentence at each level, as a component does, and returns what the application has received. */
async function loggingPeer(t, settings = {}) {
  let received = {}
  const log = Object.fromEntries(
    logLevels.map((level) => [level, (line) => Object.assign(received, { [level]: line })]),
  )
  const peer = await createPeer({ temporary: true, log, ...settings })
  t.after(() => peer.close())

  const write = (sentence = 'event') => {
    received = {}
    for (const level of logLevels) partsOf(peer).local.rpc.deps.log[level](sentence)

    return received
  }

  return { peer, write }
}

test('an application gets every level until log.level is set', async (t) => {
  const { peer, write } = await loggingPeer(t)
  assert.deepEqual(Object.keys(write()), logLevels)

  await peer.config('log.level', 'info')
  await assert.rejects(peer.config('log.level', 'loud'), { code: 'CONFIG_INVALID' })
  assert.deepEqual(Object.keys(write()), ['error', 'warn', 'info'])

  await peer.config('log.level', 'DEBUG')
  assert.deepEqual(Object.keys(write()), logLevels)
})

test('log.level is an option, and each event is one printable line', async (t) => {
  const { write } = await loggingPeer(t, { 'log.level': 'error' })

  assert.deepEqual(write('grüße\r\n\x1b[2K\x85\u2028\u202e'), {
    error: 'grüße\\u000d\\u000a\\u001b[2K\\u0085\\u2028\\u202e',
  })
})
