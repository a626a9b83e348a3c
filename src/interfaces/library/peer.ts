// Builds the peer object that an application gets, from the table of operations. Its methods need no `this`, and it
// exposes none of the peer's internal components.
import type { CID } from 'multiformats/cid'
import type { CatOptions } from '../../api/content.ts'
import { libraryOperations } from '../../api/library.ts'
import { listOperations } from '../../api/operation.ts'
import type { MemoryEntry } from '../../content/files/add/add-entries.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { Blocks } from './blockstore.ts'
import type { Calls } from './calls.ts'
import { Protocols } from './protocols.ts'
import { Topics } from './topics.ts'
import type { AddAllOptions, Peer } from './types.ts'
import { addUndocumented } from './undocumented.ts'

type Group = Record<string, unknown>
type Method = (...given: unknown[]) => unknown

export function publicPeer(local: LocalPeer, calls: Calls, close: () => Promise<void>): Peer {
  const { store, readable, environment, operations, needOnline, clock, log } = local.rpc.deps
  const { follow, unpinned } = local
  const protocols = new Protocols({ needOnline, follow, clock, log })

  const peer = exposeAll(local, calls, {
    addAll: (directory: AsyncIterable<MemoryEntry>, options: AddAllOptions) => local.add({ directory }, options),
    // Each chunk is copied for the application before the next is read, so the store can reuse its memory.
    cat: (ref: string, options: CatOptions) => local.cat(ref, { ...options, isPassing: 'rehashed' }),
    dag: { put: local.dag.putValue.bind(local.dag), get: local.dag.getValue.bind(local.dag) },
    blockstore: new Blocks({ store, readable, environment, operations, needOnline, unpinned, peer: local }),
    topics: new Topics({ needOnline, follow }),
    protocols,
    stop(options: Parameters<Peer['stop']>[0]) {
      if (options?.check) return local.stop(options)
      return peer.shutDown().then(() => ({ pid: process.pid }))
    },
  })

  const whileOpen = <T>(work: () => T): T => {
    calls.requireOpen()
    return work()
  }

  peer.protocols.handle = (id, handler) => whileOpen(() => protocols.handle(id, handler))
  addBytesToPairs(peer.blockstore)
  addUndocumented(peer, local, calls)
  Object.defineProperty(peer, 'settings', { enumerable: true, get: () => structuredClone(local.settings) })

  const { stop } = peer
  return Object.assign(peer, {
    identity: () => whileOpen(() => local.identity()),
    ended: local.ended,
    // Like `close`, it may be called twice.
    stop: (...given: Parameters<typeof stop>) => {
      if (calls.isClosed) return close().then(() => ({ pid: process.pid }))
      return stop(...given)
    },
    close,
    shutDown: close,
    [Symbol.asyncDispose]: close,
  })
}

/**
 * Wraps every operation as a library call. Methods in `overrides` replace those of `local`; their results share no
 * state with the peer, and so are not cloned.
 */
function exposeAll(local: LocalPeer, calls: Calls, overrides: Group): Peer {
  const peer: Group = {}

  for (const { name, operation } of listOperations(libraryOperations)) {
    const isOverridden = Object.hasOwn(overrides, name[0]!)

    // Descend to the operation's group, such as `folders`, in the new peer and in the implementation.
    let group = peer
    let owner = isOverridden ? overrides : (local as unknown as Group)
    for (const key of name.slice(0, -1)) {
      group[key] ??= {}
      group = group[key] as Group
      owner = owner[key] as Group
    }

    const key = name.at(-1)!
    const method: Method = (...given) => (owner[key] as Method)(...given)
    const copy = isOverridden ? (result: unknown) => result : structuredClone
    group[key] = calls.expose(operation, method, copy)
  }

  return peer as unknown as Peer
}

/** The wrapped `getMany` and `getAll` yield only CIDs. This makes them yield each with its bytes. */
function addBytesToPairs(blockstore: Peer['blockstore']): void {
  const { get, getMany, getAll } = blockstore

  async function* withBytes(
    cids: AsyncIterable<unknown>,
    options: Parameters<typeof get>[1],
  ): ReturnType<typeof getAll> {
    for await (const cid of cids as AsyncIterable<CID>) yield { cid, bytes: get(cid, options) }
  }

  blockstore.getMany = (cids, options) => withBytes(getMany(cids, options), options)
  blockstore.getAll = (options) => withBytes(getAll(options), options)
}
