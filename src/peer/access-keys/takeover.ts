// The two ways in which this machine becomes the *maker* of an existing access key, by writing its record again with
// the same secret. `withPlainIds` first adds the folder IDs that a key from before potluck 0.6.0 lacks.
import type { KeyInfo } from '../../api/keys.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { levelIn } from '../../network/rights/state.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { AccessKeysDeps } from './deps.ts'
import { withPlainIds } from './folders.ts'
import { onlyReads } from './grant.ts'
import type { KeyCache } from './key-cache.ts'
import { endingOf, grantHere, infoOf, isRefusal, mayBeKept } from './key-status.ts'
import { invalid } from './naming.ts'
import { keyPrefix, refusals } from './record.ts'
import { secretOf } from './secret.ts'
import { decodeKeyRecord, findKey, putKey, writeKey } from './stored-keys.ts'

/** Revives a key that has ended, for example because its maker has left. */
export async function keepKey(
  deps: AccessKeysDeps,
  cache: KeyCache,
  name: string,
  signal: AbortSignal,
): Promise<KeyInfo & { changed: boolean }> {
  const { ledger, keys, envelopes, members } = deps.needRecords()
  const entry = await findKey(deps, name, { signal })
  const { key, maker } = await withPlainIds(deps.needFolders, entry, { signal })
  if (!endingOf(deps, entry)) return { ...infoOf(deps, entry), changed: false }

  if (!mayBeKept(key))
    throw invalid(
      `the key '${key.name}' worked only on the machine that made it; create a new key, and remove this one`,
    )

  // A key gets its write access from its maker, and must not gain any when this machine becomes the maker.
  const wasUnwritable = (folder: string): boolean =>
    isPrivateId(folder) && ledger.state.folders.get(folder)?.readers.get(maker)?.level !== 'write'
  const wouldGainRights = key.folders?.some(wasUnwritable)

  if (key.deploy) {
    // Any member can write a record that claims to be a deploy key.
    if (!ledger.wasAdmin(maker, entry.atMs)) throw invalid(`the key '${key.name}' was not made by an admin; remove it`)
    if (wouldGainRights)
      throw invalid(`the maker of the key '${key.name}' could not change its private folder; create a new key`)

    const info = await putKey(deps, entry.id, key, { context: entry.version, signal })
    cache.delete(entry.id)
    return { ...info, changed: true }
  }

  const secret = secretOf({ state: ledger.state, keys, envelopes, self: members.self }, entry)
  if (isRefusal(secret))
    throw invalid(`the key '${key.name}' cannot be taken over by this machine: ${refusals[secret]}`)

  const narrowed = wouldGainRights ? { isReadOnly: true, isAppendOnly: false } : {}

  // Drop forgotten machines from `handedOverBy`, the key's earlier makers. Before that, let the private folders' worker
  // record in the ledger that they are no longer readers. If it did so after this write, the key would end again.
  if (key.handedOverBy) await deps.needFolders().private.step()
  const handedOverBy = key.handedOverBy?.filter((peer) => !members.isForgotten(peer))

  const terms = { ...key, ...narrowed, isKept: true, handedOverBy }
  // With the context, a removal of the key since it was read stays in force.
  const { secret: _, ...info } = await writeKey(deps, terms, signal, secret.text, { context: entry.version })
  cache.delete(entry.id)

  return { ...info, changed: true }
}

/** Takes a working key over from `from`, an admin that is leaving. False if the key's rights would change. */
export async function inheritKey(
  deps: AccessKeysDeps,
  cache: KeyCache,
  { id, from }: { id: string; from: PeerId },
  signal: AbortSignal,
): Promise<boolean> {
  const { records, ledger, members } = deps.needRecords()
  const found = requireConclusive(await records.get(keyPrefix + id, { r: 'quorum', signal }))
  const entry = decodeKeyRecord(found)
  if (!entry || !mayBeKept(entry.key)) return false

  const grant = grantHere(deps, entry)
  if (isRefusal(grant)) return false

  const { key, maker } = await withPlainIds(deps.needFolders, entry, { signal })
  const levelDiffers = (folder: string): boolean =>
    levelIn(ledger.state, folder, maker) !== levelIn(ledger.state, folder, members.self)
  const wouldChangeRights = !onlyReads(key) && key.folders?.filter(isPrivateId).some(levelDiffers)
  if (wouldChangeRights) return false

  // List `from` among the earlier makers, so that its departure does not end the key.
  const earlier = key.handedOverBy?.filter((peer) => peer !== from) ?? []
  const terms = { ...key, isKept: true, handedOverBy: [...earlier, from].slice(-limits.membersMax) }
  // With the context, a concurrent removal of the key stays in force.
  const options = { context: found.context, w: 'quorum' } as const
  if (grant.secret === undefined) await putKey(deps, id, terms, { ...options, signal })
  else await writeKey(deps, terms, signal, grant.secret, options)
  cache.delete(id)
  return true
}
