// Tickets and the messages of guests come from strangers, through programs that mangle text.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as dagCbor from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { Block, codecs } from '../../../../src/core/block.ts'
import { hasInvite, isForGuest } from '../../../../src/core/input/pasted-message.ts'
import { decodeGuestTicket, encodeGuestTicket } from '../../../../src/network/p2p/door/ticket.ts'
import { withChecksum } from '../../../../src/network/p2p/secrets/checked-text.ts'
import { decodeInvite, encodeInvite, encodeRoleInvite } from '../../../../src/network/p2p/secrets/invite.ts'
import { harmless, localNameOf } from '../../../../src/peer/sharing/tickets/guest/target.ts'
import {
  attributeLists,
  fileHeaders,
  guestAnswers,
  guestRequests,
  pathLists,
  receipts,
} from '../../../../src/peer/sharing/tickets/messages.ts'

const peer = '12D3KooWKXWiLghzrKwQZfZdEUDz5jtmjBrsKnzB4Q9SvHqYRERN'
const { cid: root } = Block.of(codecs.raw, Buffer.from('content'))
const addresses = ['/ip4/127.0.0.1/tcp/4101', `/dns4/hub.example/tcp/443/tls/ws/p2p/${peer}`]
const fields = { peer, secret: 'a'.repeat(26), addresses, root, expiresMs: 5 }
const ticket = encodeGuestTicket(fields)

const value = fc.letrec((tie) => ({
  any: fc.oneof(
    fc.nat(),
    fc.integer(),
    fc.string(),
    fc.uint8Array(),
    fc.constantFrom(null, true, root, peer, 'blocks', 'shown'),
    fc.array(tie('any'), { maxLength: 6 }),
  ),
})).any
const encoded = fc.oneof(fc.uint8Array(), value.map(dagCbor.encode))

function readsOrRefuses(read, code) {
  try {
    read()
  } catch (error) {
    assert.equal(error.code, code, error.stack)
  }
}

test('a ticket is read from a wrapped and quoted message', async () => {
  const layouts = fc.tuple(fc.integer({ min: 20, max: 90 }), fc.constantFrom('\n', '\r\n> ', '=\r\n', '<br>', '\u200b'))
  await fc.assert(
    fc.property(layouts, ([width, between]) => {
      const message = `Hi! Run potluck get "${ticket.match(new RegExp(`.{1,${width}}`, 'g')).join(between)}".\nBye`
      assert.ok(isForGuest(message, {}))
      assert.equal(encodeGuestTicket(decodeGuestTicket(message)), ticket)
    }),
  )
})

test('every cut and every changed character is refused', () => {
  for (let at = 'potluckticket1-'.length; at < ticket.length; at++)
    for (const rest of ['', (ticket[at] === 'A' ? 'B' : 'A') + ticket.slice(at + 1)])
      assert.throws(() => decodeGuestTicket(ticket.slice(0, at) + rest), { code: 'TICKET_INVALID', message: /damaged/ })

  assert.throws(() => decodeGuestTicket(`${ticket} ${encodeGuestTicket({ ...fields, secret: 'b' })}`), /several/)
  assert.throws(() => decodeGuestTicket(ticket.replace('1-', '2-')), /update potluck/)
})

test('any body with a valid checksum is read or refused', async () => {
  const nearlyRight = fc.tuple(fc.nat(4), fc.oneof(value, fc.array(fc.uint8Array())))
  const bodies = fc.oneof(
    encoded,
    nearlyRight.map(([at, wrong]) => dagCbor.encode([peer, 's', [], null, null].with(at, wrong))),
  )
  const read = (body) => decodeGuestTicket(`potluckticket1-${withChecksum(body, 'potluckticket')}`)

  await fc.assert(
    fc.property(bodies, (body) => readsOrRefuses(() => read(body), 'TICKET_INVALID')),
    { numRuns: 3_000 },
  )
})

test('any message of the protocol is read or refused', async () => {
  for (const kind of [guestRequests, guestAnswers, pathLists, attributeLists, fileHeaders, receipts])
    await fc.assert(
      fc.property(encoded, (bytes) => readsOrRefuses(() => kind.decode(bytes), 'LINK_UNAVAILABLE')),
      { numRuns: 1_000 },
    )
})

test('tickets and invites explain each other, and a name is neither', () => {
  assert.throws(() => decodeInvite(ticket), { code: 'INVITE_INVALID', message: /potluck get TICKET/ })

  const invites = [
    ...['member', 'hub'].map((kind) =>
      encodeInvite({ key: { kind, bytes: new Uint8Array(32) }, generation: 0, addresses: [] }),
    ),
    encodeRoleInvite({ token: new Uint8Array(16), role: 'member', addresses }),
  ]
  for (const invite of invites)
    assert.throws(() => decodeGuestTicket(`Here: ${invite}`), /invite, not a ticket.*potluck join/)

  assert.equal(hasInvite('potluck1-photos/2026'), false)
  assert.equal(isForGuest(`notes/${ticket}.txt`, {}), false)
})

test('a sender chooses neither a path nor a hidden name, nor dangerous permissions', async () => {
  const names = fc.string({ unit: fc.constantFrom('.', '/', '\\', '\0', '\x1b', '-', 'a') })
  await fc.assert(fc.property(names, (name) => assert.match(localNameOf({ name, root }), /^\w[\w.-]*$/)))

  assert.equal(harmless({ mode: 0o6777 }, { isFolder: false }).mode, 0o775)
  assert.equal(harmless({ mode: 0 }, { isFolder: true }).mode, 0o700)
})
