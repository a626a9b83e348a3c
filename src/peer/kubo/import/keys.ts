// Moves Kubo's IPNS keys, each with the value and the sequence number of its last record.

import { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { LeftBehind, MovedKey } from '../../../api/kubo-import.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import { formatIpnsName, parseIpnsName } from '../../../core/ipns-name.ts'
import { verifyIpnsRecord } from '../../../core/ipns-record.ts'
import type { Signer } from '../../../core/ports.ts'
import type { RpcDeps } from '../deps.ts'
import { parsePath } from '../paths.ts'
import { isRefusal, type KuboClient } from './client.ts'
import type { KuboKey } from './inventory.ts'
import type { KuboRepo } from './repo.ts'

interface KeysDeps {
  kubo: KuboClient
  repo: KuboRepo | undefined
  ipns: Pick<Peer['ipns'], 'list'>
  ipnsKeys: RpcDeps['ipnsKeys']
  signer: Pick<Signer, 'verify'>
}

export interface KeysOutcome {
  moved: MovedKey[]
  left: LeftBehind[]
}

/** What a name points to in Kubo. The other fields are known only from its record. */
interface LastValue {
  value: string
  sequence?: bigint
  ttlMs?: number | undefined
}

/** How Kubo says that a name has no value. Its errors have no codes. */
const noValuePattern = /could not resolve name|routing: not found|record is expired|expired record/
/** potluck has a `self` of its own. */
const nameForSelf = 'kubo-self'
/** A new Kubo points `self` at this. */
const emptyDirectory = CID.parse('QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn').toV1()
/** The type of the query event that has the record. */
const valueEvent = 5
const noRecord = 'Kubo has no valid record of this name, so it has no value until you publish one'
const awaitsRenewal =
  'its record has expired, and Kubo reveals the value only after renewing it, a minute after it starts online; repeat the import then, or publish the name again'

/** With `dryRun`, `moved` has the keys that would move. */
export async function moveKeys(
  deps: KeysDeps,
  keys: readonly KuboKey[],
  { dryRun, signal }: Abortable & { dryRun: boolean },
): Promise<KeysOutcome> {
  const { repo, ipns, ipnsKeys } = deps
  const outcome: KeysOutcome = { moved: [], left: [] }
  const existing = await Array.fromAsync(ipns.list({ signal }))

  for (const kuboKey of keys) {
    const name = `/ipns/${formatIpnsName(kuboKey.peer)}`
    const sameKey = existing.find((key) => parseIpnsName(key.name) === kuboKey.peer)
    const key = sameKey?.key ?? freeNameFor(kuboKey, existing)

    if (!repo && !sameKey) {
      const why = `keys are read only from Kubo's repository (${option('repo')})`
      outcome.left.push({ kind: 'key', label: kuboKey.key, why })
      continue
    }

    try {
      const secret = await repo?.readKey(kuboKey.key)
      const last = await lastValue(deps, name, { signal })

      let moved: MovedKey & { sequence?: number | null } = sameKey ?? { key, name, value: null }
      if (secret && dryRun) moved = { key, name, value: last?.value ?? null }
      else if (secret) moved = await ipnsKeys.import(key, secret, { ...last, signal })

      if (last && isBehind(moved, last)) {
        const why = `Kubo resolves it to ${last.value}, but its value in potluck is ${moved.value ?? 'missing'}`
        outcome.left.push({ kind: 'key', label: kuboKey.key, why })
      } else if (moved.value === null && (await hasExpiredRecord(deps.kubo, name, { signal }))) {
        outcome.moved.push(infoOf(moved))
        outcome.left.push({ kind: 'name', label: kuboKey.key, why: awaitsRenewal })
      } else {
        outcome.moved.push(infoOf(moved.value === null ? { ...moved, note: noRecord } : moved))
      }
    } catch (error) {
      signal?.throwIfAborted()
      if (codeOf(error) === 'KUBO_UNREACHED') throw error

      outcome.left.push({ kind: 'key', label: kuboKey.key, why: sentenceOf(error) })
    }
  }

  return outcome
}

/**
 * The moved names that would stop working without Kubo, which publishes a name whether or not its content is a pin.
 * After a private import, a name is meant to wait, so it counts only if `hasContent` denies that its content has moved.
 */
export function strandedNames(
  moved: readonly MovedKey[],
  { isPublic, hasContent }: { isPublic: boolean; hasContent: (root: CID) => boolean },
): LeftBehind[] {
  return moved.flatMap(({ key, value, note }): LeftBehind[] => {
    const root = value === null ? undefined : targetOf(value)
    if (!root || note === undefined || root.equals(emptyDirectory)) return []

    if (!hasContent(root)) return [{ kind: 'name', label: key, why: `${value} is in no pin; pin it in Kubo` }]
    return isPublic ? [{ kind: 'name', label: key, why: note }] : []
  })
}

function infoOf({ key, name, value, note }: MovedKey): MovedKey {
  return { key, name, value, ...(note !== undefined && { note }) }
}

/** Another node may have had a key of the same name. */
function freeNameFor({ key, peer }: KuboKey, existing: readonly { key: string }[]): string {
  const name = key === 'self' ? nameForSelf : key
  const isTaken = existing.some((other) => other.key === name)

  return isTaken ? `${name}-${peer.slice(-6)}` : name
}

/** True if a name has another value than in Kubo, which is not known to be a later one. */
function isBehind({ value, sequence }: { value: string | null; sequence?: number | null }, last: LastValue): boolean {
  if (value === last.value) return false
  if (value === null || last.sequence === undefined) return true

  return (sequence ?? 0) <= Number(last.sequence)
}

/** Undefined if the name was never published, or its record has expired. Throws if Kubo does not say which it is. */
async function lastValue({ kubo, signer }: KeysDeps, name: string, options: Abortable): Promise<LastValue | undefined> {
  const bytes = await recordBytes(kubo, name, options)
  const record = bytes && (await verifyIpnsRecord(bytes, parseIpnsName(name), { signer, nowMs: 0 }))
  if (record) return { value: usualPathOf(record.value), sequence: record.sequence, ttlMs: record.ttlMs }

  // An old Kubo, or one that runs offline, gives out no records, but still resolves its own names.
  try {
    const { Path: path } = await kubo.one('name/resolve', { arg: name, recursive: 'false', nocache: 'true' }, options)
    return { value: usualPathOf(String(path)) }
  } catch (error) {
    if (isRefusal(error) && noValuePattern.test(sentenceOf(error))) return undefined
    throw error
  }
}

/** Only an offline lookup tells an expired record from none. */
async function hasExpiredRecord(kubo: KuboClient, name: string, options: Abortable): Promise<boolean> {
  try {
    // A record that is valid now was renewed since the last lookup, and its value has not moved either.
    const events = await Array.fromAsync(kubo.lines('routing/get', { arg: name, offline: 'true' }, options))
    return events.some(({ Type: type }) => type === valueEvent)
  } catch (error) {
    if (!isRefusal(error)) throw error
    return /expired/.test(sentenceOf(error))
  }
}

async function recordBytes(kubo: KuboClient, name: string, options: Abortable): Promise<Uint8Array | undefined> {
  const ignoreRefusal = (error: unknown): undefined => {
    if (!isRefusal(error)) throw error
  }

  // `name/get` is new in Kubo 0.40.
  const bytes = await kubo.whole('name/get', { arg: name }, options).catch(ignoreRefusal)
  if (bytes) return bytes

  // Up to 0.18, Kubo also reports each step of its query.
  const events = await Array.fromAsync(kubo.lines('routing/get', { arg: name }, options)).catch(ignoreRefusal)
  const event = events?.findLast(({ Type: type }) => type === valueEvent)
  return event && Buffer.from(String(event.Extra), 'base64')
}

/** Kubo also accepts `/ipld/`, and a CID in any base. */
function usualPathOf(value: string): string {
  return value.replace(/^\/ip(?:fs|ld)\/[^/]+/, (root) => `/ipfs/${parsePath(root).root}`)
}
