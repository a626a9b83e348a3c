// The option `public` of `get` and `pin add`: reads a CID or an IPNS name in the open network. A cluster never does
// that unless it is asked, because every request shows strangers what it is looking for.

import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { LongOptions } from '../../../api/operation.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { lazy } from '../../../base/lazy.ts'
import { Scope } from '../../../base/scope.ts'
import { advise } from '../../../base/suggestions.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import { endingAtTotal } from '../../../core/progress.ts'
import { ExchangeError } from '../../../network/exchange/errors.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { PeerState } from '../../ground/peer-state.ts'
import { clusterPins } from '../../ground/pins/pinning-deps.ts'
import type { Content } from '../../ground/reading/content.ts'
import type { Reading, ReadOptions, Resolved } from '../../ground/reading/reading.ts'
import { almostCid, type NameResolvers } from '../../ground/reading/refs.ts'
import { NodeError } from '../../home/errors.ts'
import type { OnlineDeps } from '../../node/online.ts'

export interface PublicReadingDeps {
  ports: OnlineDeps
  state: PeerState
  operations: Operations
  reading: Reading
}

/** `isOutside`: the content is in a store that ends with the call, and not in this peer's. */
export type Work<T> = (content: Content, resolved: Resolved & { isOutside?: true }, signal: AbortSignal) => Promise<T>

type Options = ReadOptions & { public?: boolean | undefined }

/** Like `Reading.run`, but with the option `public` a member reads from the open network. */
export function readAsAsked<T>(
  deps: PublicReadingDeps,
  ref: string,
  reason: string,
  options: Options,
  work: Work<T>,
): Promise<T> {
  return endingAtTotal(options.onProgress, (onProgress) => read(deps, ref, reason, { ...options, onProgress }, work))
}

async function read<T>(
  deps: PublicReadingDeps,
  ref: string,
  reason: string,
  options: Options,
  work: Work<T>,
): Promise<T> {
  const { state, operations, reading } = deps
  const isPrivate = state.config().network === 'private'
  if (isPrivate && options.public)
    return await operations.run(options, (signal) => readOutside(deps, ref, reason, { ...options, signal }, work))

  try {
    return await reading.run(ref, reason, options, work)
  } catch (error) {
    const mayBeOutside = isPrivate && !options.isByKey && codeOf(error) === 'NO_PROVIDERS' && almostCid.test(ref)
    const hint = advise`; with ${option('public')}, the open network is asked instead`
    // One read may run inside another, as that of `since` does.
    if (!mayBeOutside || sentenceOf(error).endsWith(hint.text)) throw error

    const why = advise`${sentenceOf(error)}${hint}`
    throw new ExchangeError('NO_PROVIDERS', why, { retryable: true, cause: error })
  }
}

/** Resolves none of the cluster's names, whose CIDs strangers must not be asked for. */
export function outsideResolvers(ipns: NameResolvers['ipns']): NameResolvers {
  const refuse = () =>
    Promise.reject(new NodeError('REQUEST_INVALID', advise`${option('public')} takes only a CID or an IPNS name`))

  return { ipns, names: { get: refuse } }
}

/** Resolves a REF for which strangers may be asked. Throws REQUEST_INVALID for any other. */
export async function resolveOutside(
  { reading }: PublicReadingDeps,
  ref: string,
  { resolve, signal }: NameResolvers['ipns'] & { signal: AbortSignal },
): Promise<Resolved> {
  const resolved = await reading.resolve(ref, { signal, restrict: () => outsideResolvers({ resolve }) })
  const { root, space } = resolved
  if (space || isPrivateBlock(root))
    throw new NodeError('REQUEST_INVALID', `${root} is in a private folder, so the open network is not asked for it`)

  return resolved
}

/** Strangers need not hear of content that the cluster has pinned whole. */
export async function isHeldByCluster({ state }: PublicReadingDeps, root: CID, signal: AbortSignal): Promise<boolean> {
  const pin = await clusterPins(state.pinning())?.status(root, { signal })
  return pin !== undefined && pin.held > 0
}

/** Throws NO_PEER, CONFIG_INVALID and REQUEST_INVALID. */
async function readOutside<T>(
  deps: PublicReadingDeps,
  ref: string,
  reason: string,
  options: LongOptions & { signal: AbortSignal },
  work: Work<T>,
): Promise<T> {
  const { ports, state, reading } = deps
  const { signal, onProgress } = options
  const settings = state.config()
  state.needOnline()

  // Nothing is dialed before the REF has been checked, unless it is an IPNS name.
  await using scope = new Scope()
  const network = lazy(async () => {
    const { openPublicNetwork } = await import('./outside.ts')
    return scope.use(await openPublicNetwork({ ...ports, settings, purpose: `${reason} ${ref}` }))
  })

  const resolved = await resolveOutside(deps, ref, {
    signal,
    resolve: async (name, options) => await (await network()).ipns.resolve(name, options),
  })
  const { root } = resolved
  if (await isHeldByCluster(deps, root, signal)) return await reading.run(ref, reason, { ...options, resolved }, work)

  await using content = await (await network()).contentOf(root, { signal, onProgress })
  return await work(content, { ...resolved, isOutside: true }, signal).catch((error: unknown) => {
    content.noteFailure?.(error)
    throw error
  })
}
