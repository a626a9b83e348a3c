// Tests a machine's claim (here, an assurance to the user) that the data would survive the loss of some machines.
// Destroys those machines, restores with only the means that a user would have, and compares the result with what the
// users wrote.
//
// The *house* is the household's own machines, and the *friend* has a storage machine elsewhere. A *paper* is a printed
// recovery kit or folder key. A file's `texts` are the contents that it may have.

import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { Block, codecs } from '../../../core/block.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { World } from '../peer/world.ts'
import { destroyedTexts, lacksOnlyDestroyed } from './destroyed.ts'
import { pairsOf } from './features.ts'
import { moveToTrash, trashAndRestore } from './trash.ts'
import { type ClaimsWorkload, type Expected, folder, restoredInto } from './workload.ts'

export const claimKinds = ['risk home', 'risk', 'status', 'kit check'] as const
export type ClaimKind = (typeof claimKinds)[number]

export const checkerOf = (kind: ClaimKind): string => `the restore works if '${kind}' said so`

/**
 * Whether the command `kind` on `peer` reports that the data would survive the loss of that machine (`risk`, `status`)
 * or of its house (`risk home`, `kit check`). For `kit check`, the claim covers only the changes that were made on
 * `peer`.
 */
export async function isClaimed({ papers }: ClaimsWorkload, peer: Peer, kind: ClaimKind): Promise<boolean> {
  const asking = programOf(peer).call(async (local, options) => {
    if (kind === 'risk' || kind === 'risk home') {
      const zone = kind === 'risk' ? undefined : peer.machine.zone
      const { verdict } = await local.overview.risk(undefined, { ...options, zone })
      // The verdict says what would be lost. `access` means only rights, and no data.
      return verdict === 'nothing' || verdict === 'access'
    }

    if (kind === 'status') {
      await local.folders.scan(folder.name, options).catch(mayFailUnderFaults)
      return (await local.status(options)).findings!.length === 0
    }

    const kit = papers.findLast((paper) => paper.kind === 'kit')
    const checked = kit && (await local.kits.check(kit.key, options))
    return checked !== undefined && checked.folders.length > 0 && !checked.unshared
  })

  return await asking.catch(() => false)
}

interface ClaimScope {
  /** The machines whose loss is claimed to be safe. */
  lostPeers: Peer[]
  /** The machines whose users' files must survive. */
  authors: Peer[]
  /** Whether the snapshots must survive too. */
  hasSnapshots: boolean
}

function scopeOf({ house }: ClaimsWorkload, claimant: Peer, kind: ClaimKind): ClaimScope {
  if (kind === 'kit check') return { lostPeers: house, authors: [claimant], hasSnapshots: false }
  if (kind === 'risk home') return { lostPeers: house, authors: house, hasSnapshots: true }
  return { lostPeers: [claimant], authors: house, hasSnapshots: true }
}

/** Destroys the machines that the claim is about, and checks that all files can be read afterwards. */
export async function testClaim(world: World, claims: ClaimsWorkload, claimant: Peer, kind: ClaimKind): Promise<void> {
  const { cluster, history, judged } = world
  const runUntilDone = <T>(work: Promise<T>): Promise<T> => cluster.time.until(work, 600_000)

  const { lostPeers, authors, hasSnapshots } = scopeOf(claims, claimant, kind)
  const files = claims.expected(authors)
  const destroyed = destroyedTexts(claims, claimant)

  // A surviving machine of the house that can read the folder, if there is one.
  const reader = claims.house.find((peer) => !lostPeers.includes(peer) && canRead(claims, claimant, peer))
  const lostNames = lostPeers.map((peer) => peer.name).join(' and ')
  history.event(`'${kind}' on ${claimant.name} reports that losing ${lostNames} is safe`)

  // With the trash feature, a restore from a printed kit must also find a folder that was removed before the loss.
  const triesTrash = claims.features.trash !== undefined && !reader && kind === 'risk home'
  const isInTrash = triesTrash && (await moveToTrash(world, claims, claimant))

  destroy(world, lostPeers)

  // Wait less if the folder is in the trash, because the simulator's trash keeps it for only a minute.
  await cluster.time.run(isInTrash ? 30_000 : 60_000)

  // The reader opens the folder. Without a reader, a new machine restores it from a printed key.
  let survivor: Peer
  let restoring: Promise<void>
  if (reader) {
    if (claims.features.trash && hasRequiredFile(files)) await trashAndRestore(world, claims, reader)
    survivor = reader
    restoring = reopen(survivor)
  } else {
    survivor = await newMachine(world)
    restoring = restore(claims, survivor, { isInTrash })
  }

  const restoreError = await runUntilDone(failureOf(restoring))
  const settleMs = reader ? 30_000 : 0
  await cluster.time.run(settleMs)

  // A failure is excused if the restore lacks only content that earlier faults have destroyed.
  const isRestored =
    restoreError === undefined || (await runUntilDone(lacksOnlyDestroyed(survivor, restoreError, destroyed)))

  const findDefect = () => lackingOn(claims, survivor, files, { hasSnapshots }).catch(sentenceOf)
  const defect = isRestored ? await runUntilDone(findDefect()) : restoreError
  judged.check(checkerOf(kind), !defect, `on ${survivor.name}: ${defect}`)

  // Count each pair of features that this run has tested together.
  for (const pair of pairsOf(claims.used)) judged.add(pair)
}

