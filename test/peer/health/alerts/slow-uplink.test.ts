// An alert over a connection that takes a second to open, to a name whose other address does not work.
import assert from 'node:assert/strict'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { realAlertPorts } from '../../../../src/peer/health/alerts/delivery.ts'

test('an address is not given up while its handshake is on the way', async (t) => {
  await using server = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const addresses = [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ]
  t.mock.method(dns, 'lookup', (_name, _options, done) => setImmediate(done, null, addresses))
  const tcp = Object.getPrototypeOf(server._handle)
  const { connect } = tcp
  const { mock } = t.mock.method(tcp, 'connect', function (request, ...rest) {
    const { oncomplete } = request
    request.oncomplete = (...result) => setTimeout(oncomplete, 1_000, ...result)
    return connect.call(this, request, ...rest)
  })
  await realAlertPorts({ hasDesktop: false }).heartbeat(`http://alerts.test:${server.address().port}/`, {})
  assert.equal(mock.callCount(), 1)
})
