// Completes a DAG for a pin or link of an open peer as if its withheld blocks were not here (node/served/clearances.ts).

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { eachOf } from '../../../base/parallel.ts'
import { advise } from '../../../base/suggestions.ts'
import { ExchangeError } from '../../../network/exchange/errors.ts'
import type { MatchedRef } from '../reading/refs.ts'
import type { PinRequestOptions } from './pin-request.ts'
import type { PathTarget } from './pinned-path.ts'
import { noteOpened, type PinningDeps } from './pinning-deps.ts'

/** Enough requests at a time to fill a link. */
const blocksAtOnce = 64

/** Call it for the REF of a request to pin. The root of somebody's IPNS name is their choice, and not the caller's. */
export async function vouchForRef(
  pinning: PinningDeps,
  { root, ipnsNames = [] }: Pick<MatchedRef, 'root' | 'ipnsNames'>,
  { cid, parents = [], signal }: Abortable & Pick<PathTarget, 'cid'> & Partial<PathTarget>,
): Promise<void> {
  await noteOpened(pinning, parents, { signal })

  const way = parents.map((block) => block.cid)
  if (ipnsNames.length === 0) await pinning.servedContent.clearances.vouchFor(root, { way, target: cid, signal })
}

/** Has other peers send the blocks below a stored root that lack a clearance. Throws NO_PROVIDERS if none does. */
export async function fetchWithheld(
  pinning: PinningDeps,
  root: CID,
  { isOwn, signal }: Abortable & Pick<PinRequestOptions, 'isOwn'>,
): Promise<void> {
  const { store, servedContent, components } = pinning
  const lacking = await servedContent.clearances.lackingBelow(root, { signal })
  // An own block has no clearance if it was still public when it was written.
  if (lacking.length === 0 || isOwn) return
  if (!components) throw new NotSentError(root, lacking[0]!)

  using lease = store.lease(`pin add ${root}`, { isForPin: true })
  await using session = components.exchange.session(root, lease, { signal })

  try {
    await eachOf(lacking, blocksAtOnce, async (cid) => {
      await session.fetchAgain(cid, { signal })
      servedContent.clearances.noteSupplied(cid)
    })
  } catch (error) {
    const unsent = lacking.find(servedContent.clearances.isLacking)
    throw unsent && codeOf(error) === 'NO_PROVIDERS' ? new NotSentError(root, unsent, error) : error
  }
}

/** Both steps, for stored content at a REF that the caller has given. */
export async function completeRef(
  pinning: PinningDeps,
  ref: Pick<MatchedRef, 'root' | 'ipnsNames'>,
  { cid, signal }: Abortable & { cid: CID },
): Promise<void> {
  await vouchForRef(pinning, ref, { cid, signal })
  await fetchWithheld(pinning, cid, { signal })
}

/** A NO_PROVIDERS that the user can resolve, because the block is here. */
export class NotSentError extends ExchangeError {
  constructor(root: CID, block: CID, cause?: unknown) {
    const what = root.equals(block) ? `${root}` : `${root} links to ${block}, which`

    super(
      'NO_PROVIDERS',
      advise`${what} is stored here but is not public, and no other peer has sent it; to make it public, run '${commands.pinAdd(`${block}`)}' first`,
      { retryable: true, cause },
    )
  }
}
