// Brings a private folder back from the stream of a holder. Its blocks are decrypted into a new private folder of this machine's
// own cluster, with keys of its own, and the newest states that arrived completely are merged. The holder is not trusted: the
// recovery key names the folder, and everything else is authenticated by the folder's keys.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import { ByteReader } from '../../base/frames.ts'
import { Block, codecs } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import type { Envelopes } from '../../core/rights.ts'
import { plainCid } from '../../core/sealed.ts'
import { times } from '../../core/times.ts'
import { walkBlocks } from '../../core/walk.ts'
import { makeFolders } from '../../files/system/disk.ts'
import { KeyRing } from '../../rights/keys.ts'
import { decodeStatement, folderIdOf } from '../../rights/statement.ts'
import type { AllFolders } from '../all-folders.ts'
import { FoldersError, invalid } from '../errors.ts'
import { includes } from '../map/join.ts'
import { currentLinksOf } from '../map/snapshots.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open-folder.ts'
import { decodeHead, keepMsIn } from '../records.ts'
import { readState } from '../state.ts'
import { StateRoots } from '../state-roots.ts'
import type { PrivateFolder } from './private-folder.ts'
import { folderHashOf, type RecoveryKey } from './recovery-key.ts'
import { frameBytesMax, type RecoveryFrame, recoveryFrames } from './recovery-stream.ts'

export interface Visit extends Abortable, Reporting {
  key: RecoveryKey
  /** Of the identity that the key stands for. */
  identity: PeerId
  envelopes: Pick<Envelopes, 'open'>
  channel: Channel
}

export interface Recovered {
  folder: OpenFolder
  /** Blocks that the holder could not give, and blocks that it gave altered. */
  absent: number
  altered: number
}

/** Throws RECOVERY_REFUSED, FOLDER_EXISTS, FOLDER_INVALID, and what the channel throws. */
export async function recoverFolder(
  folders: AllFolders,
  visit: Visit,
  wish: { name: string | undefined; path: string | undefined },
): Promise<Recovered> {
  const download = new Download(visit)
  const name = await download.begin()
  const { signal } = visit
  // Failing here costs no download, and leaves no folder that takes the name.
  if (wish.path !== undefined) await makeFolders(wish.path)
  const chosen = { name: wish.name ?? name, path: wish.path, mode: 'both', signal } as const
  return await folders.createPrivate(chosen, async (target) => {
    using lease = target.store.lease('recover a folder')
    await download.receive(target, lease)
    const [first, ...others] = await download.states(folders, target)
    if (!first) throw invalid('no complete list of files; try the address of another holder. Nothing was found')
    await new StateRoots(target.store.pins, { id: target.id, writer: '' }).keepState(first, {
      next: undefined,
      written: undefined,
      isOwn: false,
    })
    await target.records.set(target.name, { id: target.id, keepMs: download.keepMs }, undefined, { signal })
    const folder = await target.folders.join({ ...chosen, name: target.name })
    for (const root of others) await folder.state.join(root, { signal })
    return { folder, absent: download.absent, altered: download.altered }
  })
}

class Download {
  keepMs: number = times.folderKeepMs
  absent = 0
  altered = 0
  readonly #visit: Visit
  readonly #reader: ByteReader
  readonly #ring: KeyRing
  #id = ''
  #frame: RecoveryFrame | undefined
  /** States that writers have published, and those that end a group. */
  readonly #heads: CID[] = []
  readonly #lasts: CID[] = []

  constructor(visit: Visit) {
    this.#visit = visit
    this.#reader = new ByteReader((options) => visit.channel.read(options))
    this.#ring = new KeyRing(visit.identity, visit.envelopes)
  }

