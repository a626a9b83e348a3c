// Recognizes tickets and invites in text that has passed through mail or chat programs. Pure.
import { limits } from '../limits.ts'

/** Its group is the format's version. A file's name in a path does not match, nor the manual's placeholder. */
export const ticketStart = /(?<!\/)[Pp]otluckticket(\d+)\s*[\p{Pd}−](?!…|\.\.\.|')/gu

export function hasTicket(message: string): boolean {
  return withoutMarkup(message.slice(0, limits.inviteMessageCharactersMax)).search(ticketStart) >= 0
}

/** It takes more than the prefix, with which an ordinary name may begin too. */
export function hasInvite(message: string): boolean {
  return /(^|\s)\W?[Pp]otluck(hub)?[12]-[o-q][\w-]{56}/.test(message)
}

/** True if `get` must read its argument as a ticket, if only to explain that it is none. */
export function isForGuest(ref: string, { follow, password }: { follow?: unknown; password?: unknown }): boolean {
  return follow === true || password !== undefined || hasTicket(ref) || hasInvite(ref)
}

/** Removes quoted-printable breaks, HTML, invisible characters and quote marks such as `> ` and `Anna> `. */
export function withoutMarkup(message: string): string {
  return message
    .replace(/=\r?\n|<wbr ?\/?>|&shy;|\p{Cf}/gu, '')
    .replace(/<\/?(br|p|div|span|code|pre|blockquote)\b[^<>]*>|&(gt|lt|nbsp|quot);|[=%](20|0A|0D|3E)|\\r\\n|\\n/g, '\n')
    .replace(/^[ \t]*(\p{L}{1,12}> (?=[\w-])|[>|][>| ]*)/gmu, '')
}
