// Maps each request of the Pinning Service API to one *pin request* of the cluster, which keeps the content pinned. It
// is tagged with the API request's ID, so that a removal ends only that one. A peer outside a cluster has no pin
// requests. It keeps the content under a *named root* instead: a name in its store that protects the blocks.
import { CID } from 'multiformats/cid'
import type { Lease } from '../../core/ports.ts'
import { clusterPins, holdersPossible, pinContent } from '../operations/pins.ts'
import { refuseOnStorage } from '../operations/role-guard.ts'
import type { RpcDeps } from './deps.ts'
import { fetchFromOutside, peersAt } from './origins.ts'
import type { ServiceRequest, Verdict } from './request-record.ts'

const rootPrefix = 'request/'

/** Fetches the content and writes the cluster pin request. Idempotent. */
export async function keepRequested(deps: RpcDeps, request: ServiceRequest, signal: AbortSignal): Promise<void> {
  const online = deps.needOnline()
  refuseOnStorage(online)

  const root = CID.parse(request.pin.cid)
  using lease = deps.store.lease(`pin request ${request.id}`)
  await fetchRequested(deps, request, lease, signal)

  const pinning = deps.pinning()
  const pins = clusterPins(pinning)
  if (!pins) {
    await deps.store.pins.keep(rootPrefix + request.id, root)
    return await online.components.announcer.announce(root)
  }

  const isPinned = (await pins.status(root, { signal })) !== undefined
  // Content that the user pinned while no peer ran has no pin request yet. Add one, or removing this API request would
  // unpin it.
  const isUnregistered = !isPinned && online.components.roots.has(root) && !(await pins.isRemoved(root, { signal }))
  if (isUnregistered) await pinContent(pinning, root, {}, { signal })

  await pinContent(pinning, root, { label: isPinned ? undefined : request.pin.name }, { tag: request.id, signal })
}

async function fetchRequested(
  deps: RpcDeps,
  { pin }: ServiceRequest,
  lease: Lease,
  signal: AbortSignal,
): Promise<void> {
  const root = CID.parse(pin.cid)
  const origins = peersAt(pin.origins ?? [])
  const { settings } = deps.peer
  const isOpenNetwork = settings.network === 'open'

  const fetchInOwnNetwork = async (): Promise<void> => {
    const { exchange } = deps.needOnline().components
    await using session = exchange.session(root, lease, { signal, hints: isOpenNetwork ? origins : [] })
    await session.fetchDag(root, { signal })
  }

  const mayUseOutside = !isOpenNetwork && settings['pins.origins'] && origins.length > 0
  if (!mayUseOutside || (await isComplete(deps, root, signal))) return await fetchInOwnNetwork()

  // The cluster may have the content even if the origins fail. If it does not, report the origins' failure.
  await fetchFromOutside(deps, { root, lease, origins, signal }).catch((error: unknown) => {
    signal.throwIfAborted()
    return fetchInOwnNetwork().catch(() => Promise.reject(error))
  })
}

/** Whether the content is already a pin with a proven copy, so that the origins need not be asked. */
async function isComplete(deps: RpcDeps, root: CID, signal: AbortSignal): Promise<boolean> {
  const status = await clusterPins(deps.pinning())?.status(root, { signal })
  return (status?.held ?? 0) > 0
}

/** Ends the cluster pin request, or releases the named root, that was made for this API request. */
export async function releaseRequested(deps: RpcDeps, { id, pin }: ServiceRequest, signal: AbortSignal): Promise<void> {
  const root = CID.parse(pin.cid)
  const { pins: roots } = deps.store
  await clusterPins(deps.pinning())?.unpin(root, { tag: id, isAutomatic: true, signal })
  if (!roots.kept(rootPrefix + id)) return

  await roots.release([rootPrefix + id], { kind: 'withdrawn' })

  const keepsSameRoot = (name: string) => roots.kept(name)?.toV1().equals(root.toV1())
  const isNeeded = roots.get(root) || roots.names(rootPrefix).some(keepsSameRoot)
  if (!isNeeded) await deps.needOnline().components.announcer.withdraw(root)
}

/**
 * The status of a request in the stage `kept`. It is `pinned` while the cluster has as many verified (proven) copies
 * as it wants and can make.
 */
export async function verdictOfKept(deps: RpcDeps, { id, pin }: ServiceRequest, signal: AbortSignal): Promise<Verdict> {
  const root = CID.parse(pin.cid)
  const pinning = deps.pinning()

  if (deps.store.pins.kept(rootPrefix + id)) {
    if (deps.store.has(root)) return { status: 'pinned', details: 'one copy, on this machine' }
    return { status: 'failed', details: 'the copy on this machine is damaged' }
  }

  const pins = clusterPins(pinning)
  const info = await pins?.status(root, { signal })
  if (info) {
    const wanted = Math.max(1, Math.min(info.copies, holdersPossible(pinning, undefined)))
    const details = `${info.held} of ${wanted} copies are proven`
    if (info.held >= wanted) return { status: 'pinned', details }
    return { status: 'pinning', details: info.why ? `${details}; ${info.why}` : details }
  }

  const isGone = !pins || !deps.store.pins.get(root) || (await pins.isRemoved(root, { signal }))
  if (isGone) return { status: 'failed', details: 'the cluster no longer has this pin' }

  return { status: 'pinning', details: 'the members that track this pin do not answer' }
}
