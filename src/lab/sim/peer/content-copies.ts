// Counts the copies of each folder and pin by reading the simulated disks. Each workload tracks its blocks differently,
// so each kind of content has its own function. `world.ledger` knows the members and which of them hold a block.
import type { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import { keptIn } from '../../../folders/map/contents.ts'
import { converted } from '../conversion/workload.ts'
import { Dags, type FileEntry } from './dags.ts'
import { isLean } from './machines.ts'
import { type Peer, programOf } from './program.ts'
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

export const zoneCountOf = (peers: readonly Peer[]): number => new Set(peers.map(({ machine }) => machine.zone)).size
const currentCids = (files: readonly FileEntry[]): CID[] =>
  files.filter(({ isCurrent }) => isCurrent).map(({ cid }) => cid)

/** The number of copies of the least-replicated block below `roots`. */
function fewestCopies(dags: Dags, roots: readonly CID[], copiesOfBlock: (cid: CID) => number): number {
  const blocks = roots.flatMap((root) => dags.blocksOf(root))
  return Math.min(...blocks.map(copiesOfBlock))
}

/**
 * The private folder of the `versions` workload. Its copies are not counted exactly: the result is the wanted number
 * if each CID that the folder keeps is stored on some member, and otherwise 0.
 */
async function privateContentOf({ versions, ledger }: World, peer: Peer): Promise<ContentCopies[]> {
  const folder = versions?.machines.folder.isPrivate ? versions.folderAt(peer) : undefined
  if (!versions || !folder) return []

  const { nodes, state } = folder.state
  const content = { name: folder.options.name, wanted: programOf(peer).peer.settings.copies }
  let current = content.wanted
  let all = content.wanted
  for await (const { cid, isCurrent } of keptIn(nodes, state, new Breaks(peer.run!.clock), {})) {
    const isStored = ledger.members().some((member) => versions.folderAt(member)?.store.has(cid))
    if (isStored) continue

    all = 0
    if (isCurrent) current = 0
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
  const hasBlock = (holder: Peer, cid: CID): boolean => disks.namesOn(holder, cid).length > 0
  const copiesOfBlock = (cid: CID): number => storingPeers.filter((holder) => hasBlock(holder, cid)).length
  const copiesOf = (roots: readonly CID[]): number => fewestCopies(dags, roots, copiesOfBlock)

  const topDirectory = folder.state.state.top
  const current = currentCids(await dags.filesOf(topDirectory))
  const wanted = programOf(peer).peer.settings.copies
  return [{ name: converted.name, wanted, current: copiesOf(current), all: copiesOf([folder.state.cid]) }]
}

/** The copies of every folder that `peer` has open, and of every pin. */
export async function contentsOf(world: World, peer: Peer): Promise<ContentCopies[]> {
  const { ledger, cluster, pool } = world
  const dags = pool?.dags ?? Dags.onDisks(cluster.peers)
  const copiesOf = (roots: readonly CID[]): number => fewestCopies(dags, roots, (cid) => ledger.holdersOf(cid).length)

  const hasZones = zoneCountOf(ledger.members().filter(({ capacity }) => capacity > 0)) > 1
  const isInOneZone = (root: CID, wanted: number): boolean => {
    if (!hasZones || wanted <= 1) return false
    return dags.blocksOf(root).some((cid) => zoneCountOf(ledger.holdersOf(cid)) < 2)
  }

  const program = programOf(peer)
  const plainFolders = program.online.folders!.plain.all()
  const folders = plainFolders.map(async (folder): Promise<ContentCopies> => {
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

    // A machine that pinned with `offload` may still have its copy, but `status` does not count that one. So `all`
    // cannot exceed the number of the other members.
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
