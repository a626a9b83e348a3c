// Reads the invite for `potluck join` or `setup` from the arguments or from stdin, and checks its format before a home
// directory is created.
import { addAbortSignal } from 'node:stream'
import { encodingOf } from '../base/text-file.ts'
import { limits } from '../core/limits.ts'
import { isRendezvous } from '../core/rendezvous.ts'
import { NetError } from '../network/p2p/errors.ts'
import type { Context } from './context.ts'

/** Throws INVITE_INVALID. */
export async function readInvite(
  words: string[],
  context: Context,
): Promise<{ line: string; isHub: boolean; hasRendezvous: boolean }> {
  const { decodeInvite } = await import('../network/p2p/secrets/invite.ts')
  const line = words.join() === '-' ? await readStdin(context) : words.join(' ')

  const invite = decodeInvite(line)
  const hasRendezvous = [...invite.addresses, ...(invite.further ?? [])].some(isRendezvous)
  return { line, hasRendezvous, isHub: 'key' in invite && invite.key.kind === 'hub' }
}

async function readStdin({ output, signal }: Context): Promise<string> {
  if (process.stdin.isTTY) output.say('paste the invite, then press Enter and Ctrl-D')

  let bytes = Buffer.alloc(0)
  for await (const chunk of addAbortSignal(signal, process.stdin)) {
    bytes = Buffer.concat([bytes, chunk])
    if (bytes.length > 4 * limits.inviteMessageCharactersMax)
      throw new NetError('INVITE_INVALID', 'this text is too long: paste only the invite')
  }

  return decodeMessage(bytes)
}

/** Decodes a message around an invite or a ticket. Invalid bytes garble only the message, since the code is ASCII. */
export function decodeMessage(bytes: Buffer): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes)
}
