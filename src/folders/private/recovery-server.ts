// Sends a private folder's ciphertext to a visitor: a peer that has proven possession of a recovery key or kit. Serving
// needs no folder key, so a storage machine can do it alone. Missing blocks are fetched from other members, if any are
// left.
//
// - A *recovery key* opens one folder. A *kit* is a recovery key for several.
// - The *ledger* is the signed history of a cluster's readers and keys, and consists of *statements*.
// - A folder's blocks are replicated in *groups*. Blocks of recent changes may still be *ungrouped*.
// - A *head* is the record in which a machine announces its state of a folder.
// - A *label* is the header of an encrypted block: its encrypted hash, which identifies it.
// - A *survey* reports what this machine holds of each folder, without sending the content.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { ByteReader, varintBytes } from '../../base/frames.ts'
import { chunksOf } from '../../base/parallel.ts'
import type { Records } from '../../content/records/records.ts'
import type { Found } from '../../content/records/types.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { keyIdIn, labelBytes } from '../../core/sealed.ts'
import { foldersOpenedBy, kitIdOf } from '../../network/rights/kits.ts'
import type { Ledger } from '../../network/rights/ledger.ts'
import { isAuthorIn } from '../../network/rights/state.ts'
import { folderIdOf } from '../../network/rights/statement.ts'
import { privateLimits } from './limits.ts'
import type { PrivateFolders } from './private-folders.ts'
import { kitRequestBytesMax, kitRequests, type RecoveryFrame, recoveryFrames } from './recovery-stream.ts'
import { Ungrouped, type UngroupedDeps } from './ungrouped.ts'

export interface RecoveryServerDeps extends Omit<UngroupedDeps, 'folders'> {
  folders: PrivateFolders | undefined
  /** The ledgers of the clusters that this machine was in before, newest first. */
  formerLedgers: readonly Ledger[]
  /**
   * False if this machine is not in the ledger's cluster. It then has no records and learns of no revocation, so it
   * serves only the data that it keeps under a lock.
   */
  isMember: boolean
  /**
   * Set on a storage machine that is leaving or contributes no space. It still serves its blocks, but a drill (a test
   * of the kit) must not count them.
   */
  isLettingGo?: boolean
  records: Records
  /**
   * The setting `lock.rescue`: serve locked folders even to a revoked key. Only this machine's user can tell whether
   * the key was revoked by its rightful user or by an attacker.
   */
  rescues: boolean
}

/** Chooses the newest ledger that knows the visitor. */
function depsForVisitor(deps: RecoveryServerDeps, find: (ledger: Ledger) => unknown): RecoveryServerDeps {
  const former = find(deps.ledger) ? undefined : deps.formerLedgers.find(find)
  return former ? { ...deps, ledger: former, isMember: false } : deps
}

function lockedFolderIds({ pins, ledger }: RecoveryServerDeps): string[] {
  const ids = pins.pool.locks.sets().map(({ set }) => set)
  return ids.filter((id) => ledger.state.folders.has(id))
}

function servedFolderIds(deps: RecoveryServerDeps): string[] {
  return deps.isMember ? [...deps.ledger.state.folders.keys()] : lockedFolderIds(deps)
}

/** The folders that a revoked key may still fetch. */
function rescuedFolderIds(deps: RecoveryServerDeps): string[] {
  return deps.rescues ? lockedFolderIds(deps) : []
}

function send(channel: Channel, frame: RecoveryFrame): Promise<void> {
  const bytes = recoveryFrames.encode(frame)
  return channel.write([varintBytes(bytes.byteLength), bytes])
}

/** Serves a visitor that has a folder's recovery key. `accept` is called once the visitor is authorized. */
export async function serveRecovery(allDeps: RecoveryServerDeps, channel: Channel, accept: () => void): Promise<void> {
  const folderIn = ({ state }: Ledger) => state.folders.entries().find(([, { recovery }]) => recovery.has(channel.peer))
  const deps = depsForVisitor(allDeps, folderIn)
  const [id, folder] = folderIn(deps.ledger) ?? []
  if (!id || !folder || !servedFolderIds(deps).includes(id))
    return await send(channel, { kind: 'refused', isRevoked: false })

  // Refuse the key of a revoked machine. The key of a lost machine stays valid, since it exists for that case.
  const owner = folder.recovery.get(channel.peer)!
  const isRevoked = folder.readers.get(owner)?.level === 'none'
  if (isRevoked && !rescuedFolderIds(deps).includes(id))
    return await send(channel, { kind: 'refused', isRevoked: true })

  accept()
  await sendFolder(deps, channel, id)
}

