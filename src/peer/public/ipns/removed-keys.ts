// The trash of IPNS keys. A removed key's record moves below another prefix, where members of every release leave it
// alone. It is deleted once it has been there for a week of proven time.
import type { Abortable } from '../../../base/abort.ts'
import { acceptPartial, type Concluded, mapRead } from '../../../core/inconclusive.ts'
import { ipnsKeyPrefix, removedIpnsKeyPrefix } from '../../../core/ipns-name.ts'
import { type ListedKey, listKeys } from '../../node/ipns/key-listing.ts'
import { ipnsTimes } from '../../node/ipns/limits.ts'
import { encodeKey, type StoredKey } from '../../node/ipns/record.ts'
import type { KeyStore } from './key-store.ts'

/** The copy is written first, so that a failure cannot leave the key in neither place. */
export async function moveToTrash(store: KeyStore, key: StoredKey, { signal }: Abortable): Promise<void> {
  const { records } = store.components
  const { context } = acceptPartial(await records.get(removedIpnsKeyPrefix + key.name, { signal }))

  // Siblings may be encrypted for different admins.
  const readable = key.sealed.find((sealed) => store.open({ ...key, sealed: [sealed] })) ?? key.sealed[0]!
  await records.put(removedIpnsKeyPrefix + key.name, encodeKey(key, readable), { context, signal })
  await records.remove(ipnsKeyPrefix + key.name, { context: key.context, signal })
}

/** The keys that can be restored, the last removed first. */
export async function removedKeys(store: KeyStore, { signal }: Abortable): Promise<Concluded<ListedKey[]>> {
  const listing = await listKeys(store.components, { signal, prefix: removedIpnsKeyPrefix })
  return mapRead(listing, (keys) => keys.filter((key) => !isOver(store, key)).sort((a, b) => b.atMs - a.atMs))
}

export async function deleteFromTrash(
  store: KeyStore,
  { name, context }: StoredKey,
  options: Abortable,
): Promise<void> {
  await store.components.records.remove(removedIpnsKeyPrefix + name, { ...options, context })
}

export async function deleteExpiredKeys(store: KeyStore, { signal }: Abortable): Promise<void> {
  const keys = acceptPartial(await listKeys(store.components, { signal, prefix: removedIpnsKeyPrefix }))
  for (const key of keys) if (isOver(store, key)) await deleteFromTrash(store, key, { signal })
}

function isOver({ components }: KeyStore, { atMs }: StoredKey): boolean {
  return atMs < components.pins.passed.expiredBeforeMs(ipnsTimes.trashMs)
}
