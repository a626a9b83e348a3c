// Updates a directory of the map: the tree of its rows (one for each name), the equivalent UnixFS directory, and the
// totals of everything below. Reads and writes are normally proportional to the rows that change, and the result
// depends only on the rows and the form (format revision).
//
// The field `names` of a `Directory` is the root CID of its tree of rows.
import type { CID } from 'multiformats/cid'
import { changeDirectoryLinks, putDirectory } from '../../content/files/unixfs/change-directory.ts'
import { type PackedLink, packed } from '../../content/files/unixfs/dag-pb.ts'
import { type Profile, unixfsV1 } from '../../content/files/unixfs/profiles.ts'
import type { Part } from '../../content/files/unixfs/unixfs.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { isEntangled, type Tree } from './related.ts'
import { type Shown, shownIn } from './shown.ts'
import { emptySummary, mergeSummaries, summarize, summaryAfter } from './summary.ts'
import { noTotals, type Totals, withoutRows, withRows } from './totals.ts'
import { noBytes } from './trees.ts'
import type { Difference, Directory, Form, NamedRow, Row, State } from './types.ts'

/** What changing a map needs. Only merges use the optional fields. */
export interface DirectoriesDeps {
  nodes: Nodes
  /** Neither of the merged states has expired a version that ended after this time (join.ts). */
  keptSinceMs?: number
  /** Reads a state's ignore rules, so that a merge does not move an entry to an ignored path (stranded.ts). */
  readRules?: (state: State) => Promise<(path: string, isFolder: boolean) => boolean>
}

export interface UpdateDeps extends DirectoriesDeps {
  form: Form
  /** The bucket tree is never read as UnixFS, so its directories get `noBytes` as their `unixfsRoot`. */
  isBucketTree?: boolean
}

const laterProfile: Profile = {
  ...unixfsV1,
  shardBy: 'links-bytes',
  shardAboveBytes: mapLimits.shardAboveBytes,
  shardBits: mapLimits.shardBits,
}
const profiles: Record<Form, Profile> = { 1: unixfsV1, 2: laterProfile, 3: laterProfile, 4: laterProfile }

/** Collects changed rows and writes them in batches, so that memory holds only a compact link for each. */
export class DirectoryUpdate {
  readonly #deps: UpdateDeps
  readonly #original: Directory | undefined
  #batch: Difference[] = []
  #isChanged = false
  #rowsRoot: CID | undefined
  #totals: Totals
  /** The summaries of the replaced rows and of the new ones, from which `finish` derives the directory's own. */
  #removedSummary = emptySummary
  #addedSummary = emptySummary
  /** Changes to the UnixFS directory. */
  readonly #links = new Map<string, PackedLink | undefined>()
  /**
   * True once the total size has been capped at the largest safe integer. Subtracting from it would then be wrong, so
   * the totals must be recomputed from all rows.
   */
  #isSaturated = false

  constructor(deps: UpdateDeps, directory: Directory | undefined) {
    this.#deps = deps
    this.#original = directory
    this.#rowsRoot = directory?.names
    this.#totals = directory ?? noTotals
  }

  /** Replaces a row. `before` is the row in the original directory, and each name may be set once. */
  set(name: string, before: Row | undefined, now: Row): void {
    this.#batch.push([name, before, now])
    this.#isChanged = true
  }

