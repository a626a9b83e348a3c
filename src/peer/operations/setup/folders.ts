// What `setup` does with a directory: it receives the cluster's folder of its name, or becomes a new folder. A folder that this
// machine cannot see does not count as absent.
import { readdir, stat } from 'node:fs/promises'
import { basename } from 'node:path'
import type { HiddenFolder } from '../../../api/folder-access.ts'
import type { Peer } from '../../../api/operations.ts'
import type { SetupChange } from '../../../api/setup.ts'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { shellWord } from '../../../base/shell-word.ts'
import { times } from '../../../core/times.ts'
import { describeError, NodeError } from '../../home/errors.ts'
import { possibleNamesake } from '../folders/hidden-text.ts'

/** Only a terminal has them. */
export interface FolderQuestions {
  /** Whether to share a new folder although a hidden one may have its name. */
  sharesAnyway(name: string, hidden: readonly HiddenFolder[]): Promise<boolean>
  wantsPrivate(name: string): Promise<boolean>
}

type Options = Abortable & { clock: Clock; questions?: FolderQuestions | undefined }

export async function requireDirectory(path: string, mayBeMissing: boolean): Promise<void> {
  const isUsable = await stat(path).then(
    (found) => found.isDirectory(),
    (error) => mayBeMissing && path !== '' && codeOf(error) === 'ENOENT',
  )
  if (!isUsable)
    throw new NodeError('REQUEST_INVALID', `'${path}' is not a directory; mount its disk, or create it first`)
}

/** A running peer of an earlier release reports none. */
export function listHidden(peer: Peer, options: Abortable & { name?: string }): Promise<HiddenFolder[]> {
  return Array.fromAsync(peer.folders.hidden(options)).catch((error: unknown) => {
    if (describeError(error).code === 'PEER_OUTDATED') return []
    throw error
  })
}

/** Files of this machine are never merged into another folder that merely has the same name. */
export async function addFolder(peer: Peer, path: string, options: Options): Promise<SetupChange[]> {
  const [{ clock, signal }, name] = [options, basename(path).normalize('NFC')]
  // A peer that has just started or joined may be about to hear of a grant.
  for (const untilMs = clock.monotonicMs() + times.welcomeMs; ; await sleep(clock, times.welcomeMs / 10, signal)) {
    const hidden = await listHidden(peer, { name, signal })
    const folders = await Array.fromAsync(peer.folders.list({ signal }))
    const namesakes = folders.filter((folder) => folder.name === name)
    const own = folders.find((folder) => folder.path === path)
    if (own && (own.private || own.name !== name || namesakes.length === 1)) return []
    const { findings = [] } = await peer.status({ signal })
    // Its disk is missing, and it opens by itself when that is back.
    if (findings.some(({ cause, folder }) => cause === 'unopened' && folder === name)) return []
    if (namesakes.length === 1) await requireReceivable(path, namesakes[0]!)
    if (namesakes.length > 0) {
      // This refuses an ambiguous name, and lists the folders.
      await peer.folders.open(name, path, { signal })
      return [{ what: 'open', value: path }]
    }
    const isUnmet = findings.some(({ cause }) => cause === 'unmet')
    if ((isUnmet || hidden.length > 0) && clock.monotonicMs() < untilMs) continue
    if (isUnmet && (await isEmpty(path)))
      throw notShared(
        path,
        'this machine has not reached its cluster yet, and does not know its folders. Start a member',
      )
    return [await shareNew(peer, { path, name, hidden }, options)]
  }
}

async function shareNew(
  peer: Peer,
  { path, name, hidden }: { path: string; name: string; hidden: readonly HiddenFolder[] },
  { questions, signal }: Options,
): Promise<SetupChange> {
  // A script may share files whose name merely has the length of a hidden one.
  const mustAsk = questions !== undefined || hidden.some((one) => one.name) || (await isEmpty(path))
  const yes = (hidden.length > 0 && mustAsk) || undefined
  if (yes && !((await stat(path).catch(() => false)) && (await questions?.sharesAnyway(name, hidden))))
    throw notShared(path, possibleNamesake(name, hidden))
  await requireDirectory(path, false)
  const isPrivate = (await questions?.wantsPrivate(name)) || undefined
  const { note } = await peer.folders.share(path, { signal, yes, private: isPrivate })
  return { what: 'share', value: path, ...(note && { why: note }) }
}

const isEmpty = async (path: string): Promise<boolean> => (await readdir(path).catch(() => [])).length === 0

function notShared(path: string, why: string): NodeError {
  return new NodeError(
    'CONFIRMATION_NEEDED',
    `${why}; then repeat the setup. 'potluck folder share ${shellWord(path)} --yes' shares a separate folder instead`,
  )
}

async function requireReceivable(path: string, folder: { name: string; path: string | null }): Promise<void> {
  if (folder.path === null && (await isEmpty(path))) return
  const merge = `, and 'potluck folder open ${shellWord(folder.name)} ${shellWord(path)}' merges the two`
  throw new NodeError(
    'REQUEST_INVALID',
    `the cluster has a folder ${folder.name} already: 'potluck folder share ${shellWord(path)} --name NAME' shares this one apart${folder.path === null ? merge : ''}`,
  )
}
