// Reads a ticket from stdin, which keeps it out of the shell's history and the list of processes. A pipe may bring a
// whole message around it, and may stay open, as that of a running `send` does.
import { addAbortSignal } from 'node:stream'
import { limits } from '../core/limits.ts'
import { decodeGuestTicket } from '../network/p2p/door/ticket.ts'
import { askLine } from './ask.ts'
import { decodeMessage } from './read-invite.ts'

export async function askTicket(signal: AbortSignal): Promise<string> {
  if (process.stdin.isTTY) return await askLine('Ticket: ', signal)

  let message = ''
  let bytes = Buffer.alloc(0)
  for await (const chunk of addAbortSignal(signal, process.stdin)) {
    bytes = Buffer.concat([bytes, chunk])
    message = decodeMessage(bytes)

    const endedLines = message.slice(0, message.lastIndexOf('\n') + 1)
    if (isWhole(endedLines) || message.length > limits.inviteMessageCharactersMax) break
  }

  return message
}

function isWhole(message: string): boolean {
  try {
    decodeGuestTicket(message)
    return true
  } catch {
    return false
  }
}
