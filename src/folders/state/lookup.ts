// The queries that a folder's disk (`FolderDisk`) makes of the shared state before it reports local changes: the
// folder's ignore files, and the versions that a path has had.
//
// The state's map has one row for each name, with its current entries (`live`), its earlier versions (`past`), and the
// contents of a directory of that name (`below`). A tag identifies a version by the writes (dots) that made it.
// `nodes.shownAtAll` returns the item that users see at each of several paths.

import { posix } from 'node:path'
import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { readFile } from '../../content/files/read/read.ts'
import { limits } from '../../core/limits.ts'
import { FoldersError } from '../errors.ts'
import { type Ignores, ignoring, rulesText } from '../ignore/left-out.ts'
import { isNestedPath, placedRules } from '../ignore/nested.ts'
import { parseRules } from '../ignore/patterns.ts'
import { folderLimits } from '../limits.ts'
import { machineOfCopy, mayBeCopyName } from '../map/conflict-names.ts'
import { hasSeen, machineOf } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import { type Shown, shownIn } from '../map/shown.ts'
import { parseTag, tagOf } from '../map/tags.ts'
import type { NamedRow, Row, State } from '../map/types.ts'
import { markerName } from '../objects/keys.ts'
import { isMarker } from '../objects/markers.ts'
import type { Arrival } from '../open/arrival.ts'
import type { Edit, FolderState, Item, PathVersion, RuleFilesOptions, SharedLookup, SharedRuleFile } from '../types.ts'
import { rowNamesOf, versionsOfName } from './path-versions.ts'
import { RuleCache } from './rule-cache.ts'
import { StoppedFiles } from './stopped-files.ts'

interface Source extends Pick<FolderState, 'reader' | 'fetchDag'> {
  readonly nodes: Nodes
  readonly state: State
  readonly ruleCache?: RuleCache
}

/**
 * Returns the caller's saved copy of an ignore file. The store may no longer have its content if the folder is lean,
 * that is, kept only as files.
 */
type SavedContent = (cid: CID) => Uint8Array | undefined

export class StateLookup implements SharedLookup {
  readonly folderId: string
  readonly #arrival: Pick<Arrival, 'isComplete'>
  readonly untilListed: SharedLookup['untilListed']
  readonly #source: Source
  readonly #ruleCache: RuleCache
  readonly #stopped = new StoppedFiles()

  constructor(
    source: Source,
    folderId: string,
    arrival: Pick<Arrival, 'isComplete'>,
    untilListed: SharedLookup['untilListed'] = async () => {},
  ) {
    this.untilListed = untilListed
    this.#arrival = arrival
    this.#source = source
    this.#ruleCache = source.ruleCache ?? new RuleCache()
    this.folderId = folderId
  }

  async ruleFiles({ saved, appliesIn, ...options }: RuleFilesOptions): Promise<SharedRuleFile[]> {
    if (!this.#arrival.isComplete)
      throw new FoldersError('FOLDER_PAUSED', 'waiting for its file list and ignore rules from a machine that has it')

    const rows = await this.#ruleCache.rows.in(this.#source.nodes, this.#source.state.top?.names)
    const lastContents = this.#ruleCache.contents
    const savedOrCached: SavedContent = (cid) => saved?.(cid) ?? lastContents.get(`${cid}`)

    const files: SharedRuleFile[] = []
    const contents = new Map<string, Uint8Array>()
    for (const { name, item, entries } of shownRuleFiles(rows)) {
      const isNested = isNestedPath(name)
      const isIrrelevant = isNested && appliesIn?.(posix.dirname(name)) === false
      if (item.type === 'folder' || isIrrelevant) continue

      const machine = machineOfCopy(posix.basename(name)) ?? machineOf(entries[0]!.dot)
      const content = await this.#contentOf(item, savedOrCached, options).catch((error: unknown) => {
        options.signal?.throwIfAborted()
        throw new FoldersError('FOLDER_PAUSED', `waiting for '${name}' from ${machine}: ${sentenceOf(error)}`)
      })
      if (isNested && !(content instanceof Error)) contents.set(`${item.cid}`, content)
      files.push({ name, machine, cid: item.cid, content })
    }

