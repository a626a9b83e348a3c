// Pins content that is already stored here: as a request to the cluster on a member, and otherwise as a root in the
// local store. It does not wait for copies.
import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { measureDag } from '../../../content/files/read/dag.ts'
import type { DagEstimate } from '../../../content/files/read/dag-sizes.ts'
import { expiryTagOf } from '../../../content/pins/name-tags.ts'
import type { PinOptions } from '../../../content/pins/types.ts'
import { parseCid } from '../../../core/cid.ts'
import { limits } from '../../../core/limits.ts'
import { requireWithin, type SizeLimit } from '../reading/size-limit.ts'
import { pinLocally } from './local-pins.ts'
import { localInfo } from './pin-list.ts'
import { isWaiting, labelsOf, type PinRequestOptions, requireValidLabel } from './pin-request.ts'
import { withNotes } from './pin-results.ts'
import { clusterPins, type PinningDeps } from './pinning-deps.ts'

type StoredDagOptions = Abortable & { dagBytes?: number } & Pick<PinOptions, 'blocks' | 'streamed' | 'tag' | 'writer'>

/**
 * Pins a DAG whose blocks are all stored here and leased. When it resolves, the pin is durable here and the other
 * members have been asked for copies. `dagBytes` is the total size of the distinct blocks; it is measured if omitted.
 * Throws DAG_TOO_LARGE.
 */
export async function pinContent(
  pinning: PinningDeps,
  cid: CID,
  request: PinRequestOptions,
  { dagBytes, ...options }: StoredDagOptions,
): Promise<PinInfo> {
  const { signal } = options
  const pins = clusterPins(pinning)
  requireValidLabel(request.label)

  const needsSize = pins !== undefined || request.maxSize !== undefined
  let estimate: DagEstimate = { dagBytes: dagBytes ?? 0 }
  if (dagBytes === undefined && needsSize) estimate = await estimateOf(pinning, cid, { ...request, signal })
  requireWithin(request, estimate.dagBytes)

  if (!pins) {
    await pinLocally(pinning, cid, { writer: options.writer, tag: options.tag, ...labelsOf(request) })

    const members = pinning.components?.members
    if (members?.standing !== 'forgotten') return localInfo(pinning, cid)

    const note = `only this machine keeps it: ${members.status()}`
    return { ...localInfo(pinning, cid), note }
  }

  const pinned = await pins.pin(cid, { ...clusterPinOptions(request, estimate), ...options })

  // `initialStatus` predicts obstacles to copying. Skip it if the caller waits for copies, since the wait reports them.
  const predictedStatus = isWaiting(request) ? undefined : await pins.initialStatus(cid, { signal })
  return withNotes(pinning, request, { status: predictedStatus ?? pinned, pinned })
}

function clusterPinOptions(request: PinRequestOptions, { dagBytes: sizeBytes, base }: DagEstimate) {
  const { copies, expiresMs, expiresWith, offload } = request

  // A large pin may take over the holders of the pin that it replaces, which may have many of its blocks already.
  const isLarge = sizeBytes > limits.smallPinBytesMax
  const replaced = isLarge ? parseCid(request.replaces?.trim()) : undefined

  return {
    copies,
    sizeBytes,
    expiresMs,
    offload,
    ...labelsOf(request),
    ...(expiresMs !== undefined && expiresWith !== undefined && { tag: expiryTagOf(expiresWith) }),
    ...(base && { base }),
    ...(replaced && { replaced }),
  }
}

/** An upper bound on a DAG's size, or its exact size if the bound exceeds `maxSize`. */
async function estimateOf(
  { store, sizes }: PinningDeps,
  cid: CID,
  { maxSize = Number.POSITIVE_INFINITY, signal }: SizeLimit & Abortable,
): Promise<DagEstimate> {
  const estimate = await sizes.estimate(store, cid, { signal })
  if (estimate.dagBytes <= maxSize) return estimate

  return { ...estimate, dagBytes: (await measureDag(store, cid, { signal })).dagBytes }
}
