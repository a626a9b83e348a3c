// Moves Kubo's IPNS keys, each with the value and the sequence number of its last record.

import { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { LeftBehind, MovedKey } from '../../../api/kubo-import.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import { formatIpnsName, parseIpnsName } from '../../../core/ipns-name.ts'
import { type IpnsRecord, verifyIpnsRecord } from '../../../core/ipns-record.ts'
import type { Signer } from '../../../core/ports.ts'
import { isRefusal, type KuboClient } from './client.ts'
import type { KuboKey } from './inventory.ts'
import type { KuboRepo } from './repo.ts'

interface KeysDeps {
  kubo: KuboClient
  repo: KuboRepo | undefined
  ipns: Pick<Peer['ipns'], 'import' | 'list'>
  signer: Pick<Signer, 'verify'>
}

export interface KeysOutcome {
  moved: MovedKey[]
  left: LeftBehind[]
}

/** potluck has a `self` of its own. */
const nameForSelf = 'kubo-self'
/** A new Kubo points `self` at this. */
const emptyDirectory = CID.parse('QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn').toV1()
const noRecord = 'Kubo has no valid record of this name, so it has no value until you publish one'

/** With `dryRun`, `moved` has the keys that would move. */
export async function moveKeys(
  deps: KeysDeps,
  keys: readonly KuboKey[],
  { dryRun, signal }: Abortable & { dryRun: boolean },
): Promise<KeysOutcome> {
  const { repo, ipns } = deps
  const outcome: KeysOutcome = { moved: [], left: [] }
  const existing = await Array.fromAsync(ipns.list({ signal }))

  for (const kuboKey of keys) {
    const name = `/ipns/${formatIpnsName(kuboKey.peer)}`
    const sameKey = existing.find((key) => parseIpnsName(key.name) === kuboKey.peer)
    const key = sameKey?.key ?? freeNameFor(kuboKey, existing)

    if (!repo) {
      if (sameKey) outcome.moved.push(infoOf(sameKey))
      else
        outcome.left.push({
          kind: 'key',
          label: kuboKey.key,
          why: `keys are read only from Kubo's repository (${option('repo')})`,
        })
      continue
    }

    try {
      const secret = await repo.readKey(kuboKey.key)
      const record = await lastRecord(deps, name, { signal })
      const last = record && { value: record.value, sequence: Number(record.sequence), ttlMs: record.ttlMs }

      const planned = { key, name, value: record?.value ?? null }
      const moved = dryRun ? planned : infoOf(await ipns.import(key, secret, { ...last, signal }))
      outcome.moved.push(moved.value === null ? { ...moved, note: noRecord } : moved)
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

/** Undefined if the name was never published, or its record has expired. */
async function lastRecord(
  { kubo, signer }: KeysDeps,
  name: string,
  options: Abortable,
): Promise<IpnsRecord | undefined> {
  const ignoreRefusal = (error: unknown): undefined => {
    if (!isRefusal(error)) throw error
  }

  // `name/get` is new in Kubo 0.40.
  let bytes = await kubo.whole('name/get', { arg: name }, options).catch(ignoreRefusal)
  if (!bytes) {
    const event = await kubo.one('routing/get', { arg: name }, options).catch(ignoreRefusal)
    bytes = event && Buffer.from(String(event.Extra), 'base64')
  }

  return bytes && (await verifyIpnsRecord(bytes, parseIpnsName(name), { signer, nowMs: 0 }))
}
