// Reads a ticket from stdin, which keeps it out of the shell's history and the list of processes. A pipe may bring a
// whole message around it, and may stay open, as that of a running `send` does.
import { createInterface } from 'node:readline'
import { limits } from '../core/limits.ts'
import { decodeGuestTicket } from '../network/p2p/door/ticket.ts'
import { askLine } from './ask.ts'

export async function askTicket(signal: AbortSignal): Promise<string> {
  if (process.stdin.isTTY) return await askLine('Ticket: ', signal)

  let message = ''
  for await (const line of createInterface({ input: process.stdin, signal })) {
    message += `${line}\n`
    if (isWhole(message) || message.length > limits.inviteMessageCharactersMax) break
  }

  signal.throwIfAborted()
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
