// Reads and writes the replicated records of access keys. A read may be inconclusive if too few members answer. A
// record's `siblings` are its concurrent versions.
import type { KeyInfo } from '../../api/keys.ts'
import type { Abortable } from '../../base/abort.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Found, ListOptions, PutOptions } from '../../content/records/types.ts'
import {
  acceptPartial,
  type Concluded,
  Inconclusive,
  joinReads,
  mapRead,
  pagesBelow,
  requireConclusive,
} from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { isMachineName } from '../home/config.ts'
import type { AccessKeysDeps } from './deps.ts'
import { foldersNamed, unlimited } from './folders.ts'
import { infoOf } from './key-status.ts'
import { invalid, named, newSecret } from './naming.ts'
import {
  type FoundKey,
  idOf,
  isKeyId,
  isSealed,
  type KeyTerms,
  keyPrefix,
  type StoredKey,
  sealingContextOf,
  storedKeys,
} from './record.ts'

/** Throws QUORUM_UNAVAILABLE. A key's removal is final, so a single member's word for it is enough. */
export async function readKeyRecord(deps: AccessKeysDeps, id: string): Promise<Found> {
  const read = await deps.needRecords().records.get(keyPrefix + id)
  const found = acceptPartial(read)
  if (found.siblings.length > 0 || !(read instanceof Inconclusive)) return found

  // The client is not authenticated yet, so it must not learn the names of the machines.
  const why = 'too few machines answered to check this access key; try again'
  throw new RecordsError('QUORUM_UNAVAILABLE', why, { retryable: true })
}

export async function readAllKeys(
  deps: AccessKeysDeps,
  { signal, isUrgent }: Pick<ListOptions, 'signal' | 'isUrgent'>,
): Promise<Concluded<FoundKey[]>> {
  const pages = await Array.fromAsync(pagesBelow(deps.needRecords().records, keyPrefix, { signal, isUrgent }))
  const found = joinReads(pages.map((page) => mapRead(page, ({ entries }) => entries)))
  return mapRead(found, (entries) => entries.flatMap((entry) => decodeKeyRecord(entry) ?? []))
}

/** Finds a key by name or ID. One that is found can be removed however many members are away. */
export async function findKey(deps: AccessKeysDeps, name: string, { signal }: Abortable): Promise<FoundKey> {
  const hasKey = (read: Concluded<FoundKey[]>): boolean =>
    acceptPartial(read).some(({ id, key }) => id === name || key.name === name)

  // A leaked key must end at once, so slow members are waited for only if the others do not have it.
  let read = await readAllKeys(deps, { signal, isUrgent: true })
  if (!hasKey(read)) read = await readAllKeys(deps, { signal })

  const all = hasKey(read) ? acceptPartial(read) : requireConclusive(read)
  return named(all, name)
}

export async function keyNames(deps: AccessKeysDeps, options: Abortable): Promise<string[]> {
  return acceptPartial(await readAllKeys(deps, options)).map(({ key }) => key.name)
}

export async function termsOf(
  deps: AccessKeysDeps,
  name: string,
  { folders, readOnly, signal }: { folders: readonly string[] | undefined; readOnly: boolean; signal: AbortSignal },
): Promise<KeyTerms> {
  // On a peer that can have no keys, fail with that error before checking the arguments.
  deps.needRecords()

  if (typeof name !== 'string' || !isMachineName(name) || isKeyId(name))
    throw invalid(
      `the name of a key must consist of letters, digits and punctuation, and have at most ${limits.machineNameBytesMax} bytes`,
    )
  if (typeof readOnly !== 'boolean') throw invalid('readOnly must be true or false')

  if (folders === undefined) return { name, ...unlimited, isReadOnly: readOnly }

  const limited = await foldersNamed(deps.needFolders(), folders, { signal })
  return { name, ...limited, isReadOnly: readOnly }
}

export async function writeKey(
  deps: AccessKeysDeps,
  terms: KeyTerms & Partial<StoredKey>,
  signal: AbortSignal,
  secret = newSecret(deps.random),
  options: PutOptions = { context: 'none' },
): Promise<KeyInfo & { secret: string }> {
  const { keys, envelopes, members } = deps.needRecords()

  // Encrypt the secret in layers: for this machine if no other may know it, and then with each private folder's key.
  let sealed: Uint8Array = Buffer.from(secret)
  if (isSealed(terms)) sealed = envelopes.seal(members.self, sealed, sealingContextOf(terms))
  const privateIds = terms.folders?.filter(isPrivateId) ?? []
  for (const folder of privateIds) {
    const folderKey = await keys.current(folder)
    sealed = folderKey.seal(sealed)
  }

  const id = idOf(secret)
  const key = {
    isDevice: undefined,
    isAppendOnly: undefined,
    isAdmin: undefined,
    isKept: undefined,
    handedOverBy: undefined,
    isApi: undefined,
    isPublishing: undefined,
    deploy: undefined,
    ...terms,
    secret: sealed,
  }
  return { ...(await putKey(deps, id, key, { ...options, signal })), secret }
}

/** Writes a key whose secret is encrypted already, and so makes this machine its maker. */
export async function putKey(deps: AccessKeysDeps, id: string, key: StoredKey, options: PutOptions): Promise<KeyInfo> {
  const { records, members } = deps.needRecords()
  await records.put(keyPrefix + id, storedKeys.encode(key), options)

  return infoOf(deps, { id, key, maker: members.self, atMs: deps.clock.nowMs() })
}

/** Decodes a key's record. Undefined if it is malformed or removed; a removal wins over a concurrent write. */
export function decodeKeyRecord({ key, siblings, context }: Found): FoundKey | undefined {
  const [first] = siblings
  if (!first?.value || hasRemoval(siblings)) return undefined

  try {
    return {
      id: key.slice(keyPrefix.length),
      key: storedKeys.decode(first.value),
      maker: first.author,
      atMs: first.atMs,
      version: context,
    }
  } catch {
    return undefined
  }
}

/** True if one of a record's versions is a removal, which has no value. */
export function hasRemoval(siblings: Found['siblings']): boolean {
  return siblings.some(({ value }) => !value)
}
