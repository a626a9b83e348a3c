// A simulated peer that has a folder open: everything that keeps content, wired by the node as in production, and the folders above
// it. The first peer shares the folder, the others open it.
import { codeOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import type { PeerId } from '../../core/peer.ts'
import { measureDag } from '../../files/read/dag.ts'
import { linksOf } from '../../files/unixfs/links.ts'
import { Folders } from '../../folders/folders.ts'
import { contentsSince } from '../../folders/map/contents.ts'
import type { OpenFolder } from '../../folders/open-folder.ts'
import { FolderRecords } from '../../folders/records.ts'
import type { Components } from '../../node/assemble.ts'
import { leaveCluster } from '../../node/membership.ts'
import type { Store } from '../../store/open.ts'
import { assemblePeer, type PeerOptions } from '../assembled.ts'
import type { MachinePorts } from '../cluster.ts'
import type { Leaving } from '../faults.ts'
import { meetInviters } from '../records/peer.ts'
import { sharedPath, type UserDisk } from './user-disk.ts'

export interface FolderPeerOptions extends PeerOptions {
  /** The user's own, which stays when the machine crashes. */
  disk: UserDisk
}

export interface FolderProgram extends Leaving {
  readonly epoch: string
  readonly folder: OpenFolder | undefined
  /** Shares the folder, or opens it if somebody has. Does nothing if it is open. */
  open(): Promise<void>
  /** All contents that the versions of the folder lead to, and that are here. */
  contents(): Promise<ReadonlySet<string>>
  collect(): Promise<void>
}

const name = 'shared'
const keepMs = 30 * 86_400_000

export async function startFolderPeer(ports: MachinePorts, options: FolderPeerOptions): Promise<FolderProgram> {
  return programOf(ports, await openFolderPeer(ports, options))
}

export interface FolderPeer {
  components: Components
  folders: Folders
  store: Store
  opened: Scope
}

export async function openFolderPeer(
  ports: MachinePorts,
  { disk, ...options }: FolderPeerOptions,
): Promise<FolderPeer> {
  const { clock, random, log } = ports
  await using scope = new Scope()
  const store = scope.use(await ports.openStore(linksOf, (path) => disk.bytesAt(path)))
  const components = scope.use(await assemblePeer(ports, store, options))
  const table = store.table('folders')
  const folders = scope.use(
    await Folders.open({
      store,
      table,
      fetcher: components.exchange,
      membership: components.members,
      records: new FolderRecords(components.records),
      pins: components.pins,
      measure: async (cid, { signal } = {}) => (await measureDag(store, cid, { signal })).dagBytes,
      copies: () => options.copies,
      machine: () => ports.name,
      openDisk: (state, opened) => disk.open({ store, state, table }, opened),
      clock,
      random,
      log,
    }),
  )
  scope.defer(meetInviters(ports))
  return { components, folders, store, opened: scope.move() }
}

function programOf({ clock }: MachinePorts, { components, folders, store, opened }: FolderPeer): FolderProgram {
  return {
    get epoch() {
      return components.members.view().epoch
    },
    get folder() {
      return folders.get(name)
    },
    async open() {
      if (folders.get(name)) return
      const wish = { name, path: sharedPath, mode: 'both', keepMs } as const
      try {
        await folders.join(wish)
      } catch (error) {
        if (codeOf(error) !== 'FOLDER_UNKNOWN') throw error
        // Others may do the same at this moment: it will be one folder.
        await folders.share(wish)
      }
    },
    async contents() {
      const texts = new Set<string>()
      const folder = folders.get(name)
      if (!folder) return texts
      for await (const cid of contentsSince(folder.state.nodes, undefined, folder.state.state.top))
        if (store.has(cid)) texts.add(Buffer.from((await store.get(cid)).bytes).toString())
      return texts
    },
    collect: async () => void (await store.gc()),
    leave: () => leaveCluster(components, clock, {}),
    forget: async (peer: PeerId) => void (await components.members.forget(peer)),
    [Symbol.asyncDispose]: () => opened.close(),
  }
}
