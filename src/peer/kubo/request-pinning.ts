// Carries out the requests of the Pinning Service API: keeps their content, releases it, and reports their status.
// A request pins its content with its own ID as the tag, and ending it leaves every other pin of that content.

import { CID } from 'multiformats/cid'
import { publicationTag } from '../../content/pins/pin.ts'
import type { Lease } from '../../core/ports.ts'
import { removeLocalRoot } from '../ground/pins/local-pins.ts'
import { clusterPins, holdersPossible } from '../ground/pins/pinning-deps.ts'
import { pinContent } from '../ground/pins/pins.ts'
import { namedPartInTheWay } from '../ground/pins/replace/named-parts.ts'
import { nameInTheWay, statusIfPinned } from '../ground/pins/replace/successor.ts'
import { vouchForRef } from '../ground/pins/withheld-blocks.ts'
import { contentOf } from '../ground/reading/content.ts'
import { refuseOnStorage } from '../ground/role-guard.ts'
import { NodeError } from '../home/errors.ts'
import type { DeployCall, RpcDeps } from './deps.ts'
import { fetchFromOutside, peersAt } from './origins.ts'
import type { ServiceRequest, Verdict } from './request-record.ts'

/** 0.8.0 kept a request outside a cluster under this named root. Such a request is carried out again, and gets a pin. */
export const earlierRootOf = ({ id }: { id: string }): string => `request/${id}`

async function releaseEarlierRoot({ store }: RpcDeps, request: ServiceRequest): Promise<void> {
  if (store.pins.kept(earlierRootOf(request))) await store.pins.release([earlierRootOf(request)], { kind: 'withdrawn' })
}

/** Fetches the content and keeps it, and publishes it for a deploy key. Idempotent. */
export async function keepRequested(deps: RpcDeps, request: ServiceRequest, signal: AbortSignal): Promise<void> {
  const online = deps.needOnline()
  refuseOnStorage(online)

  const root = CID.parse(request.pin.cid)
  using lease = deps.store.lease(`pin request ${request.id}`, { isForPin: true })
  const deployment = deploymentOf(deps, request, signal)
  await fetchRequested(deps, request, { lease, deployment }, signal)

  const pinningDeps = deps.pinning()
  const cluster = clusterPins(pinningDeps)
  await vouchForRef(pinningDeps, { root }, { cid: root, signal })

  // The cluster does not know yet of content that the user pinned while no peer ran. Pin it on the user's behalf too,
  // or releasing this request would unpin it. Skip that if the local copy is only left over from a removed pin.
  const isPinnedOnlyHere = cluster && !(await cluster.status(root, { signal })) && online.components.roots.has(root)
  if (isPinnedOnlyHere && !(await cluster.isRemoved(root, { signal }))) {
    await cluster.register(root, { signal })
  }

  const options = { defaultLabel: request.pin.name, deployment }
  await pinContent(pinningDeps, root, options, { tag: request.id, isRequest: true, signal })
  await releaseEarlierRoot(deps, request)

  // A request can wait for long, and its key may have been revoked meanwhile.
  if (deployment && !(await deps.peer.keys.grantOf(deployment.keyId)))
    throw new NodeError('NOT_PUBLISHED', `${root} is pinned, but not published: its access key no longer works`)
  await deployment?.finish()
}

/** Outside a cluster, every pin is public. */
function deploymentOf(deps: RpcDeps, { id, deployKey }: ServiceRequest, signal: AbortSignal): DeployCall | undefined {
  if (deployKey === undefined || !clusterPins(deps.pinning())) return undefined
  return deps.deploys.begin(deployKey, signal, id)
}

/** Fetches the content. Its *origins* are the peers that, according to the client, have it. */
async function fetchRequested(
  deps: RpcDeps,
  { pin, isRemote }: ServiceRequest,
  { lease, deployment }: { lease: Lease; deployment: DeployCall | undefined },
  signal: AbortSignal,
): Promise<void> {
  const root = CID.parse(pin.cid)
  const origins = peersAt(pin.origins ?? [])
  const { settings } = deps.peer
  const isOpenNetwork = settings.network === 'open'
  const mayDial = isOpenNetwork && (!isRemote || settings['pins.origins'])

  const fetchInOwnNetwork = async (): Promise<void> => {
    const sources = { store: deps.store, online: deps.needOnline() }
    await using content = contentOf(sources, { root, lease, signal, hints: mayDial ? origins : [] })
    await content.fetchDag(root, { signal })
  }

  const mayUseOutside = !isOpenNetwork && settings['pins.origins'] && origins.length > 0
  if (!mayUseOutside) return await fetchInOwnNetwork()

  // What a deploy key's origins send counts as its upload, so it may need them even for content that is here.
  const needsOrigins = !(await isComplete(deps, root, signal)) || (await deployment?.foreignBlockOf(root)) !== undefined
  if (!needsOrigins) return await fetchInOwnNetwork()

  try {
    await fetchFromOutside(deps, { root, lease, origins, signal })
  } catch (error) {
    // The cluster may have the content even if the origins fail. If it does not, report the origins' failure.
    signal.throwIfAborted()
    return await fetchInOwnNetwork().catch(() => Promise.reject(error))
  }
  deployment?.sentDag(root)
}