/** Like `serveRecovery`, for a visitor with a kit, which asks for one folder or for a survey of all. */
export async function serveKit(allDeps: RecoveryServerDeps, channel: Channel, accept: () => void): Promise<void> {
  const options = { signal: channel.gone }
  const request = await new ByteReader((options) => channel.read(options)).frame(kitRequestBytesMax, options)
  const { kit: kitId, folder, isDrill } = kitRequests.decode(request ?? new Uint8Array(0))

  // Match the kit's ID too: another member could name the same key in a kit of its own, and revoke that kit.
  const kitIn = ({ state }: Ledger) => {
    for (const [id, kit] of state.kits) {
      if (kit.key === channel.peer && kitIdOf(id) === kitId) return kit
    }
    return undefined
  }
  const deps = depsForVisitor(allDeps, kitIn)
  const kit = kitIn(deps.ledger)

  // A revoked kit, and any kit on a machine outside the cluster, gets only locked folders. There may be none.
  const isRevoked = kit?.isRevoked === true
  const servedIds = isRevoked ? rescuedFolderIds(deps) : servedFolderIds(deps)
  const servesOnlyLocked = isRevoked || !deps.isMember
  const hasNothingToServe = servesOnlyLocked && servedIds.length === 0
  if (!kit || hasNothingToServe) return await send(channel, { kind: 'refused', isRevoked })

  // A kit may fetch only a folder that it can decrypt.
  const idsOpenedByKit = foldersOpenedBy([...deps.ledger.all()], channel.peer).intersection(new Set(servedIds))
  if (folder !== undefined && !idsOpenedByKit.has(folder))
    return await send(channel, { kind: 'refused', isRevoked: false })

  accept()
  if (folder === undefined) await sendSurvey(deps, channel, { ids: servedIds, idsOpenedByKit, isDrill })
  else await sendFolder(deps, channel, folder)
}

interface Survey {
  /** The folders to report on, and those of them that the visitor's kit can decrypt. */
  ids: readonly string[]
  idsOpenedByKit: ReadonlySet<string>
  /** A drill also checks that the blocks can be read. */
  isDrill: boolean | undefined
}

/** Sends the ledger, and then what this machine holds of each folder. */
async function sendSurvey(deps: RecoveryServerDeps, channel: Channel, survey: Survey): Promise<void> {
  const options = { signal: channel.gone }
  const statements = [...deps.ledger.all()]
  for (const { bytes } of statements) await send(channel, { kind: 'statement', statement: bytes })

  const confirm = async (blocks: readonly CID[]): Promise<void> => {
    for (const batch of chunksOf(blocks, privateLimits.drillBlocks)) {
      await deps.folders?.deps.store.confirm(batch, options)
      // Send a statement again as a keep-alive, so that the visitor does not time out. The repetition changes nothing.
      await send(channel, { kind: 'statement', statement: statements[0]!.bytes })
    }
  }

  for (const id of survey.ids) {
    const isOpenedByKit = survey.idsOpenedByKit.has(id)
    const ungrouped = isOpenedByKit ? await sendRecords(deps, channel, id, options) : undefined
    if (ungrouped) await sendLabels(deps, channel, await ungrouped.labels(ungrouped.state, options))

    const mustConfirm = survey.isDrill && isOpenedByKit
    await sendHolding(deps, channel, id, mustConfirm ? confirm : undefined)
  }

  // Computing the labels may have created a folder key, so send the statements that were added meanwhile.
  const sentStatements = new Set(statements)
  for (const statement of deps.ledger.all()) {
    if (!sentStatements.has(statement)) await send(channel, { kind: 'statement', statement: statement.bytes })
  }
  await send(channel, { kind: 'end', absent: 0 })
}

/** Sends which of a folder's groups this machine holds. `confirm` is called with their blocks. */
async function sendHolding(
  deps: RecoveryServerDeps,
  channel: Channel,
  id: string,
  confirm: ((blocks: readonly CID[]) => Promise<void>) | undefined,
): Promise<void> {
  const held = deps.isMember
    ? await deps.pins.pool.survey(id, { signal: channel.gone, confirm })
    : { groups: [], keyIds: [], hasTrash: false, hasGaps: false }
  if (deps.isLettingGo) {
    for (const group of held.groups) group.isHeld = false
  }

  await send(channel, { kind: 'holding', folder: id, hasLocks: lockedFolderIds(deps).includes(id), ...held })
}

/** Sends the folder keys that are sealed for the visitor, and adds their IDs to `sentKeyIds`. */
async function sendKeys(
  { ledger }: RecoveryServerDeps,
  channel: Channel,
  id: string,
  sentKeyIds: Set<string | undefined>,
) {
  for (const { content } of ledger.all()) {
    if (content.kind !== 'keys' || content.folder !== id) continue
    const own = content.envelopes.find(({ to }) => to === channel.peer)
    if (!own) continue
    for (const keyId of content.ids) sentKeyIds.add(keyId)
    await send(channel, { kind: 'envelope', sealed: own.sealed })
  }
}

