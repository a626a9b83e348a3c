// Sends a private folder's keys, records and encrypted blocks to an authorized visitor (see recovery-server.ts). Missing
// blocks are fetched from other members, if any are left.
//
// - A folder's blocks are replicated in *groups*. Blocks of recent changes may still be *ungrouped* (ungrouped.ts).
// - A *head* is the record in which a machine announces its state of a folder.
// - A *label* is the header of an encrypted block: its encrypted hash, which identifies it.

import type { Abortable } from '../../base/abort.ts'
import { varintBytes } from '../../base/frames.ts'
import type { Found } from '../../content/records/types.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { keyIdIn, labelBytes } from '../../core/sealed.ts'
import { isAuthorIn } from '../../network/rights/state.ts'
import { folderIdOf } from '../../network/rights/statement.ts'
import type { RecoveryServerDeps } from './recovery-deps.ts'
import { type RecoveryFrame, recoveryFrames } from './recovery-stream.ts'
import { Ungrouped } from './ungrouped.ts'

export function send(channel: Channel, frame: RecoveryFrame): Promise<void> {
  const bytes = recoveryFrames.encode(frame)
  return channel.write([varintBytes(bytes.byteLength), bytes])
}

/**
 * Sends one folder: the statement that created it, its keys, its records, the blocks of its groups, and last the
 * ungrouped blocks.
 */
export async function sendFolder(deps: RecoveryServerDeps, channel: Channel, id: string): Promise<void> {
  const options = { signal: channel.gone }
  const sentKeyIds = new Set<string | undefined>()

  const creation = deps.ledger
    .all()
    .find((statement) => statement.content.kind === 'share' && folderIdOf(statement) === id)!
  await send(channel, { kind: 'folder', statement: creation.bytes })
  await sendKeys(deps, channel, id, sentKeyIds)
  const ungrouped = await sendRecords(deps, channel, id, options)

  // `isLast` marks the last block of a group. `lockedMs` is the time at which a locked state was received.
  // If the visitor cannot decrypt a block, send only its label, to show that something is missing.
  const sendBlock = (bytes: Uint8Array, isLast = false, lockedMs?: number): Promise<void> => {
    ungrouped?.noteSent(bytes)
    const sealed = sentKeyIds.has(keyIdIn(bytes)) ? bytes : bytes.subarray(0, labelBytes)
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
    await sendKeys(deps, channel, id, sentKeyIds)
    await ungrouped.sendRest(state, sendBlock, options)
  }

  await sendLabels(deps, channel, labels)
  await send(channel, { kind: 'end', absent })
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
export function sendLabels({ folders }: RecoveryServerDeps, channel: Channel, labels: Uint8Array[]): Promise<void> {
  return send(channel, { ...noRecords, ungrouped: { peer: folders!.deps.membership.self, labels } })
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
export async function sendRecords(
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