  /** Reads up to the keys, and returns the folder's name. */
  async begin(): Promise<string> {
    const first = await this.#next()
    if (first.kind === 'refused') {
      const why = first.isRevoked
        ? 'the machine that printed this recovery key was revoked, and the key with it'
        : 'that machine holds no folder for this recovery key; try the address of another holder'
      throw new FoldersError('RECOVERY_REFUSED', why)
    }
    const statement = first.kind === 'folder' ? decodeStatement(first.statement) : undefined
    this.#id = statement ? folderIdOf(statement) : ''
    if (!statement || !sameBytes(folderHashOf(this.#id), this.#visit.key.folder))
      throw invalid('the data of another key')
    this.#ring.read([statement])
    for (this.#frame = await this.#next(); this.#frame.kind === 'envelope'; this.#frame = await this.#next())
      this.#ring.take(this.#id, this.#frame.sealed)
    const name = this.#ring.nameOf(this.#id)
    if (name === undefined) throw invalid('no keys, or altered ones,')
    return name
  }

  async receive({ store }: PrivateFolder, lease: Parameters<typeof store.writer>[0]): Promise<void> {
    const { signal, onProgress } = this.#visit
    const open = (sealed: Uint8Array): Uint8Array[] => [this.#ring.open(this.#id, sealed) ?? []].flat() as Uint8Array[]
    await using writer = store.writer(lease)
    let done = 0
    for (let frame = this.#frame!; ; frame = await this.#next()) {
      if (frame.kind === 'end') {
        this.absent = frame.absent
        return await writer.flush({ signal })
      }
      if (frame.kind === 'records')
        this.keepMs = keepMsIn(frame.definitions.flatMap(open), frame.retentions.flatMap(open)) ?? this.keepMs
      if (frame.kind === 'head')
        for (const bytes of open(frame.head.sealed))
          this.#heads.push(...[decodeHead(frame.head.peer, bytes).grouped ?? []].flat())
      if (frame.kind !== 'block') continue
      const key = this.#ring.keyFor(this.#id, frame.sealed)
      const opened = key?.open(frame.sealed)
      if (!opened) {
        this.altered += Number(key !== undefined)
        continue
      }
      await writer.put(Block.known(plainCid(opened.digest), opened.plain), { signal })
      if (frame.isLast) this.#lasts.push(plainCid(opened.digest, codecs.dagCbor))
      done += opened.plain.byteLength
      onProgress?.({ phase: 'fetching', done, unit: 'bytes' })
    }
  }

  /** The complete states that no other includes, the one with the most writes first. */
  async states(folders: AllFolders, { store }: PrivateFolder): Promise<CID[]> {
    const { signal } = this.#visit
    const { linksOf, ...deps } = folders.private.deps
    const mapLinksOf = (block: Block): CID[] => linksOf(block).filter(({ code }) => code === codecs.dagCbor)
    const complete = async (roots: readonly CID[]): Promise<{ root: CID; state: State }[]> => {
      const found: { root: CID; state: State }[] = []
      for (const root of roots) {
        const state = await readState(store, root, { signal }).catch(() => undefined)
        let isComplete = state !== undefined
        const visit = (_cid: CID, kind: string): undefined => {
          isComplete &&= kind !== 'unreadable'
        }
        if (state)
          await walkBlocks({ ...deps, readable: store, linksOf: currentLinksOf(root, mapLinksOf) }, root, visit, {
            signal,
          })
        if (state && isComplete) found.push({ root, state })
      }
      return found
    }
    const published = await complete(this.#heads)
    // The last changes of a writer may not have reached this holder. Its groups then end with an earlier state.
    const isWhole = published.length > 0 && published.length === this.#heads.length
    const all = isWhole ? published : [...published, ...(await complete(this.#lasts))]
    const writes = ({ vector }: State): number => vector.values().reduce((sum, count) => sum + count, 0)
    all.sort((a, b) => writes(b.state) - writes(a.state))
    const isNew = ({ state }: { state: State }, at: number): boolean =>
      !all.slice(0, at).some((other) => includes(other.state, state) && !includes(state, other.state))
    return all.filter(isNew).map(({ root }) => root)
  }

  async #next(): Promise<RecoveryFrame> {
    const bytes = await this.#reader.frame(frameBytesMax, { signal: this.#visit.signal })
    if (!bytes) throw invalid('a stream that ends too early')
    return recoveryFrames.decode(bytes)
  }
}
