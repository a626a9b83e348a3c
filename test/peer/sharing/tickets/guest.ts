// A guest without a peer, and one that speaks the protocol by hand.
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { encodeQuestion } from '../../../../src/network/exchange/blocks-protocol.ts'
import { decodeGuestTicket, encodeGuestTicket } from '../../../../src/network/p2p/door/ticket.ts'
import { Home } from '../../../../src/peer/home/home.ts'
import { getByTicket } from '../../../../src/peer/sharing/tickets/guest/get.ts'
import { guestDepsOf, Visit } from '../../../../src/peer/sharing/tickets/guest/visit.ts'

export const dialing = { clock: systemClock, log: silentLog, random: systemRandom }
export const visitOf = (ticket, password) => new Visit(dialing, ticket, password)
export const altered = (ticket, change) => encodeGuestTicket({ ...decodeGuestTicket(ticket), ...change })

/** As if the owner were behind a NAT. */
export const throughHub = (ticket) =>
  altered(ticket, { addresses: decodeGuestTicket(ticket).addresses.filter((address) => address.includes('/p2p/')) })

export async function fetchTo(output, ticket, options = {}) {
  return await getByTicket(await guestDepsOf(new Home(`${output}.no-home`)), ticket, { output, ...options })
}

/** Whether the owner admits to the block, or sends it. */
export async function gives({ channel, reader }, question, cid) {
  await channel.write([encodeQuestion(question, [cid])])
  const head = await reader.varint()
  if (question !== 'have' && head > 1) await reader.exact(head - 1)
  return head > 0
}

/** Begins a `send`, which ends when the result is disposed of. */
export async function sending(peer, path, options) {
  const results = peer.send(path, options)
  const { value } = await results.next()
  return { ...value, results, [Symbol.asyncDispose]: () => results.return() }
}
