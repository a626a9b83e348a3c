// Commits the writes that other members forward to this one (forwarding.ts). The sender has checked the client's key.
// It gains no right by forwarding, since it could commit the same write itself.
//
// Each bucket has a *register*, a record that orders its commits. It names the *preferred* member, which commits for
// the others. Forwarding takes two requests:
// 1. `offer` asks whether this member is ready. The answer has the register's `era`, a counter whose growth invalidates
//    pending writes, and the *ticket* (random ID) that the register lists last.
// 2. `write` carries the object, that era and a new ticket. The register lists the ticket once the write is committed.
import { Block, codecs } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { infoOf, KeyVersions } from '../../folders/bucket/key-versions.ts'
import { configurationOf } from '../../folders/bucket/tree.ts'
import { DeclinedWrite } from '../../folders/commits/changes.ts'
import { hasSeen } from '../../folders/map/entries.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Online } from '../node/online.ts'
import { FolderBucket } from './buckets.ts'
import { type ForwardAnswer, type ForwardRequest, identityOf, objectToSend } from './forward-messages.ts'
import { mayWrite } from './forwarding.ts'
import type { Ingested, ObjectInfo } from './objects.ts'

interface RequestContext {
  online: Online
  from: PeerId
  signal: AbortSignal
}

export async function answerForwarded(request: ForwardRequest, context: RequestContext): Promise<ForwardAnswer> {
  const { online, from } = context
  const folder = online.folders?.all().find(({ ids }) => ids.includes(request.id))
  if (!folder || !mayWrite(online, folder, from)) return { type: 'unavailable' }

  const { isPaused, mode } = folder.options
  const { view, takesForwarded } = online.objects!.committerOf(folder)
  const isWritable = folder.access === 'write' && mode === 'both' && !isPaused
  if (!isWritable || !takesForwarded) return { type: 'unavailable' }

  // A folder can have several IDs, each with a register. Both members must use the same one.
  if (view.id !== request.id) return { type: 'unavailable' }

  return request.type === 'offer' ? await answerOffer(folder, request, context) : await commit(folder, request, context)
}

/** Says whether this member is ready to commit a write of `key`. It commits nothing yet. */
async function answerOffer(
  folder: OpenFolder,
  { key, edits }: Extract<ForwardRequest, { type: 'offer' }>,
  { online, from, signal }: RequestContext,
): Promise<ForwardAnswer> {
  const { preference, view } = online.objects!.committerOf(folder)

  // Use the cached register only if it names this member. Otherwise read it afresh.
  let register = preference.register
  if (register?.preferred?.peer !== folder.self) register = (await view.sync(signal)).register

  const { era, preferred } = register
  if (preferred?.peer !== folder.self) return { type: 'unavailable' }

  // If the answer to its write is lost, the sender needs an earlier ticket to find out whether it was committed.
  const lastTicket = preferred.tickets.at(-1)
  if (!lastTicket) return { type: 'unavailable' }

  // Count this write. After many in a row from one sender, that sender should become the preferred member.
  const shouldHandOver = preference.countWrite(from)
  if (shouldHandOver) {
    // The sender is about to name itself in the register, which makes the cached one outdated.
    preference.register = undefined
    return { type: 'unavailable' }
  }

  // The write must replace the edits that the sender has seen, and would conflict with those that are missing here.
  const { nodes, state } = folder.state
  const hasAllEdits = edits.every(([writer, count]) => hasSeen(state.vector, { writer, count }))
  if (!hasAllEdits) return { type: 'declined' }

  const { current } = await KeyVersions.of(nodes, state, key)
  return { type: 'ready', era, lastTicket, current: current && objectToSend(infoOf(current) as ObjectInfo) }
}

async function commit(
  folder: OpenFolder,
  { key, object, expected, isAppendOnly, ticket, era, callId }: Extract<ForwardRequest, { type: 'write' }>,
  { online, signal }: RequestContext,
): Promise<ForwardAnswer> {
  const bucket = new FolderBucket(online, folder, { isAppendOnly }, { signal })
  const check = (current: ObjectInfo | undefined): void => {
    if (expected !== undefined && expected !== identityOf(current)) throw new DeclinedWrite()
  }
  const write = { key, check, callId, object: object && { ...object, content: inMemory(object.content) } }

  try {
    const latest = await bucket.writeHere(write, { ticket, era })
    const configuration = await configurationOf(folder.state.nodes, folder.state.state)

    const isObject = latest !== undefined && 'cid' in latest
    if (isObject) return { type: 'written', object: objectToSend(latest), marker: undefined, configuration }

    // The write was a deletion, which may have left a delete marker.
    return { type: 'written', object: undefined, marker: latest, configuration }
  } catch (error) {
    if (error instanceof DeclinedWrite) return { type: 'declined' }
    throw error
  }
}

function inMemory(bytes: Uint8Array): Ingested {
  const block = Block.of(codecs.raw, bytes)
  const sizeBytes = bytes.byteLength
  return { block, cid: block.cid, sizeBytes, dagBytes: sizeBytes, [Symbol.asyncDispose]: async () => {} }
}
