// All folders of this machine: sharing one, opening one that others share, and closing it. What is open is kept in a table and opened
// again with the peer.

import { join, resolve } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Random } from '../base/random.ts'
import { Scope } from '../base/scope.ts'
import { shellWord } from '../base/shell-word.ts'
import { Turns } from '../base/turns.ts'
import { type StepResult, type Worker, WorkerLoop } from '../base/worker.ts'
import { limits } from '../core/limits.ts'
import type { FetchOptions, Table, TableOperation } from '../core/ports.ts'
import { count, flag, list, maybe, message, row, type TypeOf, text, word } from '../core/shapes.ts'
import { times } from '../core/times.ts'
import { type EndedDeps, EndedFolders } from './ended.ts'
import { FoldersError, invalid } from './errors.ts'
import { LeftFolders, notLeft, nowLeft } from './left.ts'
import { machineOf, writerPrefix } from './map/entries.ts'
import type { State } from './map/types.ts'
import { OpenFolder, type OpenFolderDeps, type OpenFolderOptions, peersOf } from './open-folder.ts'
import type { Definition, FolderRecords } from './records.ts'
import { retentionKey } from './retention.ts'
import { readState } from './state.ts'
import type { FolderMode } from './types.ts'

export interface FoldersDeps extends OpenFolderDeps {
  /** Which folders are open here. */
  table: Table
  pins: OpenFolderDeps['pins'] & EndedDeps['pins']
  random: Random
}

const kept = row('open folder', {
  name: text('name', Number.POSITIVE_INFINITY),
  id: text('id', limits.folderWriterCharactersMax),
  writer: text('writer', limits.folderWriterCharactersMax),
  path: maybe(text('path', Number.POSITIVE_INFINITY)),
  mode: word<FolderMode>('mode', ['both', 'send', 'receive']),
  keepMs: count('time'),
  /** Under which this machine writes since its home was restored; before that it is `writer`. */
  author: maybe(text('writer', limits.folderWriterCharactersMax)),
  only: maybe(list('selection', text('path', Number.POSITIVE_INFINITY), Number.POSITIVE_INFINITY)),
  lean: maybe(flag),
  isPaused: maybe(flag),
})
type Kept = TypeOf<typeof kept>
const keptRows = message(kept, { refuse: invalid })
const openPrefix = 'open/'

export interface ShareOptions extends Abortable {
  name: string
  path: string | undefined
  mode: FolderMode
  keepMs: number
}

export class Folders implements AsyncDisposable {
  readonly ended: EndedFolders
  readonly #deps: FoldersDeps
  readonly #open = new Map<string, OpenFolder>()
  readonly #scope = new Scope()
  readonly #names: WorkerLoop
  readonly #left: LeftFolders
  /** Opening and closing: two at once would look after the same files of the disk. */
  readonly #turns = new Turns()
  #isClosed = false