    this.#ruleCache.contents = contents
    return files
  }

  stoppedPaths(rules: string): Promise<IteratorObject<string>> {
    return this.#stopped.in(this.#source.nodes, this.#source.state.top?.names, rules)
  }

  /** Returns an `Error` for a file that the user must fix. Throws if the content cannot be fetched. */
  async #contentOf(
    item: Exclude<Item, { type: 'folder' }>,
    saved: SavedContent | undefined,
    options: Abortable,
  ): Promise<Uint8Array | Error> {
    if (item.type === 'link') return new Error('it is a symbolic link; replace it with a file')
    if (item.sizeBytes > limits.folderRulesBytesMax) return new Error('it is too large; shorten it')
    return saved?.(item.cid) ?? (await readContent(this.#source, item, options))
  }

  /** The current and earlier versions of each of these names in a directory. */
  async versionsIn(directory: string, names: readonly string[]): Promise<Map<string, PathVersion[]>> {
    const { nodes, state } = this.#source
    const path = directory === '' ? [] : directory.split('/')
    let below = state.top
    for (const name of path) {
      const row = await nodes.row(below?.names, name)
      below = row?.below
    }

    const rows = await nodes.rowsOf(below?.names, new Set(names.flatMap(rowNamesOf)))
    const conflictCopies = await nodes.shownAtAll(below, names.filter(mayBeCopyName))

    return new Map(names.map((name) => [name, versionsOfName(name, rows, conflictCopies.get(name))]))
  }

  /** The edits that delete these directories' markers, the objects such as `photos/` that S3 clients create. */
  async markerDeletions(directories: readonly string[]): Promise<Edit[]> {
    const { nodes, state } = this.#source
    const paths = directories.map((path) => `${path}/${markerName}`)
    const found = await nodes.shownAtAll(state.top, paths)

    const markers = [...found].filter(([path, { item }]) => isMarker(path, item))
    return markers.map(([path, shown]) => ({ path, before: tagOf(shown), now: undefined }))
  }

  /** True if the state has seen every write in a tag. Each is given as `WRITER.COUNT`. */
  hasSeen(tag: string): boolean {
    return [...parseTag(tag).dots].every((key) => {
      const separatorAt = key.lastIndexOf('.')
      return hasSeen(this.#source.state.vector, {
        writer: key.slice(0, separatorAt),
        count: Number(key.slice(separatorAt + 1)),
      })
    })
  }
}

/** The items of rows that are given by their paths. Each has its whole path as its name. */
function* shownRuleFiles(rows: ReadonlyMap<string, Row>): Generator<Shown> {
  for (const [directory, group] of Map.groupBy(rows, ([path]) => posix.dirname(path))) {
    const named = group.map(([path, row]): NamedRow => [posix.basename(path), row])
    for (const shown of shownIn(named)) yield { ...shown, name: posix.join(directory, shown.name) }
  }
}

/** A file of the folder, fetched if necessary. The caller limits its size. */
export async function readContent(
  state: Pick<FolderState, 'reader' | 'fetchDag'>,
  { cid, sizeBytes }: { cid: CID; sizeBytes: number },
  { signal }: Abortable,
): Promise<Buffer> {
  await state.fetchDag(cid, { signal })
  const chunks = readFile(state.reader, cid, { signal, length: sizeBytes })
  return Buffer.concat(await Array.fromAsync(chunks, (chunk) => Buffer.from(chunk)))
}

/** The current entries at these paths, except S3 directory markers, which are never written to a disk. */
export async function currentAt(
  { nodes, state }: Source,
  paths: readonly string[],
): ReturnType<FolderState['currentAt']> {
  const found = await nodes.shownAtAll(state.top, paths)
  const current = [...found].filter(([path, { item }]) => !isMarker(path, item))
  return new Map(current.map(([path, shown]) => [path, { item: shown.item, tag: tagOf(shown) }]))
}

/** The shared ignore rules of a state. If they cannot be read in time, every path counts as ignored. */
export async function readRules(source: Source, clock: Clock, options: Abortable): Promise<Ignores> {
  // `ruleFiles` does not use the folder's ID, and here it need not wait for the folder's file list to arrive.
  const read = (signal: AbortSignal): Promise<SharedRuleFile[]> =>
    new StateLookup(source, '', { isComplete: true }).ruleFiles({ signal })

  try {
    const files = await withDeadline(clock, folderLimits.rulesWaitMs, 'reading the ignore rules', read, options)
    const rules = files.map(({ name, content }) => {
      if (content instanceof Error) throw content
      return placedRules(name, parseRules(content))
    })
    return ignoring(rulesText(rules, undefined))
  } catch {
    options.signal?.throwIfAborted()
    return () => true
  }
}
