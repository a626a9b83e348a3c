// Reading by an IPFS path: a CID or an IPNS name, with a path below it. The cluster's names, labels and folders mean nothing here,
// and no caller reaches a private folder.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { isPrivateBlock } from '../../core/block.ts'
import { formatRef, parseRef, type Ref } from '../../core/ref.ts'
import { type Resolved, resolvePath } from '../../content/files/read/resolve.ts'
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
  // A key must not even learn that a private folder has the content. The user is told, before other machines are asked for it.
  const { space, ...resolved } = await deps.peer.reading.resolve(ref, {
    signal,
    isAnonymous: caller.keyId !== undefined,
  })
  if (space || isPrivateBlock(resolved.root))
    throw new NodeError('REQUEST_INVALID', 'private folders are not available through this API')
  return resolved
}

/** Fetches only the blocks on the way. */
export async function cidAt(context: RpcContext, path: string): Promise<CID> {
  const resolved = await resolveIpfsPath(context, path)
  return await context.deps.peer.reading.run(path, 'ls', { signal: context.signal, resolved }, rootOf)
}

/** `reason` is one that `Reading` knows: `cat` and `ls` only cache what they fetch. */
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
