// Compares the verdict of `status` with the disks of a settled cluster. The verdict may be "safe" only if all current
// files and pins would survive the loss of any one machine, or have the single copy that was requested. It must be
// "safe" if all content has its copies, including one in a second zone. ../rights/ending.ts checks its private folder
// likewise.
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

export async function checkVerdicts(world: World, judged: Judged): Promise<void> {
  const { ledger, shape } = world
  // Skip runs that expel members. An expelled member's folders have stopped, and its verdict is about its role instead
  // of copies.
  if (shape.rights?.expels) return

  const contents = await Promise.all(ledger.members().map((peer) => contentsOf(world, peer)))
  const isReplicated = contents.flat().every(({ all, wanted, isInOneZone }) => all >= wanted && !isInOneZone)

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
  const storingMembers = members.filter(({ name }) => !rights || !isLean(rights.machines.get(name).role))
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
  const all = [...ledger.members(), ...conversion.stage.storage.keys()]
  const storingPeers = all.filter(({ name }) => !isLean(machines.get(name).role))
  const copiesOfBlock = (cid: CID): number =>
    storingPeers.filter((holder) => disks.namesOn(holder, cid).length > 0).length
  const copiesOf = (roots: readonly CID[]): number => {
    const blocks = roots.flatMap((root) => dags.blocksOf(root))
    return Math.min(...blocks.map(copiesOfBlock))
  }

  const current = currentCids(await dags.filesOf(folder.state.state.top))
  const wanted = programOf(peer).peer.settings.copies
  return [{ name: converted.name, wanted, current: copiesOf(current), all: copiesOf([folder.state.cid]) }]
}

/** The copies of every folder that `peer` has open, and of every pin. */
async function contentsOf(world: World, peer: Peer): Promise<ContentCopies[]> {
  const { ledger, cluster, pool } = world
  const dags = pool?.dags ?? Dags.onDisks(cluster.peers)
  const copiesOf = (roots: readonly CID[]): number => {
    const blocks = roots.flatMap((root) => dags.blocksOf(root))
    return Math.min(...blocks.map((cid) => ledger.holdersOf(cid).length))
  }

  const hasZones = zoneCountOf(ledger.members().filter(({ capacity }) => capacity > 0)) > 1
  const isInOneZone = (root: CID, wanted: number): boolean =>
    hasZones && wanted > 1 && dags.blocksOf(root).some((cid) => zoneCountOf(ledger.holdersOf(cid)) < 2)

  const { online, peer: local } = programOf(peer)
  const folders = online.folders!.plain.all().map(async ({ options: { name }, state }): Promise<ContentCopies> => {
    const current = currentCids(await dags.filesOf(state.state.top))
    return {
      name,
      wanted: local.settings.copies,
      current: copiesOf(current),
      all: copiesOf(state.cid ? [state.cid] : []),
      isInOneZone: state.cid !== undefined && isInOneZone(state.cid, local.settings.copies),
    }
  })

  const pins = (pool?.kept ?? []).map(({ dag: { name, root, offloaders }, wanted }) => ({
    name,
    wanted,
    current: copiesOf([root]),
    // Cap the count at the number of members that have not offloaded this pin. A copy left by an unfinished offload is
    // never audited, so `status` does not count it.
    all: Math.min(copiesOf([root]), ledger.members().filter((member) => !offloaders.has(member.name)).length),
    isInOneZone: isInOneZone(root, wanted),
  }))

  return [
    ...(await Promise.all(folders)),
    ...pins,
    ...(await privateContentOf(world, peer)),
    ...(await convertedContentOf(world, peer)),
  ]
}
