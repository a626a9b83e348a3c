// Compares the verdict of `status` with the disks of a settled cluster. The verdict may be "safe" only if all current
// files and pins would survive the loss of any one machine, or have the single copy that was requested. It must be
// "safe" if all content has its copies, including one in a second zone. ../rights/ending.ts checks its private folder
// likewise.
//
// The `World` has the run's parameters (`shape`), the checker's view of members and their disks (`ledger`), and one
// field for each workload, such as `pool`, `versions` or `conversion`. A workload that the run lacks is undefined.
import type { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import { keptIn } from '../../../folders/map/contents.ts'
import { converted } from '../conversion/workload.ts'
import type { Judged } from '../judged.ts'
import { copiesClaimOf } from './copies-claim.ts'
import { Dags, type FileEntry } from './dags.ts'
import { isLean } from './machines.ts'
import { type Peer, programOf } from './program.ts'
import { checkWaitEnds } from './waiting.ts'
import type { World } from './world.ts'

/** How well one folder or pin is replicated on the disks. */
interface ContentCopies {
  name: string
  wanted: number
  /** The number of copies of the least-replicated block of the current files. */
  current: number
  /** Like `current`, but also covers earlier versions. */
  all: number
  /** Some block is in one zone only, although the cluster has another. */
  isInOneZone?: boolean
}

const zoneCountOf = (peers: readonly Peer[]): number => new Set(peers.map(({ machine }) => machine.zone)).size
const currentCids = (files: readonly FileEntry[]): CID[] =>
  files.filter(({ isCurrent }) => isCurrent).map(({ cid }) => cid)

/** The number of copies of the least-replicated block below `roots`. */
function fewestCopies(dags: Dags, roots: readonly CID[], copiesOfBlock: (cid: CID) => number): number {
  const blocks = roots.flatMap((root) => dags.blocksOf(root))
  return Math.min(...blocks.map(copiesOfBlock))
}

export async function checkVerdicts(world: World, judged: Judged): Promise<void> {
  const { ledger, shape } = world
  // Skip runs that expel members. An expelled member's folders have stopped, and its verdict is about its role instead
  // of copies.
  if (shape.rights?.expels) return

  const contents = await Promise.all(ledger.members().map((peer) => contentsOf(world, peer)))
  const isReplicated = contents.flat().every(({ all, wanted, isInOneZone }) => all >= wanted && !isInOneZone)

  // In a tight run, most members have little room, so a safe verdict is not required.
  const mustBeSafe = isReplicated && !lacksZone(world) && !shape.isTight

  const check = async (peer: Peer, at: number): Promise<void> => {
    const { isSafe, message } = copiesClaimOf(await programOf(peer).peer.status())
    const exposedContent = contents[at]!.find(({ current, wanted }) => current < Math.min(2, wanted))
    const reportSentence = `${peer.name} reports '${message}'`
    if (isSafe) {
      const sentence = `${reportSentence}, but ${exposedContent?.name} has ${exposedContent?.current} copies`
      judged.check('what status calls safe is safe', !exposedContent, sentence)
    }

    if (!mustBeSafe) return
    judged.check('status calls safe what is safe', isSafe, reportSentence)
    await checkWaitEnds(world, peer, judged)
  }
  await Promise.all(ledger.members().map(check))
}

/**
 * Lean machines hold no copy of the private folder. If leaving them out reduces the cluster from several zones to one,
 * a safe verdict cannot be required.
 */
function lacksZone({ ledger, rights, storage }: World): boolean {
  const members = ledger.members()
  const storingMembers = rights ? members.filter(({ name }) => !isLean(rights.machines.get(name).role)) : members
  const neededZoneCount = Math.min(2, zoneCountOf(members))
  return zoneCountOf([...storingMembers, ...storage.keys()]) < neededZoneCount
}

/** Counts the copies of the history workload's private folder. A file counts as replicated if any reader has it. */
async function privateContentOf({ versions, ledger }: World, peer: Peer): Promise<ContentCopies[]> {
  const folder = versions?.machines.folder.isPrivate ? versions.folderAt(peer) : undefined
  if (!versions || !folder) return []

  const { nodes, state } = folder.state
  const content = { name: folder.options.name, wanted: programOf(peer).peer.settings.copies }
  let current = content.wanted
  let all = content.wanted
  for await (const { cid, isCurrent } of keptIn(nodes, state, new Breaks(peer.run!.clock), {})) {
    const isStored = ledger.members().some((member) => versions.folderAt(member)?.store.has(cid))
    const copies = isStored ? content.wanted : 0
    all = Math.min(all, copies)
    if (isCurrent) current = Math.min(current, copies)
  }
  return [{ ...content, current, all }]
}

/**
 * Counts the copies of a folder that was made private, whether encrypted or not. Lean machines are left out, since they
 * store blocks only temporarily.
 */
async function convertedContentOf({ conversion, ledger }: World, peer: Peer): Promise<ContentCopies[]> {
  const folder = conversion && programOf(peer).folderOf(converted)
  if (!conversion || !folder?.isPrivate || !folder.state.cid) return []

  const { disks, machines } = conversion
  disks.update()
  const dags = new Dags((cid) => disks.get(cid)?.bytes)
  const membersAndStorage = [...ledger.members(), ...conversion.stage.storage.keys()]
  const storingPeers = membersAndStorage.filter(({ name }) => !isLean(machines.get(name).role))
  const copiesOfBlock = (cid: CID): number =>
    storingPeers.filter((holder) => disks.namesOn(holder, cid).length > 0).length
  const copiesOf = (roots: readonly CID[]): number => fewestCopies(dags, roots, copiesOfBlock)

  const current = currentCids(await dags.filesOf(folder.state.state.top))
  const wanted = programOf(peer).peer.settings.copies
  return [{ name: converted.name, wanted, current: copiesOf(current), all: copiesOf([folder.state.cid]) }]
}

/** The copies of every folder that `peer` has open, and of every pin. */
async function contentsOf(world: World, peer: Peer): Promise<ContentCopies[]> {
  const { ledger, cluster, pool } = world
  const dags = pool?.dags ?? Dags.onDisks(cluster.peers)
  const copiesOf = (roots: readonly CID[]): number => fewestCopies(dags, roots, (cid) => ledger.holdersOf(cid).length)

  const hasZones = zoneCountOf(ledger.members().filter(({ capacity }) => capacity > 0)) > 1
  const isInOneZone = (root: CID, wanted: number): boolean => {
    if (!hasZones || wanted <= 1) return false
    return dags.blocksOf(root).some((cid) => zoneCountOf(ledger.holdersOf(cid)) < 2)
  }

  const program = programOf(peer)
  const folders = program.online.folders!.plain.all().map(async (folder): Promise<ContentCopies> => {
    const { name } = folder.options
    const shared = folder.state
    const files = await dags.filesOf(shared.state.top)
    const wanted = program.peer.settings.copies

    // The root of the shared state links to the earlier versions too.
    const root = shared.cid
    return {
      name,
      wanted,
      current: copiesOf(currentCids(files)),
      all: copiesOf(root ? [root] : []),
      isInOneZone: root !== undefined && isInOneZone(root, wanted),
    }
  })

  const pins = (pool?.kept ?? []).map(({ dag, wanted }): ContentCopies => {
    const { name, root, offloaders } = dag
    const current = copiesOf([root])

    // A copy left by an unfinished offload is never audited, so `status` does not count it.
    const possibleHolders = ledger.members().filter((member) => !offloaders.has(member.name))
    const all = Math.min(current, possibleHolders.length)

    return { name, wanted, current, all, isInOneZone: isInOneZone(root, wanted) }
  })

  return [
    ...(await Promise.all(folders)),
    ...pins,
    ...(await privateContentOf(world, peer)),
    ...(await convertedContentOf(world, peer)),
  ]
}
