// Performs an operation of the remote API for an access key. What a deploy key pins there is published as at Kubo's RPC.
import { CID } from 'multiformats/cid'
import type { Operation } from '../../../api/operation.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { moveOwnName } from '../../../peer/kubo/deploy/own-name.ts'
import type { RpcContext } from '../../../peer/kubo/paths.ts'
import type { Performing } from '../answers.ts'

/** Throws ACCESS_DENIED, and NOT_PUBLISHED after an operation that has otherwise succeeded. */
export function performForKey(
  context: RpcContext,
  operation: Operation,
  { args, perform }: Performing,
): ReturnType<Performing['perform']> {
  if (operation.path === 'name/publish') {
    const { ref, key, lifetimeMs, ttlMs } = args as { ref: string } & Parameters<typeof moveOwnName>[2]
    return moveOwnName(context, ref, { key, lifetimeMs, ttlMs })
  }

  const deployment = operation.allows === 'read' ? undefined : context.deps.deploys.of(context)
  if (!deployment) return perform(args)
  if (args.expiresMs !== undefined && context.deps.peer.settings.network === 'private')
    throw new NodeError('REQUEST_INVALID', 'what this key pins is published, and a publication cannot expire')

  return Promise.resolve(perform({ ...args, deployment })).then(async (result) => {
    if (operation.path === 'pin/restore') deployment.beforePin(CID.parse((result as { cid: string }).cid))

    await deployment.finish()
    return result
  })
}
