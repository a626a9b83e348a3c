// On a terminal, asks before forgetting a machine without whose vote strict writes stop. Scripts are not asked.
import * as commands from '../advice/commands.ts'
import type { PreviewInfo } from '../api/pins.ts'
import { NodeError } from '../peer/home/errors.ts'
import { agrees, hasTerminal } from './agree.ts'
import type { OnPeer } from './define.ts'
import { oneLine } from './output.ts'

/** Throws CONFIRMATION_NEEDED if the user declines. */
export async function confirmForget({ peer, signal }: OnPeer, machine: string): Promise<void> {
  if (!hasTerminal()) return

  // The preview fails for a hub or an unknown machine. Neither has a vote, and the command itself reports an error.
  const preview = await peer.status({ preview: `forget=${machine}`, signal }).catch(() => undefined)
  if (!preview?.strict) return

  if (!(await agrees(oneLine(`Without ${machine}, ${strictStopText(preview.strict)}. Forget it?`), signal)))
    throw new NodeError('CONFIRMATION_NEEDED', 'no machine was forgotten')
}

export function strictStopText(state: NonNullable<PreviewInfo['strict']>): string {
  const end = state === 'lost' ? `you run '${commands.recoverAcceptLoss()}'` : 'the other offline machines are back'
  return `S3 and strict writes stop until ${end}`
}
