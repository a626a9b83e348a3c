// Reads content by IPFS path: a CID or an IPNS name, with an optional path below it. The cluster's names, labels and
// folder paths are not accepted, and no caller can read a private folder.
import { bases } from 'multiformats/basics'
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { type Place, type Resolved, resolvePath, resolvePlace } from '../../content/files/read/resolve.ts'
import { isPrivateBlock } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, LinksOf } from '../../core/ports.ts'
import { formatRef, parseRef, type Ref } from '../../core/ref.ts'
import type { Content } from '../ground/reading/content.ts'
import { refusePrivateBlock } from '../ground/reading/read-rules.ts'
import type { MatchedRef } from '../ground/reading/refs.ts'
import { NodeError } from '../home/errors.ts'
import type { Caller, RpcDeps } from './deps.ts'

export interface RpcContext {
  deps: RpcDeps
  caller: Caller
  signal: AbortSignal
  /** Nothing is fetched: a block that this machine lacks is an error. */
  isOffline?: boolean | undefined
  /** The size of the request's body, if the client has announced it. */
  bodyBytes?: number | undefined
}

/** Reads the blocks below a path, and refuses links to the blocks of private folders. */
export interface PlainContent extends BlockReader {
  fetchDag(cid: CID, options: Abortable): Promise<void>
}

const namespace = /^\/ip(fs|ld)\//

/** The CID with which a path begins, as it is written there. */
export function rootTextOf(path: string): string {
  return path.replace(namespace, '').split('/', 1)[0]!
}

/** Also takes what only Kubo accepts: the prefix `/ipld/`, and a CID in any base. Throws REF_INVALID. */
export function parsePath(path: string): Ref {
  const bare = path.replace(namespace, '')
  const rootText = rootTextOf(path)
  const base = Object.values(bases).find(({ prefix }) => rootText.startsWith(prefix))
  if (!base || rootText.length > limits.cidCharactersMax) return parseRef(bare)

  let root: CID
  try {
    root = CID.parse(rootText, base.decoder)
  } catch {
    // This throws the usual explanation.
    return parseRef(bare)
  }
  return parseRef(`${root}${bare.slice(rootText.length)}`)
}

/** Throws REF_INVALID, REQUEST_INVALID, and ROLE_REFUSED on a storage machine. */
export async function resolveIpfsPath({ deps, caller, signal, isOffline }: RpcContext, path: string): Promise<Ref> {
  const ref = path.startsWith('/ipns/') ? path : formatRef(parsePath(path))

  // For a caller with an access key, ignore private folders: it must not even learn that one has the content. A caller
  // with the API token gets the error below instead, before the CID is revealed to other machines.
  const { space, ...resolved } = await deps.peer.reading.resolve(ref, {
    signal,
    offline: isOffline,
    isAnonymous: caller.keyId !== undefined,
  })
  if (space || isPrivateBlock(resolved.root))
    throw new NodeError('REQUEST_INVALID', 'private folders are not available through this API')

  return resolved
}

/** Resolves a path to its CID, and fetches only the blocks along the path. */
export function cidAt(context: RpcContext, path: string): Promise<CID> {
  return runAt(context, path, 'ls', cidOf)
}

/** Like `cidAt`, but the path may end inside a node, and its last block is fetched only then. */
export function placeAt(context: RpcContext, path: string): Promise<Place> {
  return runAt(context, path, 'ls', resolvePlace)
}

/** A REF without a path needs no reads. */
export async function cidOf(content: PlainContent, ref: Ref, options: Abortable): Promise<CID> {
  return ref.path.length === 0 ? ref.root : (await resolvePath(content, ref, options)).cid
}

/** Runs `work` with the root of a path and the names below it. `reason` is as for `readAt`. */
export async function runAt<T>(
  context: RpcContext,
  path: string,
  reason: string,
  work: (content: PlainContent, ref: MatchedRef, options: Abortable) => Promise<T>,
): Promise<T> {
  const { deps, signal, isOffline } = context
  const options = { signal, offline: isOffline, resolved: await resolveIpfsPath(context, path) }
  return await deps.peer.reading.run(path, reason, options, (content, ref, signal) =>
    work(plainContentOf(content, deps.linksOf), ref, { signal }),
  )
}

/** Resolves a path and streams the results of `work`. If `reason` is `cat` or `ls`, fetched blocks are only cached. */
export async function* readAt<T>(
  context: RpcContext,
  path: string,
  reason: string,
  work: (content: PlainContent, target: Resolved, options: Abortable) => AsyncIterable<T> | Iterable<T>,
): AsyncGenerator<T> {
  const { deps, signal, isOffline } = context
  const options = { signal, offline: isOffline, resolved: await resolveIpfsPath(context, path) }
  yield* deps.peer.reading.stream(path, reason, options, async function* (anyContent, resolved, signal) {
    const content = plainContentOf(anyContent, deps.linksOf)
    yield* work(content, await resolvePath(content, resolved, { signal }), { signal })
  })
}

/** A caller can store a node with any links, so checking the root of a path is not enough. */
function plainContentOf(content: Content, linksOf: LinksOf): PlainContent {
  const plainLinksOf: LinksOf = (block) => linksOf(block).map(refusePrivateBlock)
  const use = content.use?.bind(content)

  return {
    get: async (cid, options) => await content.get(refusePrivateBlock(cid), options),
    isKnownLeaf: (cid) => content.isKnownLeaf?.(refusePrivateBlock(cid)) === true,
    fetchDag: (cid, options) => content.fetchDag(cid, { ...options, linksOf: plainLinksOf }),
    ...(use && { use: async (cid, work, options) => await use(refusePrivateBlock(cid), work, options) }),
  }
}
