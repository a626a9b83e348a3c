// `doctor` names a TCP buffer only if the kernel's figures show that it has limited a long link. The figures are those
// of real transfers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bufferChecks } from '../../../src/peer/health/doctor/buffer-check.ts'

const defaults = { tcp_wmem: [4096, 16384, 4194304], tcp_rmem: [4096, 131072, 6291456] }
const sender =
  'skmem:(r0,rb131072,t0,tb4194304,f1142) rtt:400.471/0.246 busy:20692ms rwnd_limited:1916ms(9.3%) sndbuf_limited:7628ms(36.9%) rcv_space:51712 rcv_ssthresh:61020 minrtt:400.204'
const receiver =
  'skmem:(r0,rb6291456,t0,tb1973760,f708) rtt:407.891/3.751 busy:23040ms rcv_space:6152916 rcv_ssthresh:6054920 minrtt:400.164'

function messagesFor(statistics: string, settings = defaults): string[] {
  return bufferChecks({ name: 'nas', statistics, settings }).map(({ message }) => message)
}

test('each end is told to raise its own buffer', () => {
  assert.match(messagesFor(sender).join(), /^[^;]*uploads to nas.*tcp_wmem="4096 16384 33554432"[^;]*$/)
  assert.match(messagesFor(receiver).join(), /^[^;]*downloads from nas.*tcp_rmem="4096 131072 33554432"[^;]*$/)
})

test('nothing is said without evidence', () => {
  const cases = {
    'a short link': sender.replace('minrtt:400.204', 'minrtt:0.3'),
    'a short wait': sender.replace('7628ms', '900ms'),
    'a buffer that can still grow': sender.replace('tb4194304', 'tb1973760'),
    'a link that is slower than the buffer': receiver.replace('rcv_space:6152916', 'rcv_space:3117296'),
    'a window that was lowered': receiver.replace('6152916', '60000').replace('6054920', '60000'),
    'another format': 'ESTAB 0 0',
  }
  for (const [name, statistics] of Object.entries(cases)) assert.deepEqual(messagesFor(statistics), [], name)

  const raised = { ...defaults, tcp_wmem: [4096, 16384, 33554432] }
  assert.deepEqual(messagesFor(sender.replace('tb4194304', 'tb33554432'), raised), [])
  assert.deepEqual(messagesFor(sender, { tcp_wmem: [], tcp_rmem: [] }), [])
})