/** The message of the error with which `work` fails; undefined if it succeeds. */
export function failureOf(work: Promise<void>): Promise<string | undefined> {
  return work.then(() => undefined, sentenceOf)
}

/** True if some file must exist. A file whose possible texts include undefined may be absent. */
function hasRequiredFile(files: Expected): boolean {
  return files.values().some((texts) => !texts.has(undefined))
}

/** Destroys these machines for good, and ends all other faults. */
function destroy({ cluster, faults, users }: World, peers: readonly Peer[]): void {
  for (const peer of peers) {
    faults.gone.add(peer)
    cluster.crash(peer, { power: true })
    users.abandon(peer)
  }

  cluster.fabric.unplugged.clear()
  faults.heal()
}

/** Whether `peer` may read the folder, as far as `claimant` knows. */
export function canRead({ features }: ClaimsWorkload, claimant: Peer, peer: Peer): boolean {
  const program = programOf(claimant)
  if (program.folderOf(folder)?.isPrivate) return program.levelOf(peer.peer) !== 'none'

  // The claimant has the folder as a plain one, or does not have it open. Go by how the folder was created.
  return features.secrecy !== 'private'
}

/** Starts a machine that belongs to no cluster: it has no invite, and is unplugged from the simulated network. */
export async function newMachine({ cluster }: World): Promise<Peer> {
  const fresh = cluster.add()
  fresh.invitedBy = []
  cluster.fabric.unplugged.add(fresh.machine)
  await cluster.startAll([fresh])
  return fresh
}

export async function reopen(peer: Peer): Promise<void> {
  if (!programOf(peer).folderOf(folder)) await programOf(peer).open(folder, 'whole')
}

/** Restores the folder on `fresh` with the newest printed kit or key. `holder` is the machine to restore from. */
export async function restore(
  { papers, friend }: ClaimsWorkload,
  fresh: Peer,
  { isInTrash = false, holder }: { isInTrash?: boolean; holder?: Peer },
): Promise<void> {
  const paper = papers.at(-1)
  const { kits, folders } = programOf(fresh).peer

  if (!paper) throw new Error('no recovery kit or recovery key was printed')

  if (paper.kind === 'key') {
    await folders.recover(paper.key, folder.root, { from: (holder ?? friend).machine.address })
    return
  }

  const { trash = [] } = await kits.restore(paper.key, restoredInto, { from: holder?.machine.address })
  if (isInTrash && trash.includes(folder.name)) await kits.restore(paper.key, restoredInto, { trash: true })
}

/** Describes the first file on `peer` that is missing or wrong; undefined if there is none. */
export async function lackingOn(
  claims: ClaimsWorkload,
  peer: Peer,
  files: Expected,
  { hasSnapshots }: { hasSnapshots: boolean },
): Promise<string | undefined> {
  const openFolder = programOf(peer).folderOf(folder)
  if (!openFolder) return 'the folder is not open after the restore'

  const { nodes, state } = openFolder.state
  const trees = [{ where: 'the folder', top: state.top, expected: files }]
  if (hasSnapshots) {
    for (const [label, expected] of claims.snapshots) {
      const { top } = await openFolder.kept.snapshots.open(label, {})
      trees.push({ where: `the snapshot ${label}`, top, expected })
    }
  }

  for (const { where, top, expected } of trees) {
    for (const [path, texts] of expected) {
      const item = top && (await nodes.shownAt(top, path.split('/')))?.item
      const cid = item && item.type !== 'folder' ? item.cid : undefined
      if (!isAmong(texts, cid)) return `${where} has ${cid ?? 'nothing'} at ${path}; expected ${labelOf(texts)}`
      if (!cid) continue

      // Reading the block throws if no machine has it.
      await programOf(peer).call((_, { signal }) => openFolder.state.fetchAll([cid], { linksOf: () => [], signal }))
      await openFolder.store.get(cid)
    }
  }
  return undefined
}

/** The first of the texts, without the dots that pad it. */
function labelOf(texts: ReadonlySet<string | undefined>): string {
  const [firstText] = texts
  return firstText?.split(' .')[0] ?? 'nothing'
}

/** True if `cid` is the CID of one of the texts. For both, undefined means that the file is absent. */
function isAmong(texts: ReadonlySet<string | undefined>, cid: CID | undefined): boolean {
  return texts.values().some((text) => {
    if (text === undefined) return !cid
    return Block.of(codecs.raw, Buffer.from(text)).cid.equals(cid)
  })
}
