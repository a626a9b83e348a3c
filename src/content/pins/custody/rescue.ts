// Restores a removed pin from the holders that still keep its content in custody (custody.ts). The admin's machine
// fetches the content and pins it again, because the pin's record and the manifests of its groups may all be forged.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { limits } from '../../../core/limits.ts'
import { addPin } from '../adding.ts'
import type { Parts } from '../parts.ts'
import { restore } from '../removing.ts'

/** See `Pins.restore`. It also rescues a pin that was found in the trash, because its manifests may be forged. */
export async function restoreAsAdmin(parts: Parts, cid: CID, options: Abortable): Promise<boolean> {
  const wasInTrash = await restore(parts, cid, options)
  if (!wasInTrash) return await rescuePin(parts, cid, options)

  await rescuePin(parts, cid, options).catch((error: unknown) => {
    options.signal?.throwIfAborted()
    parts.log.warn(
      `${cid} was restored from the trash, but its data could not be fetched from the machines that kept it: ${sentenceOf(error)}`,
    )
  })
  return true
}

/**
 * Fetches content from the machines that have it in custody, and pins it with new groups. False if no machine that
 * answers has any of it. Throws what fetching and pinning throw.
 */
async function rescuePin(parts: Parts, cid: CID, { signal }: Abortable): Promise<boolean> {
  const { history, groups, store, fetcher, coordinator } = parts
  const found = await history.custodians(cid, { signal })
  if (!found) return false

  using lease = store.lease(`restore ${cid}`)
  await using session = fetcher.session(cid, lease, { hints: groups.reachable(found.peers), signal })
  await session.fetchDag(cid, { signal })

  const copies = Math.min(found.copies || coordinator.copies, limits.copiesMax)
  const sizeBytes = await parts.measure(cid, { signal })
  await addPin(parts, cid, { copies, sizeBytes, label: found.label, regroups: true, signal })
  return true
}
