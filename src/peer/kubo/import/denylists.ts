// Carries the denylists of a Kubo node over. Its RPC does not give them out, so they are read from the directories in
// which Kubo looks for them.
import { readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { advise } from '../../../base/suggestions.ts'
import { counted } from '../../../core/units.ts'
import { NodeError } from '../../home/errors.ts'
import type { KuboClient } from './client.ts'
import { namedRepo } from './repo.ts'

interface DenylistDeps {
  kubo: KuboClient
  peerId: string
  deny: Pick<Peer['deny'], 'import'>
}

interface DenylistOptions extends Abortable {
  repo: string | undefined
  isPublic: boolean
  /** Whether this machine may change the rules. One that may not cannot publish either. */
  mayDeny: boolean
  dryRun: boolean
}

/** Returns the notes for the report. Throws if a list cannot be read, since its content would become public. */
export async function moveDenylists(deps: DenylistDeps, options: DenylistOptions): Promise<string[]> {
  const { isPublic, mayDeny, dryRun, signal } = options
  const repo = options.repo ?? (await namedRepo(deps, { signal }).catch(useFallback))?.path
  signal?.throwIfAborted()
  if (repo === undefined) {
    const advice = advise`if it has any, give ${option('repo')} or use '${commands.denyImport()}'`
    return isPublic ? [String(advise`Kubo's denylists cannot be read from here; ${advice}`)] : []
  }

  const notes: string[] = []
  for (const path of await listsFor(repo)) {
    if (!mayDeny)
      notes.push(`the denylist ${path} stays behind; an admin can import it with '${commands.denyImport(path)}'`)
    else if (dryRun) notes.push(`the denylist ${path} would be imported`)
    else notes.push(...(await moveList(deps, path, { signal })))
  }

  if (notes.length > 0)
    notes.push(
      'Kubo does not give out a pin that contains a blocked CID; to move one, run Kubo offline, with IPFS_CONTENT_BLOCKING_DISABLE=1',
    )
  return notes
}

async function moveList({ deny }: DenylistDeps, path: string, { signal }: Abortable): Promise<string[]> {
  // Kubo skips invalid lines too.
  const importing = deny.import(path, { name: path, skipInvalid: true, signal })
  const { entries, notes, unconfirmed } = await importing.catch((cause: unknown) => {
    signal?.throwIfAborted()
    throw new NodeError(
      'REQUEST_INVALID',
      `no content was imported, because of the denylist ${path}: ${sentenceOf(cause)}`,
      { cause },
    )
  })

  const silent = unconfirmed.length > 0 ? [`${unconfirmed.join(', ')} did not confirm it`] : []
  return [
    [`imported the denylist ${path}, with ${counted(entries[0]!.rules!, 'rule')}`, ...notes, ...silent].join('; '),
  ]
}

async function listsFor(repo: string): Promise<string[]> {
  // The repository is usually in the home directory of the user that runs Kubo.
  const configHomes = ['/etc', join(dirname(repo), '.config'), process.env.XDG_CONFIG_HOME]
  const shared = configHomes.flatMap((home) => (home ? [join(home, 'ipfs', 'denylists')] : []))
  const lists: string[] = []

  for (const directory of new Set([...shared, join(repo, 'denylists')])) {
    const names = await readdir(directory, { recursive: true }).catch((cause: unknown) => {
      if (codeOf(cause) === 'ENOENT') return []
      throw new NodeError('REQUEST_INVALID', `Kubo's denylists cannot be read: ${sentenceOf(cause)}`, { cause })
    })
    for (const name of names.sort()) if (name.endsWith('.deny')) lists.push(join(directory, name))
  }
  return lists
}
