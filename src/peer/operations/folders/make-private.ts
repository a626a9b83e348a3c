// `folder set NAME --private`: the checks before a plain folder is made private, and what the user has to confirm.
// src/folders/conversion does the work.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Affected, Converted } from '../../../api/folder-conversion.ts'
import type { PeerKeys } from '../../../api/operations.ts'
import { sleep } from '../../../base/clock.ts'
import { CodedError, sentenceOf } from '../../../base/errors.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Reporting } from '../../../core/progress.ts'
import { times } from '../../../core/times.ts'
import { walkBlocks } from '../../../core/walk.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { isInForce, stateLocksSince } from '../../../folders/locks/state-locks.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { readersOf } from '../../../folders/private/access.ts'
import { NodeError } from '../../home/errors.ts'
import { plainLinks } from '../../links/plain-links.ts'
import type { Components } from '../../node/assemble.ts'
import { catchUp } from '../../node/catch-up.ts'
import { linksAt, type PlainLink } from '../../node/link-lists.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { listRecords, publicationOf } from '../../publishing/record.ts'
import { type AccessDeps, ownRecoveryKey } from './access.ts'
import { requireFlag } from './arguments.ts'
import { lockedOf } from './locked.ts'

export interface MakePrivateDeps extends AccessDeps, Pick<OnlineDeps, 'store' | 'linksOf'> {
  keys: Pick<PeerKeys, 'list'>
}

interface Options extends Reporting {
  yes?: boolean | undefined
  dryRun?: boolean | undefined
  signal: AbortSignal
}

/** `isAlone`: no other setting is to be changed. Throws REQUEST_INVALID. */
export function requireConversionOptions(
  options: Partial<Record<'private' | 'yes' | 'dryRun', unknown>>,
  { isAlone }: { isAlone: boolean },
): void {
  for (const flag of ['private', 'yes', 'dryRun'] as const) requireFlag(flag, options[flag])

  if (options.private === false)
    throw new NodeError(
      'REQUEST_INVALID',
      'a private folder cannot be changed to a non-private folder; share a copy under another name',
    )
  if (options.dryRun && !(options.private && isAlone))
    throw new NodeError('REQUEST_INVALID', 'dryRun can only be used with private, and with no other setting')
}

/** Throws ROLE_REFUSED, FOLDER_UNKNOWN, UPGRADE_NEEDED, CONFIRMATION_NEEDED, DISK_FULL and FOLDER_PAUSED. */
export async function makePrivate(deps: MakePrivateDeps, name: string, options: Options): Promise<Converted> {
  const folders = deps.needFolders()
  const online = deps.needOnline()
  const { signal } = options

  // Refresh the member list, so that a member that has just joined is granted access too.
  await catchUp(online, deps.clock, signal)
  folders.plain.guard.requireRight('makePrivate')

  const readersIn = (id: string): PeerId[] => readersOf(online.components, id).map(({ peer }) => peer)
  const privateFolder = await folders.privateOf(name, { signal })
  if (privateFolder) {
    if (!options.dryRun) await folders.conversions.resume(privateFolder, { signal })
    return { changed: false, readers: readersIn(privateFolder.id), affected: [], unasked: [] }
  }

  using handle = await folders.read(name, signal)
  await online.components.pins.pool.upgrades.requireConversion('making a folder private', { signal })
  const { readers } = folders.conversions
  const consequences = {
    ...(await affectedBy(deps, handle.folder, readers, signal)),
    ...((await hasLocks(online.components, handle.folder)) && { locked: true }),
  }
  if (options.dryRun) return { changed: false, readers, ...consequences }

  if (!options.yes) requireNothingAffected(name, consequences.affected)

  const id = await folders.conversions.start(handle.folder.options.name, options).catch((error: unknown) => {
    throw withConsequence(error, 'the folder is unchanged')
  })
  await untilConverted(deps, id, options).catch((error: unknown) => {
    throw withConsequence(error, `the peer keeps trying, and '${commands.folderStatus()}' shows the progress`)
  })

  await ownRecoveryKey(online, id, { isShown: false })
  return { changed: true, readers: readersIn(id), ...consequences }
}

function requireNothingAffected(folderName: string, affected: readonly Affected[]): void {
  if (affected.length === 0) return

  const listed = affected.map(({ kind, name }) => `the ${kind} '${name}'`).join(', ')
  throw new NodeError(
    'CONFIRMATION_NEEDED',
    `making '${folderName}' private affects ${listed}; confirm that with --yes`,
  )
}

