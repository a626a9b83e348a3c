// Lists what a Kubo node keeps: its pins, its file tree and its IPNS names. It reads no content.
import { CID } from 'multiformats/cid'
import type { LeftBehind } from '../../../api/kubo-import.ts'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import type { FingerprintSet } from '../../../content/store/mark-sets.ts'
import { parseCid } from '../../../core/cid.ts'
import { parseIpnsName } from '../../../core/ipns-name.ts'
import type { PeerId } from '../../../core/peer.ts'
import { NodeError } from '../../home/errors.ts'
import { isRefusal, type KuboClient } from './client.ts'
import { importLimits } from './limits.ts'

export interface KuboPin {
  cid: string
  label: string | undefined
}

export function leftPin(kind: LeftBehind['kind'], { cid, label }: KuboPin, why: string): LeftBehind {
  return { kind, cid, ...(label !== undefined && { label }), why }
}

export interface KuboKey {
  /** The name of the key, such as `self`. */
  key: string
  /** The IPNS name. */
  peer: PeerId
}

export interface Inventory {
  peerId: string
  /** Where it listens for other peers. */
  addresses: string[]
  pins: KuboPin[]
  directPins: KuboPin[]
  /** The root of the file tree (MFS). Undefined if that is empty. */
  filesRoot: string | undefined
  keys: KuboKey[]
  /** What Kubo lists in a form that potluck cannot use, or cannot list. */
  left: LeftBehind[]
}

export async function inventoryOf(kubo: KuboClient, options: Abortable): Promise<Inventory> {
  const identity = await kubo.one('id', {}, options)
  const left: LeftBehind[] = []
  const leaveIfRefused =
    (entry: Omit<LeftBehind, 'why'>) =>
    (error: unknown): undefined => {
      if (!isRefusal(error)) throw error
      left.push({ ...entry, why: sentenceOf(error) })
    }

  return {
    peerId: String(identity.ID),
    addresses: Array.isArray(identity.Addresses) ? identity.Addresses.map(String) : [],
    pins: await pinsOf(kubo, { type: 'recursive', left }, options),
    directPins: await pinsOf(kubo, { type: 'direct', left }, options),
    filesRoot: await filesRootOf(kubo, options).catch(leaveIfRefused({ kind: 'entry', label: '/' })),
    keys: (await keysOf(kubo, left, options).catch(leaveIfRefused({ kind: 'key' }))) ?? [],
    left,
  }
}

async function filesRootOf(kubo: KuboClient, options: Abortable): Promise<string | undefined> {
  const { Blocks: entryCount, Hash: hash } = await kubo.one('files/stat', { arg: '/' }, options)
  const root = parseCid(String(hash))
  if (!root) throw new NodeError('KUBO_REFUSED', 'Kubo has not given the CID of its file tree')

  return entryCount === 0 ? undefined : root.toString()
}

async function keysOf(kubo: KuboClient, left: LeftBehind[], options: Abortable): Promise<KuboKey[]> {
  const { Keys: listed } = await kubo.one('key/list', {}, options)
  const keys: KuboKey[] = []

  for (const entry of Array.isArray(listed) ? listed : []) {
    const key = String(entry?.Name)
    try {
      keys.push({ key, peer: parseIpnsName(String(entry?.Id)) })
    } catch {
      left.push({ kind: 'key', label: key, why: 'potluck has only Ed25519 and RSA keys, and this is of another type' })
    }
  }

  return keys
}

async function pinsOf(
  kubo: KuboClient,
  { type, left }: { type: string; left: LeftBehind[] },
  options: Abortable,
): Promise<KuboPin[]> {
  const pins: KuboPin[] = []

  for await (const { Cid: text, Name: name } of kubo.lines(
    'pin/ls',
    { type, stream: 'true', names: 'true' },
    options,
  )) {
    // Some versions end a stream without pins with an empty object.
    if (text === undefined) continue
    if (pins.length + left.length === importLimits.pinsMax)
      throw new NodeError('REQUEST_INVALID', `a node with more than ${importLimits.pinsMax} pins cannot be imported`)

    const cid = parseCid(String(text))
    const label = typeof name === 'string' && name !== '' ? name : undefined
    if (cid) pins.push({ cid: cid.toString(), label })
    else left.push(leftPin('unsupported', { cid: String(text), label }, 'potluck cannot read this CID'))
  }

  return pins
}

/**
 * Counts Kubo's blocks that are neither in `known`, which has multihashes, nor below one of `roots`. Kubo has to read
 * those DAGs, so pass only the roots whose blocks `known` lacks. Undefined if Kubo cannot list its blocks.
 */
export async function countOtherBlocks(
  kubo: KuboClient,
  { known, roots }: { known: FingerprintSet; roots: readonly string[] },
  options: Abortable,
): Promise<number | undefined> {
  const multihashesOf = async function* (command: string, query: Record<string, string | string[]>) {
    for await (const { Ref: ref } of kubo.lines(command, query, options)) {
      const cid = typeof ref === 'string' ? parseCid(ref) : undefined
      if (cid) yield cid.multihash.bytes
    }
  }

  try {
    for (const arg of chunksOf(roots, importLimits.rootsPerCall)) {
      for (const root of arg) known.add(CID.parse(root).multihash.bytes)
      for await (const multihash of multihashesOf('refs', { arg, recursive: 'true', unique: 'true' }))
        known.add(multihash)
    }

    let count = 0
    for await (const multihash of multihashesOf('refs/local', {})) {
      if (!known.has(multihash)) count++
    }
    return count
  } catch (error) {
    if (isRefusal(error)) return undefined
    throw error
  }
}
