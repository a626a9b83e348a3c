// `import --from-kubo`: moves a Kubo node's pins, file tree and IPNS keys in, and reports what stays behind. It keeps no
// state of its own. A repetition skips the pins that exist, so it also resumes an interrupted run.

import { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { KuboImported, KuboImportOptions, LeftBehind } from '../../../api/kubo-import.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { eachOf } from '../../../base/parallel.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { FingerprintSet, seededHash } from '../../../content/store/mark-sets.ts'
import { type Block, keyOfBlock } from '../../../core/block.ts'
import { may, requireRight } from '../../../core/rights.ts'
import { holdersPossible } from '../../ground/pins/pinning-deps.ts'
import { pinsetOf } from '../../ground/pins/pinset.ts'
import { NodeError } from '../../home/errors.ts'
import { requireRecords } from '../../node/membership.ts'
import type { RpcDeps } from '../deps.ts'
import { adoptImportedTree } from '../files/imported.ts'
import type { Rpc } from '../rpc.ts'
import { KuboClient, parseRpcUrl } from './client.ts'
import { readClusterState } from './cluster-state.ts'
import { PinCopier } from './copy-pin.ts'
import { faultOf } from './dag-reader.ts'
import { type MovedLists, moveDenylists } from './denylists.ts'
import { countOtherBlocks, inventoryOf, leftPin } from './inventory.ts'
import { moveKeys, strandedNames } from './keys.ts'
import { importLimits } from './limits.ts'
import { addedSince, type ExistingPin, notesOnClusterPins, type Plan, planImport, type WantedPin } from './plan.ts'
import { openRepo } from './repo.ts'
import { type Swarm, swarmOf } from './swarm.ts'

export interface ImportDeps
  extends Pick<RpcDeps, 'store' | 'linksOf' | 'pinning' | 'publishing' | 'needOnline' | 'ipnsKeys' | 'clock'>,
    Pick<Peer, 'ipns' | 'deny' | 'wait' | 'publishList'> {
  rpc: Rpc
}

type Options = KuboImportOptions & { signal: AbortSignal }

/** Throws NO_PEER, KUBO_UNREACHED, CONFIRMATION_NEEDED, ROLE_REFUSED and REQUEST_INVALID. */
export async function importFromKubo(deps: ImportDeps, url: string, options: Options): Promise<KuboImported> {
  const { publish = false, yes = false, skipInvalid = false, dryRun = false, signal, onProgress } = options
  const { host, components } = deps.needOnline()
  const { isAlone, ledger, members } = requireRecords(components)
  if (publish) requireRight(ledger, members.self, 'publish')
  const isPublic = publish || isAlone
  if (options.private && isPublic) throw contradiction({ isAlone })

  // Read and check all input before anything is stored.
  using kubo = new KuboClient(parseRpcUrl(url), options.auth)
  const clusterPins = options.clusterState === undefined ? [] : await readClusterState(options.clusterState, { signal })
  const inventory = await inventoryOf(kubo, { signal })
  const { peerId, addresses } = inventory
  const repo = options.repo === undefined ? undefined : await openRepo(options.repo, peerId)

  const node = { kubo, peerId, addresses, repo, clock: deps.clock }
  const swarm = isPublic && !yes ? await swarmOf(node, { signal }) : 'public'
  if (swarm !== 'public' && !dryRun) throw new NodeError('CONFIRMATION_NEEDED', swarmWarning(swarm))

  // An open peer serves each block as soon as it is stored, so the denylists come first.
  const mayDeny = isAlone || may(ledger, members.self, 'deny')
  const lists = await moveDenylists(
    { ...deps, kubo, peerId },
    { repo: options.repo, isPublic, mayDeny, dryRun, signal, onProgress },
  )
  if (skipInvalid) lists.notes.push(...lists.left.splice(0).map(({ label, why }) => `skipped in ${label}: ${why}`))
  const isHeldBack = lists.left.length > 0 && !dryRun
  if (isHeldBack && isPublic) return nothingMoved(lists)

  const holders = isAlone ? undefined : holdersPossible(deps.pinning(), undefined)
  const existing = await existingPins(deps, { signal })
  const planned = planImport({ ...inventory, clusterPins, existing, holders, nowMs: deps.clock.nowMs() })
  const publishes = publish && !isAlone
  const plan = publishes ? await withUnpublished(deps, planned, signal) : planned

  // The content comes before the keys, so that a name never points to what is not here yet.
  const copying = await copyPins(deps, kubo, dryRun ? [] : plan.toCopy, { ...options, publishes })
  // A key's name is announced even if the pins are private.
  const keysToMove = isHeldBack ? [] : inventory.keys
  const keys = await moveKeys({ ...deps, kubo, repo, signer: host.signer }, keysToMove, { dryRun, signal })

  const kept = [...plan.present, ...copying.copied]
  const tree = dryRun ? undefined : kept.find(({ cid, isFileTree }) => isFileTree || cid === inventory.filesRoot)
  const treeNotes = tree ? await adoptImportedTree(deps.rpc, tree.cid, signal) : []

  const notRead = [...plan.present, ...(dryRun ? plan.toCopy : [])].map(({ cid }) => cid)
  for (const { cid } of inventory.directPins) copying.blocks.add(CID.parse(cid).multihash.bytes)
  const unpinnedBlocks = await countOtherBlocks(kubo, { known: copying.blocks, roots: notRead }, { signal })

  for (const cid of existing.keys()) copying.blocks.add(CID.parse(cid).multihash.bytes)
  const hasContent = (root: CID): boolean => copying.blocks.has(root.multihash.bytes)
  const stranded = strandedNames(keys.moved, { isPublic: !options.private, hasContent })
  const added = dryRun ? [] : addedSince(inventory, await inventoryOf(kubo, { signal }))

  const left = [...lists.left, ...copying.left, ...inventory.left, ...plan.left, ...added, ...keys.left, ...stranded]
  const lackingCopies = dryRun ? 0 : await countLackingCopies(deps, kept, options)
  // A peer of the open network serves all its pins.
  const needsServers = !dryRun && !isAlone && !options.private
  const { unserved, notes } = needsServers ? await servingOf(deps, kept, { signal }) : { unserved: 0, notes: [] }
  const hasExpiry = clusterPins.some(({ expiresMs }) => expiresMs !== undefined)

  return {
    copied: dryRun ? plan.toCopy.length : copying.copied.length,
    present: plan.present.length,
    bytes: copying.bytes,
    public: isPublic,
    keys: keys.moved,
    left,
    ...(unpinnedBlocks !== undefined && { unpinnedBlocks }),
    lackingCopies,
    unserved,
    notes: [
      ...notesOn({ swarm, hasExpiry, publishes }),
      ...notesOnClusterPins(clusterPins),
      ...lists.notes,
      ...treeNotes,
      ...notes,
    ],
    complete: !dryRun && lackingCopies === 0 && unserved === 0 && left.every(({ kind }) => kind === 'expired'),
  }
}

function nothingMoved({ left, notes }: MovedLists): KuboImported {
  const nothing = { copied: 0, present: 0, bytes: 0, keys: [], lackingCopies: 0, unserved: 0 }
  return { ...nothing, public: true, left, notes, complete: false }
}

function notesOn(facts: { swarm: Swarm; hasExpiry: boolean; publishes: boolean }): string[] {
  const notes: string[] = []
  if (facts.swarm !== 'public') notes.push(String(swarmWarning(facts.swarm)))
  if (facts.hasExpiry && facts.publishes) notes.push('a pin that expires stays public until it is unpublished')

  return notes
}

function contradiction({ isAlone }: { isAlone: boolean }): NodeError {
  const why = isAlone
    ? 'a peer of the open network serves all its pins'
    : advise`${option('publish')} makes them public`
  return new NodeError('REQUEST_INVALID', advise`the pins cannot stay private, because ${why}`)
}

/** Counts the pins that no member serves. One publication gives the note, since every serving member serves all. */
async function servingOf(
  { publishList }: ImportDeps,
  pins: readonly WantedPin[],
  options: Abortable,
): Promise<Pick<KuboImported, 'unserved' | 'notes'>> {
  const keyOf = (cid: string): string => keyOfBlock(CID.parse(cid))
  const unserved = new Set(pins.map(({ cid }) => keyOf(cid)))
  let firstNote: string | undefined

  for await (const { cid, servers, note } of publishList(options)) {
    if (!unserved.has(keyOf(cid))) continue

    firstNote ??= note
    if (servers.length > 0) unserved.delete(keyOf(cid))
  }

  return { unserved: unserved.size, notes: firstNote === undefined ? [] : [firstNote] }
}

function swarmWarning(swarm: Swarm): Sentence {
  const finding = swarm === 'private' ? 'this Kubo is in a private swarm' : 'this Kubo may be in a private swarm'
  return advise`${finding}, and its content would become public; ${option('yes')} confirms that`
}

async function existingPins({ pinning }: ImportDeps, options: Abortable): Promise<Map<string, ExistingPin>> {
  const existing = new Map<string, ExistingPin>()

  for await (const { cid, alsoAs, forNames, label, copies, held, state, expires, size } of pinsetOf(pinning()).list(
    options,
  )) {
    // Such a pin ends with the next write of its name.
    if (forNames) continue

    const pin = { label, copies, held, state, expires, size }
    existing.set(cid, pin)
    if (alsoAs) existing.set(alsoAs, pin)
  }

  return existing
}

/** A pin that exists and is not published is copied again, because only what Kubo has sent may be published. */
async function withUnpublished({ publishing }: ImportDeps, plan: Plan, signal: AbortSignal): Promise<Plan> {
  const present: WantedPin[] = []
  const toCopy = [...plan.toCopy]

  await eachOf(plan.present, importLimits.pinsAtOnce, async (pin) => {
    const isPublished = await publishing.isPublished(CID.parse(pin.cid), signal)
    if (isPublished) present.push(pin)
    else toCopy.push(pin)
  })

  return { ...plan, present, toCopy }
}

interface Copying {
  copied: WantedPin[]
  left: LeftBehind[]
  /** The multihashes of the blocks that were read. */
  blocks: FingerprintSet
  bytes: number
}

async function copyPins(
  deps: ImportDeps,
  kubo: KuboClient,
  pins: readonly WantedPin[],
  { publishes, signal, onProgress }: Options & { publishes: boolean },
): Promise<Copying> {
  const copying: Copying = { copied: [], left: [], blocks: new FingerprintSet(seededHash(0)), bytes: 0 }

  const onBlock = ({ cid, bytes }: Block): void => {
    copying.blocks.add(cid.multihash.bytes)
    copying.bytes += bytes.byteLength
    onProgress?.({
      phase: 'reading',
      done: copying.bytes,
      unit: 'bytes',
      note: `${copying.copied.length} of ${pins.length} pins`,
    })
  }
  const copier = new PinCopier({ ...deps, kubo, onBlock })

  // After a failure that ends the import, the running copies finish first, so that none outlives the operation.
  let failure: { error: unknown } | undefined
  await eachOf(pins, importLimits.pinsAtOnce, async (pin) => {
    if (failure) return

    try {
      const { copied, left } = await copier.copy(pin, { publishes, signal })
      copying.copied.push(copied)
      for (const entry of left) copying.left.push(entry)
    } catch (error) {
      const fault = faultOf(error)
      if (fault) copying.left.push(leftPin(fault.kind, pin, fault.why))
      else failure ??= { error }
    }
  })
  if (failure) throw failure.error

  return copying
}

/** Waits a while for the copies, and then counts the pins that have fewer than they ask for. */
async function countLackingCopies(deps: ImportDeps, pins: readonly WantedPin[], options: Options): Promise<number> {
  const { signal, onProgress } = options

  // Whatever the wait has left undone shows in the list.
  await deps.wait({ timeoutMs: importLimits.copiesMs, signal, onProgress }).catch((error: unknown) => {
    if (codeOf(error) !== 'UNSETTLED') throw error
  })

  const existing = await existingPins(deps, { signal })
  const { isAlone } = deps.needOnline().components
  const hasCopies = (pin: ExistingPin | undefined): boolean => {
    // On a member, a pin without a size is local so far, and asks for only one copy until it has a record.
    if (!pin || (pin.size === null && !isAlone)) return false
    return pin.held >= pin.copies
  }

  return pins.filter(({ cid }) => !hasCopies(existing.get(cid))).length
}
