// This machine's copy of all entries, and the verdicts that follow from them. It is stored, so that a member that
// starts alone still has the rules. Whatever the cluster or a group of this machine's own rules denies is denied.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountingLog, logged } from '../../../base/failures.ts'
import { Listeners } from '../../../base/listeners.ts'
import { Lru } from '../../../base/lru.ts'
import { readFile } from '../../../content/files/read/read.ts'
import type { Store } from '../../../content/store/open.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { parseList } from './format.ts'
import { denyLimits } from './limits.ts'
import { entriesTable, groupOf, listRootPrefix } from './own-rules.ts'
import { type DatedEntry, entryRows, type PlaceItem, withMoves } from './record.ts'
import type { ContentPath, PathRoot } from './roots.ts'
import { type Decision, type NamedList, RuleGroup, singleRulesIn, verdictOnBlockIn } from './rule-group.ts'
import { RuleSet, type Verdict } from './rule-set.ts'

interface RulesDeps {
  store: Store
  clock: Clock
  log: CountingLog
}

interface LoadedList extends NamedList {
  cid: CID
}

/** Stores a list's blocks, and has `keep` run while they are leased. */
export type FetchList = (list: { name: string; cid: CID }, keep: () => Promise<void>) => Promise<void>

export class DenyRules {
  /** Called when a verdict may have changed, or there is something to store or fetch. */
  onChange = (): void => {}
  /** Emits whenever `onChange` is called. */
  readonly changes: Listeners<void>
  readonly #deps: RulesDeps
  readonly #table: Table
  readonly #entries = new Map<string, DatedEntry>()
  readonly #clusterEntries = new Map<string, DatedEntry>()
  readonly #unsavedIds = new Set<string>()
  /** A list's earlier version stays in force until the new one is here. */
  readonly #lists = new Map<string, LoadedList>()
  /** By `groupOf`. Undefined after a change. */
  #groups: Map<string, RuleGroup> | undefined
  #markedPlaces: Map<string, DatedEntry> | undefined
  #blockVerdicts = new Lru<string, Verdict | 'none'>(denyLimits.verdictsMax)

  constructor(deps: RulesDeps) {
    this.#deps = deps
    this.#table = deps.store.table(entriesTable)
    this.changes = new Listeners(deps.log, 'takedowns')
  }

