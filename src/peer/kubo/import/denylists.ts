// Carries the denylists of a Kubo node over. Its RPC does not give them out, so they are read from the directories in
// which Kubo looks for them.
import { createReadStream } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { LeftBehind } from '../../../api/kubo-import.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { advise } from '../../../base/suggestions.ts'
import type { Reporting } from '../../../core/progress.ts'
import { counted } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import type { ListLine } from '../../node/deny/format.ts'
import { describeLine } from '../../public/deny/list-import.ts'
import type { KuboClient } from './client.ts'
import { rewrittenList } from './kubo-lines.ts'
import { listDirectoriesFor } from './list-places.ts'
import { namedRepo } from './repo.ts'

interface DenylistDeps {
  kubo: KuboClient
  peerId: string
  deny: Pick<Peer['deny'], 'import'>
}

interface DenylistOptions extends Abortable, Reporting {
  repo: string | undefined
  isPublic: boolean
  /** Whether this machine may change the rules. One that may not cannot publish either. */
  mayDeny: boolean
  dryRun: boolean
}

export interface MovedLists {
  notes: string[]
  /** The lines and lists that could not be taken. What they block would be served. */
  left: LeftBehind[]
}

export async function moveDenylists(deps: DenylistDeps, options: DenylistOptions): Promise<MovedLists> {
  const { isPublic, signal, onProgress } = options
  const moved: MovedLists = { notes: [], left: [] }
  const leaving = (label: string) => (error: unknown) => {
    signal?.throwIfAborted()
    moved.left.push({ kind: 'denylist', label, why: sentenceOf(error) })
  }

  const repo = options.repo ?? (await namedRepo(deps, { signal }).catch(useFallback))?.path
  signal?.throwIfAborted()
  if (repo === undefined) {
    if (!isPublic) return moved

    const advice = advise`if it has any, give ${option('repo')} or use '${commands.denyImport()}'`
    const note = String(
      advise`Kubo's denylists cannot be read without its repository, so no lists were read; ${advice}`,
    )
    // The report would say it only when the content is public.
    onProgress?.({ phase: 'looking up', done: 0, unit: 'files', note })
    return { notes: [note], left: [] }
  }

  for (const directory of await listDirectoriesFor(repo)) {
    const paths = await listsIn(directory).catch(leaving(directory))
    for (const path of paths ?? []) await moveList(deps, path, moved, options).catch(leaving(path))
  }

  if (moved.notes.length > 0)
    moved.notes.push(
      'Kubo does not give out a pin that contains a blocked CID; to move one, run Kubo offline, with IPFS_CONTENT_BLOCKING_DISABLE=1',
    )
  return moved
}

async function moveList(
  { deny }: DenylistDeps,
  path: string,
  { notes, left }: MovedLists,
  { mayDeny, dryRun, signal }: DenylistOptions,
): Promise<void> {
  if (!mayDeny)
    throw new NodeError('REQUEST_INVALID', advise`only an admin can import it, with '${commands.denyImport(path)}'`)
  if (!(await stat(path)).isFile()) throw new NodeError('REQUEST_INVALID', 'it is not a file')

  let invalidCount = 0
  let firstInvalid: ListLine | undefined
  const rules = rewrittenList(createReadStream(path), (line) => {
    invalidCount++
    firstInvalid ??= line
  })

  if (dryRun) {
    for await (const _ of rules) signal?.throwIfAborted()
    notes.push(`the denylist ${path} would be imported`)
  } else {
    const { entries, unconfirmed, ...change } = await deny.import(rules, { name: path, signal })
    const imported = `imported the denylist ${path}, with ${counted(entries[0]!.rules!, 'rule')}`
    const silent = unconfirmed.length > 0 ? [`${unconfirmed.join(', ')} did not confirm it`] : []
    notes.push([imported, ...change.notes, ...silent].join('; '))
  }

  if (firstInvalid) {
    const why = `it has ${counted(invalidCount, 'invalid line')}, beginning with ${describeLine(firstInvalid)}`
    left.push({ kind: 'denylist', label: path, why })
  }
}

async function listsIn(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true }).catch((error: unknown) => {
    if (['ENOENT', 'ENOTDIR'].includes(codeOf(error) ?? '')) return []
    throw error
  })

  const lists = entries.filter((entry) => entry.name.endsWith('.deny') && !entry.isDirectory())
  return lists.map(({ parentPath, name }) => join(parentPath, name)).sort()
}