const noRecords = { kind: 'records', definitions: [], retentions: [], reads: [], isRemoved: false } as const

/** Tells the visitor which ungrouped states and commits this machine has, in an otherwise empty `records` frame. */
function sendLabels({ folders }: RecoveryServerDeps, channel: Channel, labels: Uint8Array[]): Promise<void> {
  return send(channel, { ...noRecords, ungrouped: { peer: folders!.deps.membership.self, labels } })
}

/**
 * Sends one folder: the statement that created it, its keys, its records, the blocks of its groups, and last the
 * ungrouped blocks.
 */
async function sendFolder(deps: RecoveryServerDeps, channel: Channel, id: string): Promise<void> {
  const options = { signal: channel.gone }
  const keyIds = new Set<string | undefined>()

  const share = deps.ledger
    .all()
    .find((statement) => statement.content.kind === 'share' && folderIdOf(statement) === id)!
  await send(channel, { kind: 'folder', statement: share.bytes })
  await sendKeys(deps, channel, id, keyIds)
  const ungrouped = await sendRecords(deps, channel, id, options)

  // `isLast` marks the last block of a group. `lockedMs` is the time at which a locked state was received.
  // If the visitor cannot decrypt a block, send only its label, to show that something is missing.
  const sendBlock = (bytes: Uint8Array, isLast = false, lockedMs?: number): Promise<void> => {
    ungrouped?.noteSent(bytes)
    const sealed = keyIds.has(keyIdIn(bytes)) ? bytes : bytes.subarray(0, labelBytes)
    return send(channel, { kind: 'block', sealed, isLast, lockedMs })
  }

  const { pool } = deps.pins
  const servesOnlyLocked = ungrouped === undefined
  if (servesOnlyLocked) {
    await pool.readLocked(id, sendBlock, options)
    // Report a missing block, so that the visitor does not mistake the locked data for the complete folder.
    return await send(channel, { kind: 'end', absent: 1 })
  }

  const absent = await pool.readAll(id, sendBlock, { ...options, staged: ungrouped.manifests })

  // `state` is this machine's own state of the folder, if the groups may lack some of it.
  const { state } = ungrouped
  const labels = await ungrouped.labels(state, options)
  if (state) {
    // Send the keys again: after a revocation, computing the labels may have created a new folder key.
    await sendKeys(deps, channel, id, keyIds)
    await ungrouped.sendRest(state, sendBlock, options)
  }

  await sendLabels(deps, channel, labels)
  await send(channel, { kind: 'end', absent })
}

/** The values of a record, or only those that `author` wrote. */
function valuesOf({ siblings }: Found, author?: PeerId): Uint8Array[] {
  const wanted = siblings.filter((sibling) => author === undefined || sibling.author === author)
  return wanted.map(({ value }) => value).filter((value) => value !== undefined)
}

/**
 * Sends a folder's settings and heads. Returns the source of the folder's ungrouped blocks, which depends on those
 * heads. A machine that serves only locked data has no records: it sends an empty frame, and returns undefined.
 */
async function sendRecords(
  deps: RecoveryServerDeps,
  channel: Channel,
  id: string,
  options: Abortable,
): Promise<Ungrouped | undefined> {
  const { records, ledger, isMember, folders } = deps
  if (!isMember || !folders) {
    await send(channel, { ...noRecords, ungrouped: undefined })
    return undefined
  }

  // The other members may be lost for good. The restoring machine combines all answers, and reports what they lack.
  const find = async (key: string): Promise<Found> => acceptPartial(await records.get(key, options))
  const read = async (key: string): Promise<Uint8Array[]> => valuesOf(await find(key))

  const definition = await find(`folder/${id}`)
  await send(channel, {
    kind: 'records',
    definitions: valuesOf(definition),
    retentions: await read(`folder-retention/${id}`),
    reads: await read(`folder-reads/${id}`),
    isRemoved: definition.siblings.length > 0 && valuesOf(definition).length === 0,
    ungrouped: undefined,
  })

  // Listing the heads makes the writers add their latest small edits to the groups and publish them.
  await records.list(`folder-head/${id}/`, options).catch(() => options.signal?.throwIfAborted())
  const heads: { peer: PeerId; sealed: Uint8Array }[] = []
  for (const peer of ledger.state.folders.get(id)!.readers.keys()) {
    if (!isAuthorIn(ledger.state, id, peer)) continue
    const found = await find(`folder-head/${id}/${peer}`)
    for (const sealed of valuesOf(found, peer)) heads.push({ peer, sealed })
  }
  for (const head of heads) await send(channel, { kind: 'head', head })

  return new Ungrouped({ ...deps, folders }, id, heads)
}
