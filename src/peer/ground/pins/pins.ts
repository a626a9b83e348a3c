// Pins content that is already stored here. It does not wait for copies.

import type { CID } from 'multiformats/cid'
import type { PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { measureDag } from '../../../content/files/read/dag.ts'
import type { DagEstimate } from '../../../content/files/read/dag-sizes.ts'
import { limits } from '../../../core/limits.ts'
import type { LinksOf } from '../../../core/ports.ts'
import { touchSmallDag } from '../../../core/small-dag.ts'
import { requireWithin, type SizeLimit } from '../reading/size-limit.ts'
import { ipnsRefIn, type PinRequestOptions, requireValidLabel } from './pin-request.ts'
import type { PinningDeps } from './pinning-deps.ts'
import { pinsetOf } from './pinset.ts'
import type { StoredDag } from './pinset-types.ts'
import { fetchWithheld } from './withheld-blocks.ts'

/** A fetch handles more blocks better, because it skips those below an earlier pin. */
const storedBlocksMax = 16

/**
 * Pins a DAG whose blocks are all stored here and leased. When it resolves, the pin is durable here and the other
 * members have been asked for copies. `dagBytes` is the total size of the distinct blocks; it is measured if omitted.
 * Throws DAG_TOO_LARGE, and as `fetchWithheld` does.
 */
export async function pinContent(
  pinning: PinningDeps,
  cid: CID,
  request: PinRequestOptions,
  { dagBytes, ...options }: StoredDag & { dagBytes?: number },
): Promise<PinInfo> {
  const { signal } = options
  const pinset = pinsetOf(pinning)
  requireValidLabel(request.label)

  const needsSize = pinset.needsSize || request.maxSize !== undefined
  let estimate: DagEstimate = { dagBytes: dagBytes ?? 0 }
  if (dagBytes === undefined && needsSize) estimate = await estimateOf(pinning, cid, { ...request, signal })
  requireWithin(request, estimate.dagBytes)
  await fetchWithheld(pinning, cid, { isOwn: request.isOwn, signal })

  // An IPNS name as a label says that the name has made the pin (pin-of-ref.ts), so an existing pin does not get one.
  const isByName = ipnsRefIn(request.defaultLabel ?? '') !== undefined
  const isOlder = isByName && (await pinset.requestsOf(cid, { signal })).ids.length > 0

  request.deployment?.beforePin(cid)
  return await pinset.pin(cid, isOlder ? { ...request, defaultLabel: undefined } : request, { ...options, estimate })
}

/** Pins a small DAG that is stored here, in one commit. Undefined, with nothing pinned, for any other DAG. */
export async function pinIfStored(
  pinning: PinningDeps,
  cid: CID,
  request: PinRequestOptions,
  { linksOf, signal }: Abortable & { linksOf: LinksOf },
): Promise<PinInfo | undefined> {
  const { store } = pinning
  using lease = store.lease('pin add')
  await using writer = store.writer(lease)

  const bounds = { bytesMax: limits.smallPinBytesMax, blocksMax: storedBlocksMax, signal }
  const isStored = await touchSmallDag({ store, linksOf, writer }, cid, bounds)
  return isStored ? await pinContent(pinning, cid, request, { writer, signal }) : undefined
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
