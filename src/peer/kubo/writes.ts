// The writes of Kubo's RPC. Nothing is pinned before the whole request has arrived and its blocks are durable.

import type { CID } from 'multiformats/cid'
import { expectBytes } from '../../base/announced-size.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { eachOf } from '../../base/parallel.ts'
import { discardingWriter } from '../../content/files/add/add.ts'
import { addUpload, type UploadEntry, type UploadOptions } from '../../content/files/add/upload.ts'
import { unixfsV0 } from '../../content/files/unixfs/profiles.ts'
import { transcode } from '../../content/files/unixfs/transcode.ts'
import { hashedBlock } from '../../content/files/unixfs/unixfs.ts'
import { valueTooLarge } from '../../content/files/unixfs/values.ts'
import type { BriefPin } from '../../content/pins/types.ts'
import { Block, dagJoseCodec, inlineBytes, sha256Code } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockWriter, Lease, LeaseOptions, LinksOf } from '../../core/ports.ts'
import { requireUnnamed } from '../ground/names/names.ts'
import { pinMeantBy } from '../ground/pins/pin-of-ref.ts'
import { defaultLabelOf, ipnsRefIn, type PinRequestOptions } from '../ground/pins/pin-request.ts'
import { keepWayTo, resolveWithParents } from '../ground/pins/pinned-path.ts'
import { shareUnsentLinks } from '../ground/pins/pinning-deps.ts'
import { pinContent, pinIfStored } from '../ground/pins/pins.ts'
import { pinsetOf } from '../ground/pins/pinset.ts'
import { namedPartInTheWay } from '../ground/pins/replace/named-parts.ts'
import { nameInTheWay } from '../ground/pins/replace/successor.ts'
import { vouchForRef } from '../ground/pins/withheld-blocks.ts'
import { contentOf } from '../ground/reading/content.ts'
import { refusePrivateBlock } from '../ground/reading/read-rules.ts'
import { refuseOnStorage } from '../ground/role-guard.ts'
import { NodeError } from '../home/errors.ts'
import { requireAnnounceable } from '../node/served/announcing.ts'
import type { DeployCall } from './deps.ts'
import { rpcLimits } from './limits.ts'
import { cidOf, type RpcContext, resolveIpfsPath, runAt } from './paths.ts'

export type Uploaded = UploadEntry
export type Added = Parameters<UploadOptions['onAdded']>[0]

export interface AddSettings extends Omit<UploadOptions, 'profile' | 'entriesMax' | 'signal'> {
  /** How the DAG differs from Kubo's default. */
  shape: Partial<UploadOptions['profile']>
  onlyHash: boolean
  pin: boolean
  label: string | undefined
}