  /** Reads the stored entries and lists. A list that cannot be read is fetched again later. */
  async load(): Promise<void> {
    const { store, log } = this.#deps
    for (const [id, value] of this.#table.range({})) this.#entries.set(id, entryRows.decode(value))
    for (const [id, dated] of this.#entries) if (groupOf(id) === '') this.#clusterEntries.set(id, dated)

    for (const [id, { entry }] of this.#entries) {
      const cid = store.pins.kept(listRootPrefix + id)
      if (entry.kind === 'list' && cid)
        await this.#loadList(id, { ...entry, cid }, {}).catch(logged(log, 'read a denylist'))
    }
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  /** The entries of the cluster's records. */
  get entries(): ReadonlyMap<string, DatedEntry> {
    return this.#clusterEntries
  }

  /** The entries of this machine alone (own-rules.ts). */
  get ownEntries(): ReadonlyMap<string, DatedEntry> {
    return new Map(this.#entries.entries().filter(([id]) => groupOf(id) !== ''))
  }

  /** Undefined removes the entry. A single rule is in force at once. */
  set(id: string, given: Omit<DatedEntry, 'moves'> | undefined): void {
    const known = this.#entries.get(id)
    const dated = given && { ...given, moves: known?.moves }
    const isSame =
      known && dated ? Buffer.compare(entryRows.encode(known), entryRows.encode(dated)) === 0 : known === dated
    if (isSame) return

    this.#put(id, dated)
    this.#noteChange()
  }

  /** The places that have an item to follow, by ID. */
  get markedPlaces(): ReadonlyMap<string, DatedEntry> {
    this.#markedPlaces ??= new Map(
      this.#entries.entries().filter(([, { entry }]) => entry.kind === 'place' && entry.item),
    )
    return this.#markedPlaces
  }

  /** Notes where a place's directory is now. A new path is denied at once. */
  noteMove(id: string, item: PlaceItem): void {
    const known = this.#entries.get(id)
    if (!known) return

    const earlier = known.moves?.paths ?? []
    const paths = [...earlier.filter((path) => path !== item.path), item.path].slice(-denyLimits.movesMax)
    this.#put(id, { ...known, moves: { item, paths } })
    if (!earlier.includes(item.path)) this.#noteChange()
  }

  #put(id: string, dated: DatedEntry | undefined): void {
    if (dated) this.#entries.set(id, dated)
    else for (const map of [this.#entries, this.#clusterEntries, this.#lists]) map.delete(id)
    if (dated && groupOf(id) === '') this.#clusterEntries.set(id, dated)

    this.#markedPlaces = undefined
    this.#unsavedIds.add(id)
  }

  async save(): Promise<void> {
    const saved = new Map(Array.from(this.#unsavedIds, (id) => [id, this.#entries.get(id)]))
    if (saved.size === 0) return

    const operationOf = ([id, dated]: [string, DatedEntry | undefined]): TableOperation =>
      dated ? { put: id, value: entryRows.encode(dated) } : { delete: id }
    await this.#table.write(Array.from(saved, operationOf))

    for (const [id, dated] of saved) if (this.#entries.get(id) === dated) this.#unsavedIds.delete(id)
  }

  /** The lists whose current version is not in force here, by ID. */
  missingLists(): [id: string, list: { name: string; cid: CID }][] {
    return [...this.#entries].flatMap(([id, { entry }]) =>
      entry.kind === 'list' && !this.#lists.get(id)?.cid.equals(entry.cid) ? [[id, entry]] : [],
    )
  }

  /** Fetches and reads the missing lists, and releases removed ones. Calls must not overlap. */
  async updateLists(fetch: FetchList, options: Abortable): Promise<void> {
    const { pins } = this.#deps.store
    const removed = pins.names(listRootPrefix).filter((name) => !this.#entries.has(name.slice(listRootPrefix.length)))
    if (removed.length > 0) await pins.release(removed, { kind: 'withdrawn' })

    const update = async ([id, list]: [string, { name: string; cid: CID }]): Promise<void> => {
      await fetch(list, () => pins.keep(listRootPrefix + id, list.cid))
      await this.#loadList(id, list, options)
    }
    // One list that nobody has must not hold up the others.
    const outcomes = await Promise.allSettled(this.missingLists().map(update))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  decisionOn(asked: ContentPath): Decision | undefined {
    const groups = this.#builtGroups()
    let exception: Decision | undefined

    for (const [name, group] of groups) {
      const decision = group.decisionOn(asked)
      if (decision?.verdict === 'denied') return decision

      // An excepted block is served even below a denied one, so another group's exception would lift a cluster's rule.
      if (name === '' || groups.size === 1) exception = decision
    }
    return exception
  }

  deniesPath(asked: ContentPath): boolean {
    return this.decisionOn(asked)?.verdict === 'denied'
  }

  verdictOnBlock(cid: CID): Verdict | undefined {
    if (this.isEmpty) return undefined

    const key = keyOfNode(cid)
    let verdict = this.#blockVerdicts.get(key)
    if (!verdict) {
      verdict = verdictOnBlockIn(this, cid) ?? 'none'
      this.#blockVerdicts.set(key, verdict)
    }
    return verdict === 'none' ? undefined : verdict
  }

  namesPathsBelow(root: PathRoot): boolean {
    return this.#builtGroups()
      .values()
      .some((group) => group.namesPathsBelow(root))
  }

  mayMatchBelow(root: PathRoot): boolean {
    return this.#builtGroups()
      .values()
      .some((group) => group.mayMatchBelow(root))
  }

  /** Whether a list openly names a path below a root. One that has not arrived may. */
  listNamesPathsBelow(id: string, root: PathRoot): boolean {
    return this.#lists.get(id)?.rules.namesPathsBelow(root) ?? true
  }

  /** The CIDs that single rules name. */
  namedCids(): CID[] {
    const entries = Array.from(this.#entries.values(), ({ entry }) => entry)
    return singleRulesIn(entries).flatMap((rule) => (rule.kind === 'path' && rule.cid ? [rule.cid] : []))
  }

  async #loadList(id: string, { name, cid }: { name: string; cid: CID }, options: Abortable): Promise<void> {
    const breaks = new Breaks(this.#deps.clock)
    const rules = new RuleSet()

    for await (const lines of parseList(readFile(this.#deps.store, cid, { ...options, isPassing: true }))) {
      for (const { rule } of lines) if (rule) rules.add(rule)
      await breaks.due(options)
    }

    if (this.#entries.has(id)) this.#lists.set(id, { name, cid, rules })
    this.#noteChange()
  }

  #builtGroups(): Map<string, RuleGroup> {
    if (this.#groups) return this.#groups

    const oldestFirst = [...this.#entries].sort(([, a], [, b]) => a.sinceMs - b.sinceMs)
    this.#groups = new Map()

    for (const [name, members] of Map.groupBy(oldestFirst, ([id]) => groupOf(id))) {
      const entries = members.flatMap(([, dated]) => withMoves(dated))
      const lists = members.flatMap(([id]) => this.#lists.get(id) ?? [])
      this.#groups.set(name, new RuleGroup(entries, lists))
    }
    return this.#groups
  }

  #noteChange(): void {
    this.#groups = undefined
    this.#blockVerdicts = new Lru(denyLimits.verdictsMax)
    this.onChange()
    this.changes.emit()
  }
}
