// Carries out `pin add --background`. Such a pin is a request in the queue of pin-requests.ts, and each attempt is an
// ordinary `pinAdd`. The result is therefore the user's own pin, and the request ends with its first success. Until
// then, the named root `unfinished/ID` keeps the blocks that have arrived.
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import { type PinInfo, type PinOptions, pinOperations } from '../../api/pins.ts'
import { codeOf } from '../../base/errors.ts'
import type { Setback } from '../../base/setbacks.ts'
import { advise } from '../../base/suggestions.ts'
import { unfinishedRootPrefix } from '../../content/store/gc-root-rows.ts'
import { requireKnownHash } from '../../core/block.ts'
import { normalizeRef } from '../../core/input/pasted-ref.ts'
import { parseIpnsRef } from '../../core/ipns-name.ts'
import type { Progress } from '../../core/progress.ts'
import { formatRef, parseRef } from '../../core/ref.ts'
import { counted, timeOf } from '../../core/units.ts'
import { unpinnedInfo } from '../ground/pins/pin-info.ts'
import { defaultLabelOf, labelsOf, requireValidPinRequest } from '../ground/pins/pin-request.ts'
import { replacedCidOf } from '../ground/pins/replace/replacements.ts'
import { refusePrivateFolder, resolveOptionsFor } from '../ground/reading/read-rules.ts'
import type { Resolved } from '../ground/reading/reading.ts'
import type { NameResolvers } from '../ground/reading/refs.ts'
import { NodeError } from '../home/errors.ts'
import { outsideResolvers } from '../public/outside/public-reading.ts'
import type { RpcDeps } from './deps.ts'
import type { BackgroundPin, BackgroundRequest, Fetched } from './request-record.ts'

const rootNameOf = ({ id }: BackgroundRequest): string => unfinishedRootPrefix + id

/** Errors that no later attempt would overcome, or only by filling the disk again. */
const finalCodes = new Set<string | undefined>([
  'CODEC_UNSUPPORTED',
  'CONFIG_INVALID',
  'DAG_INVALID',
  'DAG_TOO_LARGE',
  'NO_ROOM',
  'PATH_NOT_FOUND',
  'PATH_TO_VALUE',
  'REQUEST_INVALID',
  'ROLE_REFUSED',
  'STORE_FULL',
])

export const isFinalCode = (code: string | undefined): boolean => finalCodes.has(code)

