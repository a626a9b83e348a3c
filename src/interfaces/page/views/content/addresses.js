// The page's addresses for content. A REF is part of the address. A ticket is a secret, so the tab keeps it, and the
// address has only a random name for it. The choice to ask outside the cluster is kept in the tab too, so that a link
// from another site cannot make it.
import { decoded, to } from '../../place.js'

/** True for what may be a ticket or an invite, in whatever message. The peer decides what it really is. */
export const isSecret = (/** @type {string} */ text) => /potluck(ticket|hub)?\d+\s*[\p{Pd}−]/iu.test(text)

/** True for text that is meant to be opened, not searched for. */
export const isAddress = (/** @type {string} */ text) =>
  isSecret(text) || /\b(Qm|baf|k51)\w{40}|ip[fn]s[:/.]/i.test(text)

export const addressOfRef = (/** @type {string} */ ref) => to('content', 'at', ref)

/** @param {string} text */
export function addressOfPasted(text) {
  if (!isSecret(text)) return addressOfRef(withoutEscapes(text))

  const name = crypto.getRandomValues(new Uint32Array(2)).join('')
  sessionStorage.setItem(`potluck.ticket.${name}`, text)
  return to('content', 'ticket', name)
}

/**
 * The peer takes the path of `ipfs://` literally, as a shell user types it. In a browser it is a URL.
 * @param {string} text
 */
function withoutEscapes(text) {
  const [url] = /^ip[fn]s:\/\/[^?#]*/.exec(text) ?? []
  return url === undefined ? text : decoded(url)
}

/** Null in any other tab than the one into which it was pasted. */
export const ticketNamed = (/** @type {string} */ name) => sessionStorage.getItem(`potluck.ticket.${name}`)

export const mayAskOutside = (/** @type {string} */ ref) => sessionStorage.getItem(`potluck.outside.${ref}`) !== null

export const allowAskingOutside = (/** @type {string} */ ref) => sessionStorage.setItem(`potluck.outside.${ref}`, '')
