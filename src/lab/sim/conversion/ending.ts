// Checks the conversion of a plain folder to a private one. Every machine that had the folder open must use the private
// one, no acknowledged write may be lost, and no plaintext may have leaked. The plain copies must be deleted, unless
// they are in custody, that is, kept by a holder for the retention period after their release.
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { differencesOf } from '../folders/ending.ts'
import type { Judged } from '../judged.ts'
import { Dags, type FileEntry } from '../peer/dags.ts'
import { hasDirectory } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { bytesOn } from '../rights/disks.ts'
import { Needles } from '../rights/needles.ts'
import { type ConversionWorkload, converted, mark } from './workload.ts'

/** Time enough to restart a machine that was stopping when the faults ended. */
const restartMs = 30_000

/** Converts the folder in the healthy cluster, since faults may have interrupted every earlier attempt. */
export async function checkConverts(workload: ConversionWorkload, judged: Judged): Promise<void> {
  let isDone = await workload.convert()
  for (let attempt = 1; attempt < 3 && !isDone; attempt++) {
    await new Promise<void>((resolve) => workload.stage.cluster.time.schedule(restartMs, resolve))
    isDone = await workload.convert()
  }
  judged.check('a healthy cluster converts', isDone, 'three attempts have failed')
}

export async function checkConverted(workload: ConversionWorkload, judged: Judged): Promise<void> {
  const { stage, machines, disks } = workload
  const members = stage.ledger.members()
  workload.observe(members)
  for (const peer of members) checkPlainFolderIsGone(workload, peer, judged)

  const users = members.filter(({ name }) => machines.get(name).role !== 'holder')
  const openFolders = users.map((peer) => programOf(peer).folderOf(converted))
  const isSame = openFolders.every((folder) => folder?.isPrivate && folder.state.root === openFolders[0]!.state.root)
  const roots = openFolders.map((folder) => folder?.state.root)
  if (!judged.check('all go on in one private folder', isSame, `states: ${roots}`)) return

  const privateFolder = openFolders[0]!
  const dags = new Dags((cid) => disks.get(cid)?.bytes)
  const files = await dags.filesOf(privateFolder.state.state.top)
  checkWritesAreKept(workload, files, judged)
  checkSnapshotsAreKept(workload, await privateFolder.kept.snapshots.list(), judged)

  for (const [at, peer] of users.entries()) {
    const { role, disk } = machines.get(peer.name)
    const wrong = hasDirectory(role) ? [...(await differencesOf(openFolders[at]!, disk)), ...disk.inventions] : []
    judged.check('directories go on as they were', wrong.length === 0, `${peer.name}: ${wrong.join('; ')}`)

    const failure = await programOf(peer).readAll(converted, files)
    judged.check('converted versions can be read', failure === undefined, `${peer.name}: ${failure}`)
  }
}

function checkWritesAreKept({ machines, writes }: ConversionWorkload, files: FileEntry[], judged: Judged): void {
  for (const { name, text, block, author, isOnDisk, isAcknowledged } of writes) {
    if (!isAcknowledged) continue
    // A write to a directory need not be kept if the user replaced it before the sync engine saw it.
    if (isOnDisk && !machines.get(author.name).disk.owed.has(text)) continue

    const isKept = files.some(({ cid }) => cid.equals(block.cid))
    judged.check('conversion loses no write', isKept, `${name}, written by ${author.name}, is not in the folder`)
  }
}

type SnapshotListing = Awaited<ReturnType<OpenFolder['kept']['snapshots']['list']>>

function checkSnapshotsAreKept(workload: ConversionWorkload, listing: SnapshotListing, judged: Judged): void {
  const labels = listing.map(({ snapshot }) => snapshot.label)
  for (const label of workload.snapshots) {
    judged.check('conversion loses no snapshot', labels.includes(label), `the snapshot ${label} is missing`)
  }
}

function checkPlainFolderIsGone({ writes }: ConversionWorkload, peer: Peer, judged: Judged): void {
  const { online, store } = programOf(peer)
  const { conversions, plain, private: folders } = online.folders!
  const obstacles = folders.all().flatMap(({ id }) => conversions.obstacleOf(id) ?? [])
  const leftovers = [...obstacles, ...plain.all().map(() => 'open')]
  judged.check('the conversion ends', leftovers.length === 0, () => `${peer.name}: ${JSON.stringify(leftovers)}`)

  // Skip the check if this peer has plain copies in custody. That is allowed, because a holder ignores a release that,
  // by its own clock, is more than an hour older than the copy.
  const isInCustody = store.pins.names('custody/group/').some((name) => !name.includes('/private-'))
  if (isInCustody) return

  for (const { name, block } of writes) {
    judged.check('plain copies go', !peer.disk.blocks.holds(block.cid), `${peer.name} has ${name} unencrypted`)
  }
}

/**
 * Searches for leaked plaintext. Storage machines must see none at all. Messages to members may contain writes from
 * before the conversion, but no later ones.
 */
export function searchPlaintext({ stage, writes, messages }: ConversionWorkload, judged: Judged): void {
  const allNeedles = new Needles<string>()
  const laterNeedles = new Needles<string>()
  allNeedles.add(mark, 'a name or content')
  for (const { name, text, block, isPrivate } of writes) {
    const needleSets = isPrivate ? [allNeedles, laterNeedles] : [allNeedles]
    for (const needles of needleSets) {
      needles.add(text.slice(0, 40), name)
      needles.addDigest(block.cid.multihash.digest, `the hash of ${name}`)
    }
  }

  const search = (checker: string, needles: Needles<string>, where: string, bytes: Uint8Array): void => {
    const [found] = needles.find(bytes)
    judged.check(checker, found === undefined, () => `${found} is in ${where}`)
  }

  const onStorage = 'storage machines see nothing of a converted folder'
  for (const { to, bytes } of messages) {
    search('no message shows a write after the conversion', laterNeedles, `a message to ${to.name}`, bytes)
    if (stage.storage.has(to)) search(onStorage, allNeedles, `a message to ${to.name}`, bytes)
  }
  for (const peer of stage.storage.keys()) {
    for (const [where, bytes] of bytesOn(peer)) search(onStorage, allNeedles, `${peer.name}: ${where}`, bytes)
  }
}
