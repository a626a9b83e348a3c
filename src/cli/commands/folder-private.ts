// The confirmation prompt and the messages for making a folder private. The command, `potluck folder set --private`, is
// defined in folder-set.ts.

import * as commands from '../../advice/commands.ts'
import type { Affected, Converted } from '../../api/folder-conversion.ts'
import type { FolderInfo } from '../../api/folders.ts'
import type { PeerFolders } from '../../api/operations.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { askLine } from '../ask.ts'
import type { Output } from '../output.ts'

const lockedText = `the folder's unencrypted copies stay on the machines that store them until its locks expire; see '${commands.folderLocks()}'`

function affectedLine({ kind, name, peerId }: Affected): string {
  if (kind === 'publication') return `  what was published from it stays public until '${commands.unpublish(name)}'`
  if (kind === 'link')
    return `  the link to ${JSON.stringify(name)} on ${peerId} continues to show its content to anybody who has the URL, later files included`

  const where = peerId ? ` on ${peerId}` : ''
  return `  the ${kind} ${JSON.stringify(name)}${where} stops working for this folder`
}

export function consequenceLines({ affected, locked, unasked }: Converted): string[] {
  const lines = affected.map(affectedLine)
  if (locked) lines.push(`  ${lockedText}`)
  if (unasked.length > 0) lines.push(`  links on ${unasked.join(', ')} could not be checked`)

  return lines
}

/**
 * Lists the effects on keys, links and locks, and returns true once the user confirms them. Returns false without
 * asking if there are none. Throws CONFIRMATION_NEEDED if the user declines or there is no terminal.
 */
export async function confirmPrivate(
  { folders, output, signal }: { folders: PeerFolders; output: Output; signal: AbortSignal },
  name: string,
): Promise<boolean> {
  const { conversion } = await folders.set(name, { private: true, dryRun: true, signal })
  if (!conversion?.affected.length && !conversion?.locked) return false

  const listed = [`if ${name} is made private:`, ...consequenceLines(conversion)].join('\n')
  if (!process.stdin.isTTY || !process.stderr.isTTY)
    throw new NodeError('CONFIRMATION_NEEDED', `${listed}\nthere is no terminal to ask on; add --yes to go on`)

  output.warn(listed)
  const answer = await askLine('This cannot be undone. Make it private? [y/N] ', signal)
  if (/^y(es)?$/i.test(answer.trim())) return true
  throw new NodeError('CONFIRMATION_NEEDED', 'not confirmed; the folder is unchanged')
}

export function privateText({ changed, readers }: Converted): string {
  return `is ${changed ? 'now' : 'already'} private, read by ${readers.join(', ')}`
}

/** Reports the effects of making a folder private. With `isListed`, the affected keys and links are not repeated. */
export function sayConverted(
  output: Output,
  name: string,
  conversion: Converted,
  { isListed }: { isListed: boolean },
): void {
  if (!conversion.changed) return

  const { affected, unasked } = conversion
  output.say(
    'the members have already seen this folder unencrypted: making it private cannot take back what they have read or saved',
  )
  output.say(
    conversion.locked
      ? lockedText
      : `the folder's unencrypted copies are deleted once the encrypted ones are proven; see '${commands.folderStatus(name)}'`,
  )

  if (!isListed) {
    for (const item of affected) output.say(affectedLine(item).trim())
  }
  if (affected.some(({ kind }) => kind === 'key' || kind === 'device'))
    output.say(
      `an access key or device can use a private folder only if its key names the folder: ${commands.keyCreateForFolder('KEY', name)}`,
    )
  if (unasked.length > 0)
    output.say(`links on ${unasked.join(', ')} could not be checked; '${commands.linkLs()}' there shows them`)
}

export function convertingLines({ converting }: Pick<FolderInfo, 'converting'>): string[] {
  if (!converting) return []

  const { waitingFor, peers = [], why } = converting
  const texts: Record<typeof waitingFor, string> = {
    access: `the folder was made private, and this machine is waiting for its keys; if they do not arrive, a machine that can read it must run '${commands.folderGrant()}'`,
    move: 'the folder is being made private',
    copies: 'its unencrypted copies stay until the encrypted ones are proven',
    lost: 'its unencrypted copies stay until the files and versions that cannot be read are found, purged or expired',
    machines: `its unencrypted copies stay while the conversion waits for ${peers.join(', ')}`,
  }

  const reason = why === undefined ? '' : `: ${why}`
  return [`  ${texts[waitingFor]}${reason}`]
}