/** Whether the content is already a pin with a proven copy, so that the origins need not be asked. */
async function isComplete(deps: RpcDeps, root: CID, signal: AbortSignal): Promise<boolean> {
  const status = await clusterPins(deps.pinning())?.status(root, { signal })
  return (status?.held ?? 0) > 0
}

/** Undoes `keepRequested`. Throws STILL_NAMED while a name needs the publication, or the content of a replaced request. */
export async function releaseRequested(
  deps: RpcDeps,
  request: ServiceRequest,
  { staysPublished, successor, signal }: { staysPublished: boolean; successor: CID | undefined; signal: AbortSignal },
): Promise<void> {
  const { id, pin } = request
  const root = CID.parse(pin.cid)
  const isReplaced = request.successor !== undefined
  if (isReplaced) await requireUnneeded(deps, request, { successor, signal })

  const cluster = clusterPins(deps.pinning())
  await cluster?.unpin(root, { tag: id, isAutomatic: true, signal })

  const publication = staysPublished ? 'kept' : await deploymentOf(deps, request, signal)?.release(root)
  if (publication === 'ended') await cluster?.unpin(root, { tag: publicationTag, isAutomatic: true, signal })

  if (hasLocalPin(deps, request)) await removeLocalRoot(deps.pinning(), root, { request: id, isReplaced })
  await releaseEarlierRoot(deps, request)
}

/** Throws STILL_NAMED. */
async function requireUnneeded(
  deps: RpcDeps,
  { pin, deployKey }: ServiceRequest,
  { successor, signal }: { successor: CID | undefined; signal: AbortSignal },
): Promise<void> {
  const old = CID.parse(pin.cid)
  if (successor?.toV1().equals(old.toV1()) || !(await statusIfPinned(deps, old, { signal }))) return

  const replacing = { old, successor, endsPublication: deployKey !== undefined, signal }
  const obstacle = (await nameInTheWay(deps, old, { signal })) ?? (await namedPartInTheWay(deps, replacing))
  if (obstacle !== undefined) throw new NodeError('STILL_NAMED', `${old} is kept: ${obstacle}`)
}

/** A member's cluster takes such a pin over, together with its tag. */
function hasLocalPin({ store }: RpcDeps, { id, pin }: ServiceRequest): boolean {
  return store.pins.requests.of(CID.parse(pin.cid)).includes(id)
}

/**
 * The status of a request in the stage `kept`. It is `pinned` while the cluster has as many verified (proven) copies
 * as it wants and can make.
 */
export async function verdictOfKept(deps: RpcDeps, request: ServiceRequest, signal: AbortSignal): Promise<Verdict> {
  const root = CID.parse(request.pin.cid)
  const pinningDeps = deps.pinning()

  if (hasLocalPin(deps, request)) {
    const missing = await pinningDeps.damagedPins.missingFrom(root, { signal })
    if (!missing) return { status: 'pinned', details: 'one copy, on this machine' }
    return { status: 'failed', details: 'the copy on this machine is damaged' }
  }

  const cluster = clusterPins(pinningDeps)
  const info = await cluster?.status(root, { signal })
  if (info) {
    const excludedMember = undefined
    const possible = holdersPossible(pinningDeps, excludedMember)
    const wanted = Math.max(1, Math.min(info.copies, possible))
    const details = `${info.held} of ${wanted} copies are proven`
    if (info.held >= wanted) return { status: 'pinned', details }
    return { status: 'pinning', details: info.why ? `${details}; ${info.why}` : details }
  }

  // The cluster reports no such pin. That is temporary only if this machine still has a pin that nobody has removed.
  const gone: Verdict = { status: 'failed', details: 'the cluster no longer has this pin' }
  if (!cluster || !deps.store.pins.get(root)) return gone
  if (await cluster.isRemoved(root, { signal })) return gone

  return { status: 'pinning', details: 'the members that track this pin do not answer' }
}
