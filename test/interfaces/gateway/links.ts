// A gateway that serves links over a real socket, with content in memory behind it.
import type { CID } from 'multiformats/cid'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { defaultProfile as profile } from '../../../src/content/files/unixfs/profiles.ts'
import { directoryBlock } from '../../../src/content/files/unixfs/unixfs.ts'
import { Block } from '../../../src/core/block.ts'
import { parseRef } from '../../../src/core/ref.ts'
import { type GatewayDeps, openGateway } from '../../../src/interfaces/gateway/server.ts'
import { Operations } from '../../../src/peer/ground/in-flight.ts'
import { SharingGate } from '../../../src/peer/sharing/gate/gate.ts'
import { Links } from '../../../src/peer/sharing/links/links.ts'
import type { LinksDeps } from '../../../src/peer/sharing/links/links-deps.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { MemoryBlocks } from '../../twins/memory-blocks.ts'
import { MemoryTable } from '../../twins/table.ts'

/** Content that nobody has, and that everybody waits for. */
export const endless = Block.of(0x55, Buffer.from('this takes for ever'))

export async function openLinks() {
  const blocks = new MemoryBlocks()
  const put = async (block: Block) => {
    await blocks.put(block)
    return block
  }
  const leaf = (content: string | Uint8Array) => put(Block.of(0x55, Buffer.from(content)))
  const folder = (entries: Record<string, Block>) => {
    const links = Object.entries(entries).map(([name, { cid, bytes }]) => ({ name, cid, tsize: bytes.byteLength }))
    const sorted = links.sort((a, b) => Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)))
    return put(directoryBlock(profile, sorted))
  }
  const file = await leaf('the content of a file')
  /** What the name `photos` holds, how many wait for what never comes, and how long all of some content takes to get here. */
  const state = { photos: file.cid, waiting: 0, isUnpinned: false, arrives: async (_: CID) => {} }
  const content = {
    get: (cid: CID, { signal }: { signal?: AbortSignal } = {}) => {
      if (!cid.equals(endless.cid)) return blocks.get(cid)
      state.waiting++
      return new Promise<Block>((_, reject) =>
        signal?.addEventListener('abort', () => {
          state.waiting--
          reject(signal.reason)
        }),
      )
    },
    fetchDag: (cid: CID) => state.arrives(cid),
  }
  /** `photos` is a name, and `notes.txt` what a list of pins calls a file. */
  const refOf = (ref: string) =>
    ref === 'notes.txt' && !state.isUnpinned
      ? { root: file.cid, path: [], isPinned: true }
      : parseRef(ref.replace(/^photos/, String(state.photos)))
  type Work = (...given: unknown[]) => unknown
  const reading = {
    takedowns: async () => undefined,
    isHere: (cid: CID) => blocks.has(cid),
    run: async (ref: string, _why: string, { signal }: { signal: AbortSignal }, work: Work) =>
      work(content, refOf(ref), signal),
  } as unknown as GatewayDeps['reading']
  /** What the store keeps for links, by name. */
  const kept = new Map<string, CID>()
  const pins = {
    kept: (name: string) => kept.get(name),
    async keep(name, cid, { rows }) {
      kept.set(name, cid)
      rows()
    },
    async release(names, _reason, rows) {
      for (const name of names) kept.delete(name)
      rows?.()
    },
  } as LinksDeps['store']['pins']
  const table = new MemoryTable()
  const clock = new VirtualClock()
  const opening = {
    base: async () => ({ url: gateway.address, opens: 'machine' }),
    answer: (question: string) => `answer to ${question}`,
  } as unknown as LinksDeps['opening']
  const store = {
    table: () => table as never,
    pins,
    has: (cid: CID) => blocks.has(cid),
    // Only a ticket, or a link into a folder, writes blocks.
    lease: () => undefined,
    writer: () => undefined,
  }
  const pinned = { status: async (cid: CID) => (cid.equals(file.cid) ? { label: 'notes.txt' } : undefined) }
  const zeroMs = clock.nowMs() - clock.monotonicMs()
  const passed = { expiredBeforeMs: (periodMs) => zeroMs + clock.monotonicMs() - periodMs }
  const peer = { online: { components: { pins: { ...pinned, passed } } } } as unknown as LinksDeps['peer']
  const deps = {
    log: silentLog,
    store,
    servedContent: { withhold: async () => {} },
    pinning: () => ({ servedContent: { clearances: { vouchFor: async () => {}, lackingBelow: async () => [] } } }),
    gate: new SharingGate({ reading, store, cluster: () => undefined } as never),
    tickets: { sends: () => new Map() },
    operations: new Operations(),
    opening,
    peer,
    clock,
    random: seededRandom(1),
  }
  const links = new Links(deps)
  const thumbnails = { of: async (_: unknown, size: string) => Buffer.from(`a ${size} thumbnail`) }
  const gateway = await openGateway(
    { reading, links, thumbnails, routing: { ipns: async () => undefined }, clock },
    { host: '127.0.0.1', port: 0, network: 'private', token: 'secret' },
  )
  return {
    links,
    deps,
    gateway: gateway.address,
    file,
    leaf,
    folder,
    state,
    kept,
    table,
    clock,
    [Symbol.asyncDispose]: () => gateway[Symbol.asyncDispose](),
  }
}
