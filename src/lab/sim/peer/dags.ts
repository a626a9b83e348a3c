// Reads DAGs and folder states directly from the simulated disks, without calling a peer. Nodes are cached, so their
// links are still known after all their copies are lost.
import type { CID } from 'multiformats/cid'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { Block, codecs, impliedBytes, keyOfBlock } from '../../../core/block.ts'
import { decodeState } from '../../../folders/map/encoding.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import type { Directory, Dot, State } from '../../../folders/map/types.ts'
import type { Peer } from './program.ts'

/** A file or an earlier version in a state of the folder. */
export interface FileEntry {
  path: string
  dot: Dot
  cid: CID
  isCurrent: boolean
  isCopy: boolean
}

export class Dags {
  readonly #read: (cid: CID) => Uint8Array | undefined
  readonly #nodes = new Map<string, { block: Block; links: CID[] }>()
  readonly #folderMap: Nodes
  /** By block key, the readable name used in a history. */
  readonly names = new Map<string, string>()
  /** The keys of the inner nodes of pinned DAGs. */
  readonly linking = new Set<string>()

  static onDisks(peers: readonly Peer[]): Dags {
    return new Dags((cid) => peers.find(({ disk }) => disk.blocks.holds(cid))?.disk.blocks.read(cid))
  }

  /** `read` finds a block on any disk. */
  constructor(read: (cid: CID) => Uint8Array | undefined) {
    this.#read = read
    const get = async (cid: CID): Promise<Block> =>
      this.#node(cid)?.block ?? Promise.reject(new Error(`${cid} is gone`))
    this.#folderMap = new Nodes({ reader: { get }, writer: { put: async () => {} } })
  }

  /** True for a block of a file or a pin, and false for metadata. */
  isContent(cid: CID): boolean {
    return this.names.has(keyOfBlock(cid))
  }

  /** True for a block of a file or a pin that has no links. */
  isLeaf(cid: CID): boolean {
    return this.isContent(cid) && !this.linking.has(keyOfBlock(cid))
  }

  nameOf(cid: CID): string {
    const kind = cid.code === codecs.raw ? 'block' : 'node'
    return this.names.get(keyOfBlock(cid)) ?? `${kind} ${cid}`
  }

  /**
   * The given roots and their known descendants, each once, even if lost. Omits blocks that need no storage because
   * their bytes can be derived from the CID.
   */
  blocksOf(...unvisitedCids: CID[]): CID[] {
    const found = new Map<string, CID>()
    while (unvisitedCids.length > 0) {
      const cid = unvisitedCids.pop()!
      const key = keyOfBlock(cid)
      // A manifest links to inner nodes by raw CIDs, so visit a block again when it appears with its real codec.
      const earlierCid = found.get(key)
      const isNew = !earlierCid || (earlierCid.code === codecs.raw && cid.code !== codecs.raw)
      if (!isNew || impliedBytes(cid)) continue

      found.set(key, cid)
      if (cid.code !== codecs.raw) unvisitedCids.push(...(this.#node(cid)?.links ?? []))
    }
    return [...found.values()]
  }

  stateAt(root: CID): State | undefined {
    const node = this.#node(root)
    return node && decodeState(node.block.bytes)
  }

  /** The files and earlier versions below a directory. Throws if a node of the map has never been seen on a disk. */
  async filesOf(directory: Directory | undefined, above = ''): Promise<FileEntry[]> {
    if (!directory) return []

    const files: FileEntry[] = []
    for (const [name, { live, past, below }] of await this.#folderMap.rows(directory.names)) {
      for (const [at, { item, dot, isCopy }] of [...live, ...past].entries()) {
        if (item.type === 'folder') continue
        files.push({ path: above + name, dot, cid: item.cid, isCurrent: at < live.length, isCopy })
      }
      files.push(...(await this.filesOf(below, `${above}${name}/`)))
    }
    return files
  }

  #node(cid: CID): { block: Block; links: CID[] } | undefined {
    const key = keyOfBlock(cid)
    const cachedNode = this.#nodes.get(key)
    if (cachedNode) return cachedNode

    const bytes = impliedBytes(cid) ?? this.#read(cid)
    if (!bytes) return undefined

    const block = Block.known(cid, bytes)
    const node = { block, links: linksOf(block) }
    this.#nodes.set(key, node)
    return node
  }
}
