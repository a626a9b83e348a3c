// The questions about folders that `setup`, `invite`, `ui --pair` and `folder share` ask on a terminal. The default
// answer never grants access. A *hidden* folder is a private one that this machine cannot read.

import { readdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { basename, join } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { HiddenFolder } from '../../api/folder-access.ts'
import type { ListedFolder } from '../../api/folders.ts'
import type { SetupChange } from '../../api/setup.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { untilGap } from '../../core/inconclusive.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { withDownloadConsent } from '../../peer/operations/folders/downloads.ts'
import { hiddenText, possibleNamesake } from '../../peer/operations/folders/hidden-text.ts'
import type { FolderQuestions } from '../../peer/operations/setup/folders.ts'
import { agrees, hasTerminal, isInteractive } from '../agree.ts'
import type { OnPeer } from '../define.ts'
import { oneLine } from '../output.ts'

export function folderQuestions({ peer, output, signal }: OnPeer): FolderQuestions {
  return {
    async sharesAnyway(name: string, hidden: readonly HiddenFolder[]) {
      output.warn(oneLine(String(possibleNamesake(name, hidden))))
      return (await agrees('Create a separate folder of that name instead?', signal)) === true
    },
    downloads: (sentence) => agrees(oneLine(`${sentence}. Continue?`), signal),
    async wantsPrivate(name) {
      const members = await Array.fromAsync(peer.members({ signal }))
      if (!members.some(({ role, state }) => role === 'storage' && state === 'joined')) return false

      const question = `Only private folders get a copy at your friend's. Make ${name} private? Other machines then need a grant to read it.`
      return (await agrees(oneLine(question), signal, { byDefault: true })) === true
    },
  }
}

/**
 * On a terminal, asks for confirmation if a private folder that this machine cannot read may have the same name.
 * Returns the `yes` option for creating the folder: true if the user has confirmed, undefined if nothing was asked.
 * Throws CONFIRMATION_NEEDED if the user declines.
 */
export async function confirmNewFolder(on: OnPeer, name: string): Promise<true | undefined> {
  const hidden = isInteractive() ? await Array.fromAsync(on.peer.folders.hidden({ name, signal: on.signal })) : []
  if (hidden.length === 0) return undefined
  if (await folderQuestions(on).sharesAnyway(name, hidden)) return true
  throw new NodeError('CONFIRMATION_NEEDED', 'no folder was created')
}

/** Like `confirmNewFolder`, before removing a folder whose files do not all stay in directories. */
export async function confirmRemoval({ peer, signal }: OnPeer, name: string): Promise<true | undefined> {
  if (!hasTerminal()) return undefined

  const { loss } = await peer.folders.remove(name, { dryRun: true, signal })
  if (loss === undefined) return undefined
  if (await agrees(oneLine(`${loss}. Remove the folder?`), signal)) return true
  throw new NodeError('CONFIRMATION_NEEDED', 'the folder was not removed')
}

/**
 * Runs `attempt`. If that would download files from a cloud service, asks the user first; with `yes`, prints a warning
 * instead of asking. Throws DOWNLOAD_NEEDED if the user declines.
 */
export function confirmDownload<T>(on: OnPeer, yes: unknown, attempt: (download?: boolean) => Promise<T>): Promise<T> {
  const announce = async (sentence: string): Promise<boolean> => {
    on.output.warn(oneLine(sentence))
    return true
  }
  return withDownloadConsent(attempt, yes ? announce : folderQuestions(on).downloads)
}

/** Asks for each folder whether `recipient` should get access, and returns the chosen IDs; none without a terminal. */
export async function choosePrivate(
  folders: readonly ListedFolder[],
  recipient: string,
  signal: AbortSignal,
): Promise<string[]> {
  if (!isInteractive()) return []

  const chosen: string[] = []
  for (const { name, id } of folders) {
    const isAmbiguous = folders.some((other) => other.name === name && other.id !== id)
    const label = isAmbiguous ? `${name} (${id})` : name
    if (await agrees(oneLine(`Give ${recipient} access to the private folder ${label}?`), signal)) chosen.push(id!)
  }

  return chosen
}

/**
 * After a join, offers to open each readable private folder at ~/NAME, if there is a terminal and that directory is
 * missing or empty. For a folder that stays closed, prints the command that opens it.
 */
export async function offerGranted({ peer, output, signal }: OnPeer): Promise<SetupChange[]> {
  const changes: SetupChange[] = []
  const listed = untilGap(peer.folders.list({ signal }), (gap) => output.warn(sentenceOf(gap)))

  for (const folder of await Array.fromAsync(listed)) {
    const isOpenHere = folder.files !== null
    if (!folder.private || isOpenHere) continue

    const opened = await offerToOpen({ peer, output, signal }, folder)
    if (opened) {
      changes.push({ what: 'open', value: opened.path })
    } else {
      const command = commands.folderOpen(folder.name, 'DIRECTORY')
      output.say(oneLine(`this machine can read the private folder ${folder.name}; '${command}' puts it on this disk`))
    }
  }

  await sayHidden({ peer, output, signal })
  return changes
}

/** Opens a folder at ~/NAME if the user agrees. Undefined if it was not offered, was declined, or failed to open. */
async function offerToOpen({ peer, output, signal }: OnPeer, folder: ListedFolder) {
  const path = join(homedir(), basename(folder.name))
  // Never offer a dot directory: another machine chose the name, and programs execute files from such directories.
  const mayOffer = isInteractive() && !basename(path).startsWith('.') && (await isUnused(path))
  if (!mayOffer) return undefined

  const isWanted = await agrees(oneLine(`Put the folder ${folder.name} in ${path}?`), signal, { byDefault: true })
  if (!isWanted) return undefined

  try {
    return await peer.folders.open(folder.id!, path, { signal })
  } catch (error) {
    output.warn(sentenceOf(error))
    return undefined
  }
}

export async function sayHidden({ peer, output, signal }: OnPeer): Promise<void> {
  const hidden = await Array.fromAsync(peer.folders.hidden({ signal }))
  if (hidden.length > 0) output.say(oneLine(hiddenText(hidden)))
}

const isUnused = (path: string): Promise<boolean> =>
  readdir(path).then(
    (names) => names.length === 0,
    (error: unknown) => codeOf(error) === 'ENOENT',
  )
