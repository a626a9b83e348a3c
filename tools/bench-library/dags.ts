// DAGs that change a little with each new root: a chain of nodes, and a tree in which one leaf is replaced.
import { randomBytes, randomInt } from 'node:crypto'
import * as cbor from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'
import type { Peer } from '../../src/index.ts'

export type Shape = 'chain' | 'tree'
/** Pins the next root in place of the last one, and waits for its copies. */
export type NextRoot = () => Promise<void>

export const recordBytes = 1024
export const copies = 3
const fanout = 32

async function store(peer: Peer, code: number, bytes: Uint8Array): Promise<CID> {
  return peer.blockstore.put(CID.createV1(code, await sha256.digest(bytes)), bytes)
}

const storeLeaf = (peer: Peer): Promise<CID> => store(peer, raw.code, randomBytes(recordBytes))
const storeNode = (peer: Peer, value: unknown): Promise<CID> => store(peer, cbor.code, cbor.encode(value))

async function pinRoot(peer: Peer, value: unknown, replaces: string | undefined): Promise<string> {
  return (await peer.dag.put(value, { wait: copies, ...(replaces && { replaces }) })).cid
}

async function chain(peer: Peer, length: number): Promise<NextRoot> {
  let previous: CID | null = null
  let pinned: string | undefined
  const record = (): unknown => ({ data: randomBytes(recordBytes), previous })
  for (let made = 1; made < length; made++) previous = await storeNode(peer, record())

  return async () => {
    pinned = await pinRoot(peer, record(), pinned)
    previous = CID.parse(pinned)
  }
}

async function tree(peer: Peer, leaves: number): Promise<NextRoot> {
  const levels = [await Promise.all(Array.from({ length: leaves }, () => storeLeaf(peer)))]
  const nodeAbove = (level: CID[], at: number): Promise<CID> =>
    storeNode(peer, level.slice(at * fanout, (at + 1) * fanout))

  for (let top = levels[0]!; top.length > fanout; top = levels.at(-1)!) {
    const length = Math.ceil(top.length / fanout)
    levels.push(await Promise.all(Array.from({ length }, (_, at) => nodeAbove(top, at))))
  }

  let pinned: string | undefined
  return async () => {
    let at = randomInt(leaves)
    levels[0]![at] = await storeLeaf(peer)

    for (let depth = 1; depth < levels.length; depth++) {
      at = Math.floor(at / fanout)
      levels[depth]![at] = await nodeAbove(levels[depth - 1]!, at)
    }
    pinned = await pinRoot(peer, levels.at(-1), pinned)
  }
}

export const shapes: Record<Shape, (peer: Peer, size: number) => Promise<NextRoot>> = { chain, tree }
