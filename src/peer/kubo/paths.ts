// Reads content by IPFS path: a CID or an IPNS name, with an optional path below it. The cluster's names, labels and
// folder paths are not accepted, and no caller can read a private folder.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { type Resolved, resolvePath } from '../../content/files/read/resolve.ts'
import { isPrivateBlock } from '../../core/block.ts'
import { formatRef, parseRef, type Ref } from '../../core/ref.ts'
import { NodeError } from '../home/errors.ts'
import { type Content, rootOf } from '../operations/content.ts'
import type { Caller, RpcDeps } from './deps.ts'

export interface RpcContext {
  deps: RpcDeps
  caller: Caller
  signal: AbortSignal
}

/** Throws REF_INVALID, REQUEST_INVALID, and ROLE_REFUSED on a storage machine. */
export async function resolveIpfsPath({ deps, caller, signal }: RpcContext, path: string): Promise<Ref> {
  const ref = path.startsWith('/ipns/') ? path : formatRef(parseRef(path))

  // For a caller with an access key, ignore private folders: it must not even learn that one has the content. A caller
  // with the API token gets the error below instead, before the CID is revealed to other machines.
  const { space, ...resolved } = await deps.peer.reading.resolve(ref, {
    signal,
    isAnonymous: caller.keyId !== undefined,
  })
  if (space || isPrivateBlock(resolved.root))
    throw new NodeError('REQUEST_INVALID', 'private folders are not available through this API')

  return resolved
}

/** Resolves a path to its CID, and fetches only the blocks along the path. */
export async function cidAt(context: RpcContext, path: string): Promise<CID> {
  const resolved = await resolveIpfsPath(context, path)
  return await context.deps.peer.reading.run(path, 'ls', { signal: context.signal, resolved }, rootOf)
}

/** Resolves a path and streams the results of `work`. If `reason` is `cat` or `ls`, fetched blocks are only cached. */
export async function* readAt<T>(
  context: RpcContext,
  path: string,
  reason: string,
  work: (content: Content, target: Resolved, options: Abortable) => AsyncIterable<T> | Iterable<T>,
): AsyncGenerator<T> {
  const options = { signal: context.signal, resolved: await resolveIpfsPath(context, path) }
  yield* context.deps.peer.reading.stream(path, reason, options, async function* (content, resolved, signal) {
    yield* work(content, await resolvePath(content, resolved, { signal }), { signal })
  })
}