/** Checks everything that needs no waiting. Throws NO_PEER, and what `pinAdd` throws before it fetches. */
export async function backgroundPinOf(deps: RpcDeps, ref: string, given: PinOptions): Promise<BackgroundPin> {
  deps.needOnline()
  if (given.wait !== undefined || given.offload)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${option('background')} returns at once, but ${option('wait')} and ${option('offload')} wait for copies`,
    )

  requireValidPinRequest(deps.pinning(), given)
  if (given.replaces !== undefined) replacedCidOf(given.replaces)

  const resolved = await resolveUnlessIpns(deps, ref, given)
  if (resolved) {
    refusePrivateFolder(ref, resolved)
    requireKnownHash(resolved.root)
  }

  const isStored = (name: string): boolean => name !== 'background' && Object.hasOwn(pinOperations.pinAdd.options, name)
  const options = Object.fromEntries(Object.entries(given).filter(([name]) => isStored(name)))

  return {
    ref: resolved ? formatRef(resolved) : ref,
    options: { ...options, defaultLabel: defaultLabelOf(ref) },
    network: deps.peer.settings.network,
    fetched: { cid: resolved?.path.length === 0 ? resolved.root.toString() : undefined, bytes: 0 },
  }
}

/** Undefined if the REF leads through an IPNS name, whose record may be as hard to find as the content. */
async function resolveUnlessIpns({ peer }: RpcDeps, ref: string, options: PinOptions): Promise<Resolved | undefined> {
  const postponed = new Error('an IPNS name is resolved by each attempt')
  const ipns = { resolve: () => Promise.reject(postponed) }
  const isOutside = options.public && peer.settings.network === 'private'
  const restrict = (resolvers: NameResolvers) => (isOutside ? outsideResolvers(ipns) : { ...resolvers, ipns })

  try {
    return await peer.reading.resolve(ref, resolveOptionsFor('pin add', { signal: options.signal, restrict }))
  } catch (error) {
    if (error === postponed) return undefined
    throw error
  }
}

/** One attempt, which updates `request.fetched` as it goes. */
export async function keepInBackground(deps: RpcDeps, request: BackgroundRequest, signal: AbortSignal): Promise<void> {
  try {
    const hasExpired = (request.options.expiresMs ?? Number.POSITIVE_INFINITY) <= deps.clock.nowMs()
    if (!hasExpired) await fetchAndPin(deps, request, signal)
  } catch (error) {
    if (isFinalCode(codeOf(error))) await releaseUnfinished(deps, request)
    throw error
  }

  await releaseUnfinished(deps, request)
}

async function fetchAndPin({ peer, store }: RpcDeps, request: BackgroundRequest, signal: AbortSignal): Promise<void> {
  const { ref, options, network, fetched } = request
  // Strangers would learn what was asked of a cluster, and could read the result.
  if (network === 'private' && peer.settings.network === 'open')
    throw new NodeError('REQUEST_INVALID', 'it was requested in the private network; pin it again to make it public')

  const onResolved = async ({ root, cid }: { root: CID; cid?: CID }): Promise<void> => {
    const isOtherContent = cid !== undefined && cid.toString() !== fetched.cid
    if (isOtherContent) Object.assign(fetched, { cid: cid.toString(), bytes: 0, totalBytes: undefined })

    const name = rootNameOf(request)
    if (!store.pins.kept(name)?.equals(root)) await store.pins.keep(name, root)
  }

  // Each attempt counts the stored blocks again, from zero.
  const onProgress = ({ phase, done, total }: Progress): void => {
    if (phase !== 'fetching') return
    fetched.bytes = Math.max(fetched.bytes, done)
    fetched.totalBytes = total ?? fetched.totalBytes
  }

  await peer.pinAdd(ref, { ...options, onResolved, onProgress, signal })
}

export async function releaseUnfinished({ store }: RpcDeps, request: BackgroundRequest): Promise<void> {
  const name = rootNameOf(request)
  if (store.pins.kept(name)) await store.pins.release([name], { kind: 'withdrawn' })
}

/** The error of a foreground fetch advises running the command again, which is not needed here. */
export function whyUnfinished(
  request: BackgroundRequest,
  failure: { code: string; message: string; isNotSent: boolean },
): string {
  if (failure.code !== 'NO_PROVIDERS' || failure.isNotSent) return failure.message

  const asksMembers = request.network === 'private' && !request.options.public
  return `no reachable ${asksMembers ? 'member' : 'peer'} has ${request.fetched.bytes > 0 ? 'the rest' : 'it'}`
}

export function unfinishedInfo(request: BackgroundRequest, defaultCopies: number): PinInfo {
  const { ref, options, network, fetched, stage, why, createdMs } = request
  const { defaultLabel, label = defaultLabel } = labelsOf(options)
  const size = sizeOf(fetched)

  return {
    ...unpinnedInfo(fetched.cid ?? ref),
    ref,
    ...(label !== undefined && { label }),
    since: timeOf(createdMs),
    ...(options.expiresMs !== undefined && { expires: timeOf(options.expiresMs) }),
    copies: options.copies ?? (network === 'open' ? 1 : defaultCopies),
    state: stage === 'failed' ? 'failed' : 'fetching',
    ...(why !== undefined && { why }),
    size,
    fetched: fetched.bytes,
    bytesToGo: size === null ? 0 : size - fetched.bytes,
  }
}

/** One setback for the failed requests, and one for the unfinished ones. Each names its oldest request. Pure. */
export function setbacksOf(requests: readonly BackgroundRequest[]): Setback[] {
  const byOutcome = Map.groupBy(requests, ({ stage }) => stage === 'failed')

  return Array.from(byOutcome, ([hasFailed, group]): Setback => {
    const { id, ref, why } = group[0]!
    const state = hasFailed ? 'has failed' : 'is unfinished'
    const others = group.length > 1 ? `, like ${counted(group.length - 1, 'other')}` : ''
    const remedy = hasFailed ? 'add it again, or remove it' : 'the peer keeps trying, unless you cancel it'

    return {
      subject: `background pin ${id} ${state}`,
      what: `the background pin of ${ref} ${state}${others}${why === undefined ? '' : `: ${why}`}`,
      mend: `${remedy} with '${commands.pinRm()}'; see '${commands.pinLs()}'`,
      summary: `a background pin ${state}`,
      cause: hasFailed ? 'local' : 'stranger',
    }
  })
}

/** A stranger's root may declare any size. */
function sizeOf({ bytes, totalBytes }: Fetched): number | null {
  return totalBytes !== undefined && Number.isSafeInteger(totalBytes) ? Math.max(totalBytes, bytes) : null
}

/** The requests that the argument of `pin rm` names. Throws REQUEST_INVALID if it is the label of several. Pure. */
export function requestsNamed(requests: readonly BackgroundRequest[], text: string): BackgroundRequest[] {
  const key = refKey(text)
  const byRef = requests.filter(({ ref, fetched }) => refKey(ref) === key || refKey(fetched.cid ?? ref) === key)
  if (byRef.length > 0) return byRef

  const byLabel = requests.filter(({ options }) => (options.label || options.defaultLabel) === text)
  if (byLabel.length <= 1) return byLabel

  const refs = byLabel.map(({ ref }) => ref).join(', ')
  throw new NodeError('REQUEST_INVALID', `'${text}' matches ${byLabel.length} unfinished pins; choose one: ${refs}`)
}

/** Equal for all spellings of a CID or an IPNS name with a path. */
export function refKey(text: string): string {
  try {
    const normalized = normalizeRef(text)
    const ipns = parseIpnsRef(normalized)
    if (ipns) return ['/ipns', ipns.peer, ...ipns.path].join('/')

    const { root, path } = parseRef(normalized)
    return formatRef({ root: root.toV1(), path })
  } catch {
    // Any other text is a name or a label.
    return text
  }
}