  private constructor(deps: FoldersDeps) {
    this.#deps = deps
    const { records, clock, log } = deps
    this.#names = new WorkerLoop({ worker: new Names(this, records), clock, log })
    this.ended = new EndedFolders(deps)
    this.#left = new LeftFolders(deps, this.#turns)
    const leaving = new WorkerLoop({ worker: this.#left, clock, log })
    leaving.start()
    this.#scope.defer(() => leaving.stop())
    this.#scope.defer(() =>
      this.#turns.run(async () => {
        this.#isClosed = true
        await Promise.all(this.all().map((folder) => folder[Symbol.asyncDispose]()))
      }),
    )
    this.#scope.defer(() => this.#names.stop())
    this.#scope.defer(records.onFolder((folder) => this.heard(folder)))
  }

  /** Opens what was open here before. One that cannot be opened now is passed over, and said. */
  static async open(deps: FoldersDeps): Promise<Folders> {
    const folders = new Folders(deps)
    for (const [, value] of deps.table.range({ from: openPrefix, to: 'open0' })) {
      const one = keptRows.decode(value)
      try {
        folders.#open.set(one.name, await OpenFolder.open(deps, one, []))
      } catch (error) {
        deps.log.warn(`the folder ${one.name} at ${one.path} is not open: ${sentenceOf(error)}`)
      }
    }
    folders.#names.start()
    return folders
  }

  all(): OpenFolder[] {
    return [...this.#open.values()]
  }

  get(name: string): OpenFolder | undefined {
    return this.#open.get(name.normalize('NFC'))
  }

  /** Throws FOLDER_UNKNOWN. */
  need(name: string): OpenFolder {
    const folder = this.get(name)
    if (folder) return folder
    const why = `no folder '${name}' is open here; 'potluck folder ls' shows all, and 'potluck folder open' opens one`
    throw new FoldersError('FOLDER_UNKNOWN', why)
  }

  /** The UnixFS directory of a folder as it is now, open here or not; undefined if there is none. Throws FOLDER_PAUSED. */
  async picture(name: string, options: Abortable = {}): Promise<CID | undefined> {
    return (await this.top(name, options))?.picture
  }

  /** The same with its map. */
  async top(name: string, options: Abortable = {}): Promise<State['top']> {
    const open = this.get(name)
    const known = open ? undefined : await this.#deps.records.get(name, options)
    if (!open && (!known || known.isEnded)) return undefined
    const top = open ? open.state.state.top : await this.#told(known?.ids ?? [], options)
    if (top) return top
    const why = `nothing of the folder '${name}' is known yet: it is empty, is being read for the first time, or its machines are away`
    throw new FoldersError('FOLDER_PAUSED', why, { retryable: true })
  }

  /** What those machines say that have a folder open, or else what members keep of it; undefined if none can. */
  async #told(ids: readonly string[], options: Abortable): Promise<State['top']> {
    const { records, membership } = this.#deps
    const heads = (await Promise.all(ids.map((id) => records.heads(id, options)))).flat()
    const told = await this.#latest(
      heads.map(({ root }) => root),
      { ...options, hints: peersOf(membership, heads) },
    )
    return told ?? (await this.#latest(await records.kept(ids, options), options))
  }

  async #latest(roots: readonly CID[], options: FetchOptions): Promise<State['top']> {
    if (roots.length === 0) return undefined
    await using session = this.#deps.fetcher.session(roots[0]!, undefined, options)
    const states = await Promise.allSettled(roots.map((root) => readState(session, root, options)))
    const found = states.flatMap((state) => (state.status === 'fulfilled' ? [state.value] : []))
    // Whoever has seen most is nearest to what all will have.
    return found.sort((a, b) => writesIn(b) - writesIn(a))[0]?.top
  }

  known(options: Abortable = {}): AsyncIterable<Definition> {
    return this.#deps.records.list(options)
  }

  /** Throws FOLDER_EXISTS, and what writing a record throws. */
  share({ name, path, mode, keepMs, signal }: ShareOptions): Promise<OpenFolder> {
    const { records, random } = this.#deps
    return this.#turns.run(async () => {
      const known = await records.get(name, { signal })
      if (known && !known.isEnded) {
        const here = this.get(name)?.options.path
        const joining = `potluck folder open ${shellWord(name)} ${shellWord(path ?? 'PATH')}`
        const why = here ? `is open here already, at ${here}` : `is there already: '${joining}' joins it`
        throw new FoldersError('FOLDER_EXISTS', `the folder '${name}' ${why}; --name takes another name`)
      }
      // Before others hear of it.
      this.#requireFree(name.normalize('NFC'), path)
      const id = Buffer.from(random.bytes(12)).toString('base64url')
      await records.set(name, { id, keepMs }, known?.version, { signal })
      return await this.#begin({ name, id, path, mode, keepMs }, [id], { isNew: true })
    })
  }

  /** Throws FOLDER_UNKNOWN. */
  join({ name, path, mode, signal }: Omit<ShareOptions, 'keepMs'>): Promise<OpenFolder> {
    return this.#turns.run(async () => {
      const known = await this.#deps.records.get(name, { signal })
      if (!known || known.isEnded) throw unknown(name)
      const { ids, keepMs } = known
      return await this.#begin({ name, id: ids[0]!, path, mode, keepMs }, ids)
    })
  }

  /** Changes the retention period on all machines; the folder need not be open here. Throws FOLDER_UNKNOWN. */
  async setRetention(name: string, keepMs: number, options: Abortable = {}): Promise<void> {
    const { records, clock } = this.#deps
    const known = await records.get(name, options)
    if (!known || known.isEnded) throw unknown(name)
    await records.setRetention(known.ids, { keepMs, atMs: Math.max(0, Math.round(clock.nowMs())) }, options)
    await this.get(name)?.retention.refresh(known.ids, options)
  }

  /** No machine keeps it in step any more; the files stay on all. Throws FOLDER_UNKNOWN. */
  async end(name: string, { signal }: Abortable = {}): Promise<void> {
    const { records } = this.#deps
    const known = await records.get(name, { signal })
    if ((!known || known.isEnded) && !this.get(name)) throw unknown(name)
    if (known && !known.isEnded) {
      await this.ended.add(known, { signal })
      await records.end(name, { signal })
    }
    if (this.get(name)) return await this.close(name, { hasEnded: true })
    // Perhaps nobody has it open, and members keep copies.
    await this.#deps.table.write((known?.ids ?? []).map((id) => this.#nowLeft({ id, name }, true)))
    this.#left.look()
  }

  /** What the members know of a folder now. One that was ended is closed here too. */
  heard({ name, ids, isEnded }: Definition): void {
    const folder = this.get(name)
    if (!folder) return
    if (!isEnded && ids.includes(folder.options.id)) {
      folder.isKnown = true
      folder.follow(ids)
      return
    }
    this.#deps.log.info(`the folder '${name}' has been ended: ${folder.options.path} stays as it is`)
    void this.close(name, { hasEnded: isEnded && folder.isKnown === true }).catch((error: unknown) =>
      this.#deps.log.warn(`the folder '${name}' is not closed: ${sentenceOf(error)}`),
    )
  }

  /** The files stay. Throws FOLDER_UNKNOWN. */
  async close(name: string, { hasEnded = false } = {}): Promise<void> {
    const folder = this.need(name)
    const { records, table, membership } = this.#deps
    await this.#turns.run(async () => {
      // Whoever ends a folder closes it, and so does whoever hears of that.
      if (this.get(name) !== folder) return
      this.#open.delete(folder.options.name)
      await folder[Symbol.asyncDispose]()
      try {
        // The others count on this machine until they hear of it: after a crash before that it is open again.
        await records.untell(folder.options.id, membership.self)
      } finally {
        await table.write([
          { delete: openPrefix + folder.options.name },
          { delete: retentionKey(folder.options.id) },
          this.#nowLeft(folder.options, hasEnded),
        ])
        this.#left.look()
        await folder.disk.forget()
        await folder.state.leaveDisk()
      }
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.close()
  }

  async #begin(
    given: Pick<Kept, 'name' | 'id' | 'path' | 'mode' | 'keepMs'> & Pick<OpenFolderOptions, 'only' | 'lean'>,
    ids: readonly string[],
    { isNew = false } = {},
  ): Promise<OpenFolder> {
    const { table, random, machine } = this.#deps
    const name = given.name.normalize('NFC')
    this.#requireFree(name, given.path)
    if (this.#isClosed) throw new FoldersError('FOLDER_PAUSED', 'this peer has stopped, or left its cluster, meanwhile')
    const writer = `${writerPrefix(machine())}~${randomTail(random)}`
    const one: Kept = {
      ...given,
      name,
      writer,
      author: undefined,
      only: given.only,
      lean: given.lean,
      isPaused: undefined,
    }
    // First of all: what it takes in from its first moment on must be found again after a crash.
    await table.write([{ put: openPrefix + name, value: keptRows.encode(one) }, notLeft(one.id)])
    try {
      const folder = await OpenFolder.open(this.#deps, one, ids, { isNew })
      folder.isKnown = true
      this.#open.set(name, folder)
      return folder
    } catch (error) {
      await table.write([{ delete: openPrefix + name }, this.#nowLeft(one, false)])
      throw error
    }
  }

  #nowLeft({ id, name }: Pick<Kept, 'id' | 'name'>, hasEnded: boolean): TableOperation {
    return nowLeft({ id, name, hasEnded, atMs: Math.max(0, Math.round(this.#deps.clock.nowMs())) })
  }

  #requireFree(name: string, path: string | undefined): void {
    for (const { options } of this.all()) {
      if (options.name === name)
        throw new FoldersError('FOLDER_EXISTS', `the folder '${name}' is open here already, at ${options.path}`)
      if (path === undefined || options.path === undefined) continue
      if (resolve(options.path) === resolve(path))
        throw new FoldersError('FOLDER_EXISTS', `'${path}' is the folder '${options.name}' already`)
      if (isWithin(options.path, path) || isWithin(path, options.path))
        throw new FoldersError(
          'FOLDER_EXISTS',
          `'${path}' and '${options.path}' of the folder '${options.name}' are one in the other: a file has one folder`,
        )
    }
  }
}

/** Looks now and then what the members know of the folders that are open here: news may have been missed. */
class Names implements Worker {
  readonly name = 'names of folders'
  readonly #folders: Folders
  readonly #records: FolderRecords

  constructor(folders: Folders, records: FolderRecords) {
    this.#folders = folders
    this.#records = records
  }

  status(): string {
    return `${this.#folders.all().length} folders are open here`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const all = this.#folders.all()
    for (const folder of all) {
      const { name } = folder.options
      const known = await this.#records.get(name, { signal })
      // What was known before it was shared anew would close it.
      if (this.#folders.get(name) !== folder) continue
      if (known) this.#folders.heard(known)
      else if (!folder.isKnown) folder.isKnown = false
    }
    const areKnown = all.every(({ isKnown }) => isKnown)
    return { next: 'later', delayMs: areKnown ? times.folderHeadsEveryMs : times.folderAgainMs }
  }
}

function isWithin(path: string, folder: string): boolean {
  return `${resolve(path)}/`.startsWith(join(resolve(folder), '/'))
}

/**
 * To be called when this home is a copy of one that may have gone on. What that wrote since is not known here, and others would take
 * whatever is written under the same name for something that they have seen and replaced.
 */
export async function renewAuthors(table: Table, random: Random): Promise<void> {
  const rows = [...table.range({ from: openPrefix, to: 'open0' })]
  const renewed = rows.map(([put, value]) => {
    const one = keptRows.decode(value)
    return { put, value: keptRows.encode({ ...one, author: `${machineOf(one)}~${randomTail(random)}` }) }
  })
  await table.write(renewed)
}

function randomTail(random: Random): string {
  return Buffer.from(random.bytes(6)).toString('base64url')
}

function writesIn({ vector }: State): number {
  return [...vector.values()].reduce((sum, count) => sum + count, 0)
}

function unknown(name: string): FoldersError {
  return new FoldersError('FOLDER_UNKNOWN', `there is no folder '${name}' here; 'potluck folder ls' shows all`)
}
