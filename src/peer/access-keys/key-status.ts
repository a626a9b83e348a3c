// Decides whether an access key works on this machine, and describes it for a listing. The answer depends on the key's
// *maker*, the machine that wrote its record, and on the ledger, the signed history of roles and readers.
import type { KeyInfo } from '../../api/keys.ts'
import type { Abortable } from '../../base/abort.ts'
import { formatIpnsName } from '../../core/ipns-name.ts'
import type { PeerId } from '../../core/peer.ts'
import { timeOf } from '../../core/units.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { AccessKeysDeps } from './deps.ts'
import { replacementIn } from './folders.ts'
import { grantOf, onlyReads } from './grant.ts'
import {
  endings,
  foldersOf,
  type Grant,
  isSealed,
  type KeyTerms,
  type Known,
  type Refusal,
  refusals,
  type StoredKey,
} from './record.ts'

/** The key's grant, or why the key does not work here. */
export function grantHere(deps: AccessKeysDeps, entry: Known): Grant | Refusal {
  const { key, maker } = entry
  const { ledger, keys, envelopes, members } = deps.needRecords()
  if (members.isForgotten(maker) || members.member(maker)?.state === 'left') return 'makerGone'
  if (ledger.roleOf(members.self) === 'storage') return 'storage'

  // A forgotten machine that once held the key still knows its secret. `grantOf` may miss that: in a cluster without
  // roles, the ledger may still list the machine as a reader.
  const isExposed = key.folders?.some(isPrivateId) && key.handedOverBy?.some((peer) => members.isForgotten(peer))
  if (isExposed) return 'exposed'

  // A machine has departed if it is leaving or has left by itself, as opposed to being forgotten.
  const hasDeparted = (peer: PeerId): boolean => !members.isForgotten(peer) && members.member(peer)?.state !== 'joined'
  return grantOf({ state: ledger.state, keys, envelopes, self: members.self, hasDeparted }, entry)
}

export function infoOf(deps: AccessKeysDeps, entry: Known): KeyInfo {
  const { id, key, maker, atMs } = entry
  const grant = grantHere(deps, entry)
  const folders = folderNamesOf(deps, key)
  const made = timeOf(atMs)
  const countsAsAdmin = !isRefusal(grant) && grant.isAdmin && !key.isDevice

  const info = {
    name: key.name,
    id,
    folders,
    readOnly: onlyReads(key),
    ...(key.isAppendOnly && { appendOnly: true }),
    ...(key.isAdmin && { admin: true }),
    ...(key.isApi && { api: true }),
    ...(key.isPublishing && { publish: true }),
    ...(key.deploy?.ipnsName && { ipns: `/ipns/${formatIpnsName(key.deploy.ipnsName)}` }),
    ...(countsAsAdmin && { countsAsAdmin: true }),
    maker,
    made,
    ...(key.isDevice && { device: true }),
  }

  return isRefusal(grant) ? { ...info, problem: refusals[grant] } : info
}

/** Like `infoOf`, but also reports if one of the key's folders has been replaced by another of the same name. */
export async function checkedInfoOf(deps: AccessKeysDeps, entry: Known, options: Abortable): Promise<KeyInfo> {
  const info = infoOf(deps, entry)
  const problem = info.problem ?? (await replacementIn(deps.needFolders, entry, options))

  return problem === undefined ? info : { ...info, problem }
}

export function folderNamesOf(deps: AccessKeysDeps, terms: KeyTerms): string[] | null {
  const { keys } = deps.needRecords()
  return foldersOf(terms)?.map((folder) => keys.nameOf(folder) ?? folder) ?? null
}

export function hasAnyMachineLostRights(deps: AccessKeysDeps): boolean {
  const { ledger, members } = deps.needRecords()
  if (members.formerPeers().length > 0) return true
  if (members.members().some(({ state }) => state === 'left')) return true

  const { machines, folders } = ledger.state
  // `memberUntilMs` is 0 for a machine that never had a member's access.
  const isAnyDemoted = machines
    ?.values()
    .some(({ memberUntilMs, standing }) => memberUntilMs > 0 && !['admin', 'member'].includes(standing))
  if (isAnyDemoted) return true

  return folders.values().some(({ readers }) => readers.values().some(({ level }) => level === 'none'))
}

/** Why the key has stopped working on all machines; undefined if it has not. */
export function endingOf(deps: AccessKeysDeps, entry: Known): keyof typeof endings | undefined {
  const grant = grantHere(deps, entry)
  return isRefusal(grant) && grant in endings ? (grant as keyof typeof endings) : undefined
}

export function isRefusal(result: object | Refusal): result is Refusal {
  return typeof result === 'string'
}

/** Whether another machine can take the key over. It cannot if the key works only on its maker. */
export function mayBeKept(key: StoredKey): boolean {
  if (key.isDevice) return false
  return !isSealed(key) || (key.deploy !== undefined && !key.isAdmin)
}
