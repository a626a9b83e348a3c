// What the listeners take from a request's headers and address.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clientOf } from '../../../src/core/client-address.ts'
import { headersForOwner } from '../../../src/interfaces/gateway/links/web-headers.ts'
import { parseContentRequest } from '../../../src/interfaces/gateway/request.ts'
import { accepts, acceptsGzip } from '../../../src/interfaces/http/accept.ts'

test('a type or an encoding is accepted only if it is named, and not with q=0', () => {
  assert.ok(accepts('image/png, Text/HTML; charset=utf-8; q=0.1', 'text/html'))
  for (const accept of [undefined, '*/*', 'text/*', 'text/html;q=0']) assert.ok(!accepts(accept, 'text/html'), accept)

  assert.ok(acceptsGzip({ 'accept-encoding': 'br, gzip;q=0.5' }))
  for (const header of [undefined, '*', 'gzip; q=0.0']) assert.ok(!acceptsGzip({ 'accept-encoding': header }), header)
})

test('the gateway takes the format with the highest weight, and its parameters', () => {
  const accept = 'application/vnd.ipld.raw;q=0.5, application/vnd.ipld.car; Version=1; dups="y"'
  const { format, parameters } = parseContentRequest('/ipfs/bafkqaaa', accept)!
  assert.deepEqual([format, Object.fromEntries(parameters)], ['car', { version: '1', dups: 'y' }])
})

test("a hub passes on only the link's cookie", () => {
  const headers = headersForOwner({ cookie: 'a=foreign; potluck-link=b%0d%0a; c=foreign' })
  assert.deepEqual(headers, [{ name: 'cookie', value: 'potluck-link=b%0D%0A' }])
})

test('an IPv6 client is its /64 network', () => {
  for (const address of ['2001:db8::1', '2001:db8:0:0:1:2:3:4']) assert.equal(clientOf(address), '2001:db8:0:0')
  assert.equal(clientOf('fe80::1%br-lan'), clientOf('fe80::2%br-lan'))
  for (const address of ['192.0.2.1', '::ffff:192.0.2.1', '']) assert.equal(clientOf(address), address)
})
