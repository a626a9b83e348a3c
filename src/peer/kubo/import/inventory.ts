// Lists what a Kubo node keeps: its pins, its file tree and its IPNS names. It reads no content.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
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
}

export async function inventoryOf(kubo: KuboClient, options: Abortable): Promise<Inventory> {
  const identity = await kubo.one('id', {}, options)
  const files = await kubo.one('files/stat', { arg: '/' }, options)
  const { Keys: keys } = await kubo.one('key/list', {}, options)

  return {
    peerId: String(identity.ID),
    addresses: Array.isArray(identity.Addresses) ? identity.Addresses.map(String) : [],
    pins: await pinsOf(kubo, 'recursive', options),
    directPins: await pinsOf(kubo, 'direct', options),
    filesRoot: files.Blocks === 0 ? undefined : cidIn(files.Hash),
    keys: (Array.isArray(keys) ? keys : []).map((key) => ({
      key: String(key?.Name),
      peer: parseIpnsName(String(key?.Id)),
    })),
  }
}

async function pinsOf(kubo: KuboClient, type: string, options: Abortable): Promise<KuboPin[]> {
  const pins: KuboPin[] = []

  for await (const { Cid: cid, Name: name } of kubo.lines('pin/ls', { type, stream: 'true', names: 'true' }, options)) {
    // Some versions end a stream without pins with an empty object.
    if (cid === undefined) continue
    if (pins.length === importLimits.pinsMax)
      throw new NodeError('REQUEST_INVALID', `a node with more than ${importLimits.pinsMax} pins cannot be imported`)

    pins.push({ cid: cidIn(cid), label: typeof name === 'string' && name !== '' ? name : undefined })
  }

  return pins
}

function cidIn(value: unknown): string {
  const cid = typeof value === 'string' ? parseCid(value) : undefined
  if (!cid) throw new NodeError('KUBO_REFUSED', 'Kubo has listed something that is not a CID')

  return cid.toString()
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