function withWriter<T>(
  { deps, bodyBytes, signal }: RpcContext,
  leaseOptions: LeaseOptions,
  work: (writer: BlockWriter, lease: Lease, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return deps.operations.run({ signal }, async (signal) => {
    refuseOnStorage(deps.needOnline())
    using lease = deps.store.lease('add', leaseOptions)
    await using writer = deps.store.writer(lease)
    expectBytes(writer, bodyBytes)
    return await work(writer, lease, signal)
  })
}

export function addEntries(
  context: RpcContext,
  entries: AsyncIterable<UploadEntry>,
  { shape, onlyHash, pin, label, ...settings }: AddSettings,
): Promise<void> {
  return withWriter(context, { isHeldNext: pin, isUnpinned: !pin }, async (writer, _lease, signal) => {
    const deployment = context.deps.deploys.of({ ...context, signal })
    const options = { ...settings, profile: { ...unixfsV0, ...shape }, entriesMax: rpcLimits.entriesMax, signal }
    const roots = await addUpload(onlyHash ? discardingWriter : writer, entries, options)

    // The blocks of one small pin are committed in the same transaction as its root.
    const isOneSmall = roots.length === 1 && roots[0]!.dagBytes <= limits.smallPinBytesMax
    const sharesCommit = isOneSmall && pin && !publishes(context) && !deployment
    if (!sharesCommit) await writer.flush({ signal })
    if (onlyHash) return

    const distinct = new Map(roots.map((root) => [root.cid.toString(), root]))
    await eachOf(distinct.values(), rpcLimits.atOnce, async ({ cid, name, dagBytes, blocks }) => {
      deployment?.sentDag(cid)
      if (!pin) return

      const request = { label, defaultLabel: name, deployment, isOwn: true }
      if (publishes(context)) await context.deps.publishing.publishSupplied(cid, request, signal)
      else
        await pinContent(context.deps.pinning(), cid, request, {
          dagBytes,
          blocks,
          signal,
          ...(sharesCommit && { writer }),
        })
    })
    await deployment?.finish()
  })
}

/** Whether the caller has a publishing key of potluck 0.7.0, which publishes only what `add` pins. */
function publishes({ caller, deps }: RpcContext): boolean {
  return caller.mayPublish === true && deps.peer.settings.network === 'private'
}

export interface PutSettings {
  codec: number
  hashCode: number
  version: 0 | 1
  pin: boolean
  /** Each block is a valid node, so its links are checked even if it is not pinned. */
  isNode?: boolean
}

export function putBlocks(
  context: RpcContext,
  contents: AsyncIterable<Uint8Array>,
  { codec, hashCode, version, pin, isNode }: PutSettings,
): Promise<{ cid: CID; sizeBytes: number }[]> {
  return withWriter(context, { isForPin: pin, isUnpinned: !pin }, async (writer, lease, signal) => {
    const deployment = context.deps.deploys.of({ ...context, signal })
    const stored: { cid: CID; sizeBytes: number }[] = []
    for await (const bytes of contents) {
      const block = hashCode === sha256Code ? Block.of(codec, bytes, version) : hashedBlock(codec, hashCode, bytes)
      if (isNode) checkedLinks(context)(block)
      if (!inlineBytes(block.cid)) await writer.put(block, { signal })
      await deployment?.sent(block.cid)
      stored.push({ cid: block.cid, sizeBytes: bytes.byteLength })
      requireWithinLimit(stored.length, 'blocks')
    }

    await writer.flush({ signal })
    if (pin) for (const { cid } of stored) await completeAndPin({ ...context, signal }, cid, { lease, deployment })

    await deployment?.finish()
    return stored
  })
}

/** Converts nodes from one codec to another, and stores them as blocks. */
export function putNodes(
  context: RpcContext,
  nodes: AsyncIterable<Uint8Array>,
  { from, to, hashCode, pin }: { from: number; to: number; hashCode: number; pin: boolean },
): ReturnType<typeof putBlocks> {
  async function* converted(): AsyncGenerator<Uint8Array> {
    for await (const node of nodes) {
      const bytes = transcode(node, { from, to })
      if (bytes.byteLength > limits.blockBytesMax) throw valueTooLarge()
      yield bytes
    }
  }
  return putBlocks(context, converted(), { codec: to, hashCode, version: 1, pin, isNode: to !== dagJoseCodec })
}

export interface ImportedCars {
  /** The roots that were to be pinned, with the reason if one was not. */
  roots: { cid: CID; error: string }[]
  blocks: number
  sizeBytes: number
}

export function importCars(
  context: RpcContext,
  cars: AsyncIterable<AsyncIterable<Uint8Array>>,
  pin: boolean,
): Promise<ImportedCars> {
  // The call succeeds even if a root cannot be pinned, or does not reach all blocks.
  return withWriter(context, { isHeldNext: pin, isUnpinned: true }, async (writer, lease, signal) => {
    const result: ImportedCars = { roots: [], blocks: 0, sizeBytes: 0 }
    const distinctRoots = new Map<string, CID>()
    const deployment = context.deps.deploys.of({ ...context, signal })

    const readBack = (cid: CID): Promise<Block> => writer.flush({ signal }).then(() => context.deps.store.get(cid))
    const pinning = context.deps.pinning()
    await pinning.unsentLinks.during({}, async (imports) => {
      for await (const car of cars) {
        const onBlock = deployment?.sent.bind(deployment)
        const { roots, blocks, sizeBytes } = await imports.importCar({ writer, onBlock, readBack }, car, { signal })
        for (const root of roots) {
          distinctRoots.set(root.toString(), root)
          requireWithinLimit(distinctRoots.size, 'roots')
        }
        result.blocks += blocks
        result.sizeBytes += sizeBytes
      }
    })
    await shareUnsentLinks(pinning, { signal })

    await writer.flush({ signal })
    await deployment?.finish()
    if (!pin) return result

    for (const cid of distinctRoots.values()) {
      const error = await completeAndPin({ ...context, signal }, cid, { lease, deployment })
        .then(() => deployment?.finish())
        .then(() => '', sentenceOf)
      signal.throwIfAborted()
      result.roots.push({ cid, error })
    }
    return result
  })
}

function requireWithinLimit(count: number, what: string): void {
  if (count > rpcLimits.argumentsMax)
    throw new NodeError('REQUEST_INVALID', `one request can have at most ${rpcLimits.argumentsMax} ${what}`)
}

/** Lists the links of a block from the caller, and throws if one leads into a private folder. */
function checkedLinks({ deps, caller }: RpcContext): LinksOf {
  return deps.peer.reading.linksFor({ isByKey: caller.keyId !== undefined })
}

async function completeAndPin(
  context: RpcContext,
  root: CID,
  { lease, deployment }: { lease: Lease; deployment: DeployCall | undefined },
): Promise<void> {
  const { deps, signal } = context
  // Called only for its check: it throws for the content of a private folder.
  await resolveIpfsPath(context, root.toString())
  const sources = { store: deps.store, online: deps.needOnline(), offline: context.isOffline }
  await using content = contentOf(sources, { root, lease, signal })

  await content.fetchDag(root, { signal, linksOf: checkedLinks(context) })
  await pinContent(deps.pinning(), root, { deployment }, { signal })
}

export function pinPath(
  context: RpcContext,
  path: string,
  labels: Pick<PinRequestOptions, 'label' | 'defaultLabel'>,
): Promise<CID> {
  return runAt(context, path, 'pin add', async (content, ref, options) => {
    const { peer } = context.deps
    const target =
      ref.path.length === 0 ? { cid: ref.root, parents: [] } : await resolveWithParents(content, ref, options)
    const cid = refusePrivateBlock(target.cid)
    const pinning = context.deps.pinning()
    const deployment = context.deps.deploys.of(context)
    const linksOf = peer.reading.linksFor({ isByKey: true })

    // This label lets `pin/rm` of the name find the pin.
    const defaultLabel = labels.defaultLabel || (ipnsRefIn(path) && defaultLabelOf(path))
    const request = { ...labels, defaultLabel, deployment }

    await vouchForRef(pinning, ref, { ...target, signal: options.signal })
    if (!(await pinIfStored(pinning, cid, request, { ...options, linksOf }))) {
      await content.fetchDag(cid, options)
      await pinContent(pinning, cid, request, options)
    }

    await keepWayTo(pinning, target, { ...ref, ...options, isOpen: peer.settings.network === 'open' })
    await deployment?.finish()
    return cid
  })
}

/** The pin at a path; undefined if there is none. A caller that `ends` it is not misled by the author of an IPNS name. */
export async function pinAt(
  context: RpcContext,
  path: string,
  { ends = false } = {},
): Promise<{ cid: CID; label: string; hasBothVersions: boolean } | undefined> {
  const resolve = (text: string) =>
    runAt(asAnonymous(context), text, 'ls', async (content, ref, options) => ({
      cid: await cidOf(content, ref, options),
      ipnsNames: ref.ipnsNames,
    }))

  try {
    const cid = ends
      ? await pinMeantBy(context.deps.pinning(), path, { resolve, signal: context.signal })
      : (await resolve(path)).cid
    const { label = '', alsoAs } = await pinsetOf(context.deps.pinning()).status(cid, context)
    return { cid, label, hasBothVersions: alsoAs !== undefined }
  } catch (error) {
    if (codeOf(error) !== 'NOT_PINNED') throw error
    return undefined
  }
}

export function allPins({ deps, signal }: RpcContext): AsyncIterable<BriefPin> {
  return deps.operations.stream({ signal }, async function* (signal) {
    refuseOnStorage(deps.needOnline())
    yield* pinsetOf(deps.pinning()).listBriefly({ signal })
  })
}

/**
 * Moves a pin to the trash. With an access key, the machines that store the content keep it for the retention period,
 * even if this machine is an admin. A key that publishes also unpublishes. Throws STILL_NAMED.
 */
export function unpin(context: RpcContext, cid: CID, { isReplaced = false } = {}): Promise<unknown> {
  const { deps, caller, signal } = context

  return deps.operations.run({ signal }, async (signal) => {
    await requireUnnamed(deps.needOnline().components, cid, { isByKubo: true, signal })

    // As in Kubo, a pin can be removed while another one contains its content.
    const unpublishes = publishes(context) && (await deps.publishing.isPublished(cid, signal))
    if (unpublishes) await deps.publishing.end(cid, signal)
    await deps.deploys.of({ caller, signal })?.beforeUnpin(cid)

    return await pinsetOf(deps.pinning()).unpin(cid, { isAutomatic: caller.keyId !== undefined, isReplaced, signal })
  })
}

/** Like `unpin`, except that a pin to which a name still points ends later, as programs move their name afterwards. */
export async function unpinReplaced(context: RpcContext, old: CID, successor: CID): Promise<void> {
  const { deps, caller, signal } = context
  const deployment = deps.deploys.of(context)
  // The two versions of a CID have one publication.
  if (deployment && old.toV1().equals(successor.toV1())) return
  if (publishes(context)) await requireSuccessorPublished(context, old, successor)

  const obstacle = await deps.operations.run({ signal }, async (signal) => {
    const replacing = { old, successor, endsPublication: deployment !== undefined, signal }
    return (await nameInTheWay(deps, old, { signal })) ?? (await namedPartInTheWay(deps, replacing))
  })
  if (obstacle === undefined) return void (await unpin(context, old, { isReplaced: true }))

  const options = { replaces: old.toString(), isByKey: caller.keyId !== undefined, deployment, signal }
  await deps.replacements.around(options, async () => ({ cid: successor.toString() }))
}

async function requireSuccessorPublished({ deps, signal }: RpcContext, old: CID, successor: CID): Promise<void> {
  if (!(await deps.publishing.isPublished(old, signal)) || (await deps.publishing.isPublished(successor, signal)))
    return

  throw new NodeError('NOT_PUBLISHED', `${successor} is pinned, but not published, so ${old} stays published`)
}

/**
 * Returns a context in which paths resolve without private folders, so that a pin's CID finds the pin even if a private
 * folder has the same file.
 */
function asAnonymous(context: RpcContext): RpcContext {
  // Any key ID has that effect, even an empty one.
  return { ...context, caller: { ...context.caller, keyId: '' } }
}

/** Tells the DHT once that this peer has a block. Pinned roots are announced regularly without this. */
export async function provide(context: RpcContext, path: string): Promise<void> {
  const { deps, signal } = context
  const { root } = await resolveIpfsPath(context, path)
  if (!deps.store.has(root)) throw new NodeError('NOT_PROVIDED', `block ${root} not found locally, cannot provide`)

  const { host, components } = deps.needOnline()
  if (components.servedContent.isOpen) requireAnnounceable(components.servedContent, root)

  const { dht } = host
  const key = root.multihash.bytes
  const servers = await dht.closest(key, { signal })
  const results = await Promise.allSettled(servers.map((server) => dht.addProviders(server, [key], { signal })))

  if (!results.some(({ status }) => status === 'fulfilled'))
    throw new NodeError('NOT_PROVIDED', 'cannot provide, no server of the DHT answered')
}
