// Commits the writes that other members forward to this one (forwarding.ts). The sender has checked the client's key.
// It gains no right by forwarding, since it could commit the same write itself.
// A bucket's *register* names the *preferred* member, which commits for the others. A *ticket* identifies one forwarded
// write, and an *era* is the period of the register in which that write may be applied.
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
  if (!isWritable || !takesForwarded || view.id !== request.id) return { type: 'unavailable' }

  return request.type === 'offer' ? await answerOffer(folder, request, context) : await commit(folder, request, context)
}

/** Says whether this member is ready to commit a write of `key`. It writes nothing yet. */
async function answerOffer(
  folder: OpenFolder,
  { key, edits }: Extract<ForwardRequest, { type: 'offer' }>,
  { online, from, signal }: RequestContext,
): Promise<ForwardAnswer> {
  const { preference, view } = online.objects!.committerOf(folder)
  const cachedRegister = preference.register
  const isKnownAsPreferred = cachedRegister?.preferred?.peer === folder.self
  const { era, preferred } = isKnownAsPreferred ? cachedRegister : (await view.sync(signal)).register

  const lastTicket = preferred?.peer === folder.self ? preferred.tickets.at(-1) : undefined
  if (!lastTicket) return { type: 'unavailable' }

  if (preference.countWrite(from)) {
    // The sender is about to name itself in the register.
    preference.register = undefined
    return { type: 'unavailable' }
  }

  // The write must replace the edits that the sender has seen, and would conflict with those that are missing here.
  const { nodes, state } = folder.state
  if (!edits.every(([writer, count]) => hasSeen(state.vector, { writer, count }))) return { type: 'declined' }

  const { current } = await KeyVersions.of(nodes, state, key)
  return { type: 'ready', era, lastTicket, current: current && objectToSend(infoOf(current) as ObjectInfo) }
}

async function commit(
  folder: OpenFolder,
  { key, object, expected, isAppendOnly, ticket, era }: Extract<ForwardRequest, { type: 'write' }>,
  { online, signal }: RequestContext,
): Promise<ForwardAnswer> {
  const bucket = new FolderBucket(online, folder, { isAppendOnly }, { signal })
  const check = (current: ObjectInfo | undefined): void => {
    if (expected !== undefined && expected !== identityOf(current)) throw new DeclinedWrite()
  }
  const write = { key, check, object: object && { ...object, content: inMemory(object.content) } }

  try {
    const latest = await bucket.writeHere(write, { ticket, era })
    const configuration = await configurationOf(folder.state.nodes, folder.state.state)

    if (latest && 'cid' in latest)
      return { type: 'written', object: objectToSend(latest), marker: undefined, configuration }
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