/** Whether a lock is in force. Also checks the folder's state, which shows locks that only other machines enforce. */
async function hasLocks(components: Components, { ids, state }: OpenFolder): Promise<boolean> {
  if (lockedOf(components, ids).locked) return true

  for await (const lock of stateLocksSince(state.nodes, undefined, state.state)) {
    if (isInForce(lock, components.pins.pool.locks.now)) return true
  }

  return false
}

async function untilConverted({ needFolders, clock }: MakePrivateDeps, id: string, options: Options): Promise<void> {
  const { conversions } = needFolders()
  for (;;) {
    options.onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: 'encrypting' })
    const obstacle = await conversions.move(id, options.signal)
    if (!obstacle) break
    if (obstacle.waitingFor === 'access')
      throw new FoldersError(
        'FOLDER_PAUSED',
        'another admin has made the folder private, and has not granted this machine access',
      )
    await sleep(clock, times.folderBusyMs, options.signal)
  }

  if (conversions.successorOf(id) === undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      `another machine has changed the folder meanwhile; see '${commands.folderLs()}'`,
    )
}

function withConsequence(error: unknown, consequence: string): unknown {
  if (error instanceof CodedError && error.code !== 'REQUEST_INVALID')
    error.message = `${sentenceOf(error)}; ${consequence}`
  return error
}

/** The access keys, links and publications that reach into the folder. `unasked` are members that gave no answer. */
async function affectedBy(
  deps: MakePrivateDeps,
  folder: OpenFolder,
  members: readonly PeerId[],
  signal: AbortSignal,
): Promise<Pick<Converted, 'affected' | 'unasked'>> {
  const { components, linkLists } = deps.needOnline()
  const { name } = folder.options

  // An access key without a list of folders reaches all of them.
  const allKeys = await Array.fromAsync(deps.keys.list({ signal }))
  const keys = allKeys.filter(({ folders }) => folders?.includes(name) ?? true).map(affectedKey)

  // Each member stores its own links, so all are asked. The answer is undefined for one that cannot be reached.
  const ask = async (peer: PeerId): Promise<readonly PlainLink[] | undefined> => {
    if (peer === folder.self) return plainLinks(deps)
    return components.pins.pool.groups.isAway(peer) ? undefined : await linksAt(linkLists, peer, { signal })
  }
  const answers = await Promise.all(members.map(ask))
  const memberLinks = members.flatMap((peerId, index) => (answers[index] ?? []).map((link) => ({ ...link, peerId })))
  const links = (await linksInto(deps, folder, memberLinks, signal)).map(affectedLink)

  // A publication exposes content like a link does.
  const records = acceptPartial(await listRecords(components.records, { signal }))
  const published = records.flatMap((found) => publicationOf(found, components.ledger) ?? [])
  const publishedLinks = published.map(({ ref, cid }) => ({ ref, shown: cid }))
  const exposing = await linksInto(deps, folder, publishedLinks, signal)
  const publications = exposing.map(({ shown }): Affected => ({ kind: 'publication', name: shown.toString() }))

  const unasked = members.filter((_, index) => !answers[index])
  return { affected: [...keys, ...links, ...publications], unasked }
}

function affectedKey({ device, name }: { device?: unknown; name: string }): Affected {
  return { kind: device ? 'device' : 'key', name }
}

/** `shown` is the CID that a link gives away. An upload link has none. */
function affectedLink({ ref, shown, peerId }: PlainLink & { peerId: PeerId }): Affected {
  return { kind: shown ? 'link' : 'upload link', name: ref, peerId }
}

/** The links whose REF is in the folder, and the links that expose some of its content under another REF. */
async function linksInto<T extends PlainLink>(
  { store, linksOf, clock, random }: MakePrivateDeps,
  { options, state }: OpenFolder,
  links: readonly T[],
  signal: AbortSignal,
): Promise<T[]> {
  const isNamed = ({ ref }: T): boolean => `${ref.normalize('NFC')}/`.startsWith(`${options.name}/`)

  // Begin with the content of all other links, and remove what the folder contains.
  const outside = new Set<string>()
  for (const link of links) {
    if (link.shown && !isNamed(link)) outside.add(keyOfBlock(link.shown))
  }
  if (state.cid && outside.size > 0) {
    const deps = { readable: store.readable, linksOf, clock, random }
    const markInside = (cid: CID): undefined => {
      outside.delete(keyOfBlock(cid))
    }
    await walkBlocks(deps, state.cid, markInside, { signal })
  }

  return links.filter((link) => isNamed(link) || (link.shown && !outside.has(keyOfBlock(link.shown))))
}
