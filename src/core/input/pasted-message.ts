// Recognizes tickets and invites in text that has passed through mail or chat programs. An *invite* lets a machine join
// a cluster. A *ticket* lets another person's potluck, a guest, use one shared link. Pure.

import { limits } from '../limits.ts'
import { isIpnsPath } from './pasted-ref.ts'

/**
 * Matches the start of a ticket: `potluckticket`, the format's version, which it captures, and any kind of dash. It
 * does not match a file name after a slash, or the manual's placeholder, which continues with an ellipsis or a quote.
 */
export const ticketStart = /(?<!\/)[Pp]otluckticket(\d+)\s*[\p{Pd}−](?!…|\.\.\.|')/gu

export function hasTicket(message: string): boolean {
  return withoutMarkup(message.slice(0, limits.inviteMessageCharactersMax)).search(ticketStart) >= 0
}

/** Requires the first characters of the payload too, because an ordinary name may begin with the same prefix. */
export function hasInvite(message: string): boolean {
  return /(^|\s)\W?[Pp]otluck(hub)?[12]-[o-q][\w-]{56}/.test(message)
}

/** True if `get` must read its argument as a ticket, if only to explain that it is none. */
export function isForGuest(ref: string, { follow, password }: { follow?: unknown; password?: unknown }): boolean {
  const followsTicket = follow === true && !isIpnsPath(ref)
  return followsTicket || password !== undefined || hasTicket(ref) || hasInvite(ref)
}

/** Quoted-printable's soft line breaks, HTML's optional breaks, and invisible characters. */
const invisibleBreaks = /=\r?\n|<wbr ?\/?>|&shy;|\p{Cf}/gu
/** HTML tags and entities, and escaped spaces, line breaks and `>`. */
const separators = /<\/?(br|p|div|span|code|pre|blockquote)\b[^<>]*>|&(gt|lt|nbsp|quot);|[=%](20|0A|0D|3E)|\\r\\n|\\n/g
/** The start of a quoted line, such as `> `, `| ` or `Anna> `. */
const quoteMarks = /^[ \t]*(\p{L}{1,12}> (?=[\w-])|[>|][>| ]*)/gmu

/** Removes what mail and chat programs add to a text. */
export function withoutMarkup(message: string): string {
  return message.replace(invisibleBreaks, '').replace(separators, '\n').replace(quoteMarks, '')
}
