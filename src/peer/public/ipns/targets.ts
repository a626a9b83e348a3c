// Finds the IPNS key that points at some content, for an operation that would unpublish it.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { formatIpnsName } from '../../../core/ipns-name.ts'
import { NodeError } from '../../home/errors.ts'
import { type KeyRecords, listKeys } from '../../node/ipns/key-listing.ts'

/** A key whose value begins with this CID, among those that the members who answer know. */
async function keyPointingAt(
  components: KeyRecords,
  cid: CID,
  options: Abortable,
): Promise<{ label: string; name: string } | undefined> {
  const keys = acceptPartial(await listKeys(components, options))
  const key = keys.find(({ signed }) => signed && targetOf(signed.value)?.equals(cid.toV1()))

  return key && { label: key.label, name: `/ipns/${formatIpnsName(key.name)}` }
}

/**
 * Throws STILL_NAMED. Silent members are no reason to refuse, since taking content off the open network can be urgent.
 * The name of a key that is missed here is no longer announced.
 */
export async function requireNoKeyAt(components: KeyRecords, cid: CID, options: Abortable): Promise<void> {
  const key = await keyPointingAt(components, cid, options)
  if (!key) return

  const advice = advise`point it elsewhere with '${commands.namePublish()}' and ${option('key')}, or run '${commands.ipnsRm(key.label)}'`
  throw new NodeError(
    'STILL_NAMED',
    advise`${cid} stays published, because the IPNS key '${key.label}' names it: ${advice}`,
  )
}
