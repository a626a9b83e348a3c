// Carries out the requests of the Pinning Service API: keeps their content, releases it, and reports their status.
//
// - In a cluster, a request pins its content with its own ID as the tag. Unpinning with that tag leaves the content
//   pinned for everyone else who has pinned it.
// - Outside a cluster, the local store protects the content from garbage collection under the name `request/ID`. Such
//   a *named root* is separate from the user's ordinary pins.
import { CID } from 'multiformats/cid'
import { publicationTag } from '../../content/pins/pin.ts'
import type { Lease } from '../../core/ports.ts'
import { clusterPins, holdersPossible } from '../ground/pins/pinning-deps.ts'
import { pinContent } from '../ground/pins/pins.ts'
import { contentOf } from '../ground/reading/content.ts'
import { refuseOnStorage } from '../ground/role-guard.ts'
import { NodeError } from '../home/errors.ts'
import { requestRootPrefix } from '../home/tables.ts'
import type { DeployCall, RpcDeps } from './deps.ts'
import { fetchFromOutside, peersAt } from './origins.ts'
import type { ServiceRequest, Verdict } from './request-record.ts'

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
  if (!cluster) {
    await deps.store.quota.admit(root, { signal }, () => deps.store.pins.keep(requestRootPrefix + request.id, root))
    return await online.components.announcer.announce(root)
  }

  // The cluster does not know yet of content that the user pinned while no peer ran. Pin it on the user's behalf too,
  // or releasing this request would unpin it. Skip that if the local copy is only left over from a removed pin.
  const isClusterPin = (await cluster.status(root, { signal })) !== undefined
  const isPinnedOnlyHere = !isClusterPin && online.components.roots.has(root)
  if (isPinnedOnlyHere) {
    const isLeftOver = await cluster.isRemoved(root, { signal })
    if (!isLeftOver) await pinContent(pinningDeps, root, {}, { signal })
  }

  await pinContent(pinningDeps, root, { defaultLabel: request.pin.name, deployment }, { tag: request.id, signal })

  // A request can wait for long, and its key may have been revoked meanwhile.
  if (deployment && !(await deps.peer.keys.grantOf(deployment.keyId)))
    throw new NodeError('NOT_PUBLISHED', `${root} is pinned, but not published: its access key no longer works`)
  await deployment?.finish()
}

/** Outside a cluster, a request has a root of its own, which is public and which no other request can remove. */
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

/** Undoes `keepRequested`. Throws STILL_NAMED while an IPNS name needs the request's publication. */
export async function releaseRequested(
  deps: RpcDeps,
  request: ServiceRequest,
  { staysPublished, signal }: { staysPublished: boolean; signal: AbortSignal },
): Promise<void> {
  const { id, pin } = request
  const root = CID.parse(pin.cid)
  const local = deps.store.pins
  const cluster = clusterPins(deps.pinning())
  await cluster?.unpin(root, { tag: id, isAutomatic: true, signal })

  const publication = staysPublished ? 'kept' : await deploymentOf(deps, request, signal)?.release(root)
  if (publication === 'ended') await cluster?.unpin(root, { tag: publicationTag, isAutomatic: true, signal })

  const rootName = requestRootPrefix + id
  if (!local.kept(rootName)) return
  await local.release([rootName], { kind: 'withdrawn' })

  // Go on announcing the content if the user or another request still keeps it.
  const ordinaryPin = local.get(root)
  if (ordinaryPin) return
  const keepsSameContent = (name: string) => local.kept(name)?.toV1().equals(root.toV1())
  if (local.names(requestRootPrefix).some(keepsSameContent)) return

  await deps.needOnline().components.announcer.withdraw(root)
}

/**
 * The status of a request in the stage `kept`. It is `pinned` while the cluster has as many verified (proven) copies
 * as it wants and can make.
 */
export async function verdictOfKept(deps: RpcDeps, { id, pin }: ServiceRequest, signal: AbortSignal): Promise<Verdict> {
  const root = CID.parse(pin.cid)
  const pinningDeps = deps.pinning()

  const hasNamedRoot = deps.store.pins.kept(requestRootPrefix + id)
  if (hasNamedRoot) {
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
