// A gateway on a real socket that serves content from memory, with fixtures of small blocks and functions to build
// more.
import assert from 'node:assert/strict'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../src/base/abort.ts'
import { defaultProfile as profile } from '../../src/content/files/unixfs/profiles.ts'
import { directoryBlock, fileBlock, partOf } from '../../src/content/files/unixfs/unixfs.ts'
import { Block, codecs } from '../../src/core/block.ts'
import type { Passing } from '../../src/core/ports.ts'
import { parseRef } from '../../src/core/ref.ts'
import {
  type Gateway,
  type GatewayDeps,
  type GatewayOptions,
  openGateway,
} from '../../src/interfaces/gateway/server.ts'
import { VirtualClock } from './clock.ts'
import { MemoryBlocks } from './memory-blocks.ts'

export const blocks = new MemoryBlocks()

export async function kept(block: Block): Promise<Block> {
  await blocks.put(block)
  return block
}

export const leaf = (content: string | Uint8Array) => kept(Block.of(0x55, Buffer.from(content)))
export const entry = (name: string, { cid, bytes }: Block) => ({ name, cid, tsize: bytes.byteLength })
export const folder = (...entries: ReturnType<typeof entry>[]) => kept(directoryBlock(profile, entries))
export const fileIn = (pieces: Block[]) =>
  kept(
    fileBlock(
      profile,
      pieces.map((piece) => partOf(piece, piece.bytes.byteLength)),
    ),
  )

/** Nobody brings it, but whoever asks waits. */
export const never = Block.of(0x55, Buffer.from('this takes for ever')).cid

/** How many blocks were asked for, how many of them are still waited for, and how many lie in memory that is used again. */
export const state = { asked: 0, waiting: 0, lent: 0 }

/** The block in memory that holds something else as soon as it is let go. */
async function lent(cid: CID): Promise<Block> {
  const bytes = new Uint8Array((await blocks.get(cid)).bytes)
  state.lent++
  const release = () => {
    state.lent--
    bytes.fill(0)
  }
  return Block.known(cid, bytes, { bytes, hold: () => assert.fail('nobody keeps it'), release })
}

const content = {
  get: (cid: CID, { signal, isPassing }: Abortable & Passing = {}) => {
    state.asked++
    if (!cid.equals(never)) return isPassing && cid.code === codecs.raw ? lent(cid) : blocks.get(cid)
    state.waiting++
    return new Promise<Block>((_, reject) =>
      signal?.addEventListener('abort', () => {
        state.waiting--
        reject(signal.reason)
      }),
    )
  },
}

export const clock = new VirtualClock()

/** `names` are what names of the cluster and of the DNS stand for. */
export function gatewayAt(
  options: Pick<GatewayOptions, 'network'> & Partial<GatewayOptions>,
  names: Record<string, string> = {},
): Promise<Gateway> {
  const dnslinks = new Map(Object.entries(names))
  const pathOf = (ref: string) => {
    const [, name = '', below = ''] = /^(?:\/ipns\/)?([^/]*)(.*)$/s.exec(ref) ?? []
    return dnslinks.has(name) ? `${dnslinks.get(name)}${below}` : ref
  }
  // Only what the gateway uses of a peer.
  const reading = {
    dnslinks,
    takedowns: async () => undefined,
    isHere: (cid: CID) => blocks.has(cid),
    run: (ref: string, _reason: string, { signal }: { signal: AbortSignal }, work: (...given: unknown[]) => unknown) =>
      work(content, parseRef(pathOf(ref)), signal),
  } as unknown as GatewayDeps['reading']
  const links = { find: () => undefined } as unknown as GatewayDeps['links']
  const deps: GatewayDeps = { reading, links, routing: { ipns: async () => undefined }, clock }
  return openGateway(deps, { host: '127.0.0.1', port: 0, token: 'secret', ...options })
}