  /** Call this regularly between calls of `set`. Batches are cheapest if rows come in the order of the tree. */
  async writeIfFull(): Promise<void> {
    if (this.#batch.length >= mapLimits.batchRows) await this.#write()
  }

  /** The updated directory; undefined if it has no rows left. */
  async finish(): Promise<Directory | undefined> {
    if (!this.#isChanged) return this.#original
    await this.#write()

    const { nodes } = this.#deps
    const original = this.#original
    const rowsRoot = this.#rowsRoot
    if (!rowsRoot) return undefined

    // Patch the UnixFS directory if possible. Otherwise rebuild it, which also counts the totals again.
    let unixfs = await this.#patch(rowsRoot)
    let totals = this.#totals
    if (!unixfs) {
      const rebuilt = await rebuild(this.#deps, rowsRoot)
      unixfs = rebuilt.unixfs
      totals = rebuilt.totals
    }

    // Read the summary from the tree only if it does not follow from the changed rows.
    const derivedSummary = summaryAfter(original ?? emptySummary, this.#removedSummary, this.#addedSummary)
    const { copies, oldestMs, latestMs } = derivedSummary ?? (await nodes.summaryOf({ cid: rowsRoot }))

    const { cid: unixfsRoot, tsize: unixfsBytes } = unixfs
    const { items, files, bytes, odd } = totals
    return { names: rowsRoot, unixfsRoot, unixfsBytes, items, files, bytes, copies, odd, oldestMs, latestMs }
  }

  async #write(): Promise<void> {
    const { nodes, form } = this.#deps
    const batch = this.#batch
    if (batch.length === 0) return
    this.#batch = []

    const removed: NamedRow[] = []
    const added: NamedRow[] = []
    for (const [name, oldRow, newRow] of batch) {
      if (oldRow) removed.push([name, oldRow])
      added.push([name, newRow!])
    }
    const treeBefore = this.#tree()

    this.#isSaturated ||= this.#totals.bytes === Number.MAX_SAFE_INTEGER
    this.#rowsRoot = await nodes.change(this.#rowsRoot, new Map(added), form)
    this.#totals = withoutRows(this.#totals, removed)
    this.#totals = withRows(this.#totals, added)
    this.#removedSummary = mergeSummaries(this.#removedSummary, summarize(removed))
    this.#addedSummary = mergeSummaries(this.#addedSummary, summarize(added))

    if (this.#deps.isBucketTree) return

    // One changed row can affect several names, such as those of its conflict copies. Link each affected name to what
    // it shows now. A name that shows nothing any more gets no link.
    const treeAfter = this.#tree()
    for await (const affectedNames of nodes.related.changes(treeBefore, treeAfter, [batch])) {
      for (const [name, _shownBefore, shown] of affectedNames) {
        const link = shown && (await linkTo(this.#deps, shown))
        this.#links.set(name, link)
      }
    }
  }

  #tree(): Tree | undefined {
    return this.#rowsRoot && { names: this.#rowsRoot, odd: this.#totals.odd }
  }

  /** Applies the changed links to the UnixFS directory. Undefined if it has to be rebuilt from all rows. */
  async #patch(rowsRoot: CID): Promise<Part | undefined> {
    const { nodes, form, isBucketTree } = this.#deps
    if (isBucketTree) return { cid: noBytes, tsize: 0, sizeBytes: 0 }

    const deps = { profile: profiles[form], reader: { get: (cid: CID) => nodes.getLocal(cid) }, writer: nodes }
    if (!this.#original) return await putDirectory(deps, [...this.#links.values()].filter(isDefined))
    if (this.#isSaturated || (await nodes.count(rowsRoot)) <= mapLimits.rebuiltRowsMax) return undefined

    // Fall back to a rebuild on any error, since a block of the old UnixFS directory may be lost or corrupt. An error
    // with another cause will recur in the rebuild.
    return await changeDirectoryLinks(deps, this.#original.unixfsRoot, this.#links).catch(() => undefined)
  }
}

/** The UnixFS directory and the totals, computed from all rows. */
async function rebuild(deps: UpdateDeps, rowsRoot: CID): Promise<{ unixfs: Part; totals: Totals }> {
  const { nodes, form } = deps
  const links = new Map<string, PackedLink>()
  const entangled: NamedRow[] = []
  let totals = noTotals

  const addLinks = async (rows: readonly NamedRow[]) => {
    for (const shown of shownIn(rows)) links.set(shown.name, await linkTo(deps, shown))
  }

  // A row is "entangled" if it has a conflict, or if a conflict copy could have its name. The names under which such
  // rows are shown depend on each other, so they are linked together at the end. All others are linked batch by batch.
  for await (const rows of nodes.groups(rowsRoot)) {
    totals = withRows(totals, rows)
    entangled.push(...rows.filter((row) => isEntangled(...row)))
    await addLinks(rows.filter((row) => !isEntangled(...row)))
  }

  await addLinks(entangled.sort(([a], [b]) => (a < b ? -1 : 1)))

  const unixfs = await putDirectory({ profile: profiles[form], writer: nodes }, [...links.values()])
  return { unixfs, totals }
}

async function linkTo({ nodes, form }: UpdateDeps, { name, item, below }: Shown): Promise<PackedLink> {
  if (item.type !== 'folder') return packed({ name, cid: item.cid, tsize: item.dagBytes })
  if (below) return packed({ name, cid: below.unixfsRoot, tsize: below.unixfsBytes })
  const { cid, tsize } = await putDirectory({ profile: profiles[form], writer: nodes }, [])
  return packed({ name, cid, tsize })
}

function isDefined<T>(value: T | undefined): value is T {
  return value !== undefined
}
