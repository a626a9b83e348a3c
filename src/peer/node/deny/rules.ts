// This machine's copy of all entries, and the verdicts that follow from them. It is stored, so that a member that
// starts alone still has the rules. Single rules decide first, and then the lists in reverse order of their names.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { type CountingLog, logged } from '../../../base/failures.ts'
import { Lru } from '../../../base/lru.ts'
import { readFile } from '../../../content/files/read/read.ts'
import type { Store } from '../../../content/store/open.ts'
import { Block, codecs, impliedBytes, keyOfBlock } from '../../../core/block.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { parseList, parseRule, type Rule } from './format.ts'
import { denyLimits } from './limits.ts'
import { type DatedEntry, entryRows } from './record.ts'
import { type ContentPath, type PathRoot, rootOfCid } from './roots.ts'
import { RuleSet, type Verdict } from './rule-set.ts'

/** Begins the names of the garbage collection roots of lists. */
const listRootPrefix = 'deny/'

/** An empty directory and an empty file of UnixFS. */
const emptyNodes = ['0a020801', '0a0408021800'].map((hex) => Buffer.from(hex, 'hex'))

interface RulesDeps {
  store: Store
  clock: Clock
  log: CountingLog
}

interface LoadedList {
  name: string
  cid: CID
  rules: RuleSet
}

/** Stores a list's blocks, and has `keep` run while they are leased. */
export type FetchList = (list: { name: string; cid: CID }, keep: () => Promise<void>) => Promise<void>

export class DenyRules {
  /** Called when a verdict may have changed, or there is something to store or fetch. */
  onChange = (): void => {}
  readonly #deps: RulesDeps
  readonly #table: Table
  readonly #entries = new Map<string, DatedEntry>()
  readonly #unsavedIds = new Set<string>()
  /** A list's earlier version stays in force until the new one is here. */
  readonly #lists = new Map<string, LoadedList>()
  /** In the order in which they decide. Undefined after a change. */
  #sets: { source: string | undefined; rules: RuleSet }[] | undefined
  #blockVerdicts = new Lru<string, Verdict | 'none'>(denyLimits.verdictsMax)

  constructor(deps: RulesDeps) {
    this.#deps = deps
    this.#table = deps.store.table('deny-entries')
  }

  /** Reads the stored entries and lists. A list that cannot be read is fetched again later. */
  async load(): Promise<void> {
    const { store, log } = this.#deps
    for (const [id, value] of this.#table.range({})) this.#entries.set(id, entryRows.decode(value))

    for (const [id, { entry }] of this.#entries) {
      const cid = store.pins.kept(listRootPrefix + id)
      if (entry.kind === 'list' && cid)
        await this.#loadList(id, { ...entry, cid }, {}).catch(logged(log, 'read a denylist'))
    }
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  get entries(): ReadonlyMap<string, DatedEntry> {
    return this.#entries
  }

  /** Undefined removes the entry. A single rule is in force at once. */
  set(id: string, dated: DatedEntry | undefined): void {
    const known = this.#entries.get(id)
    const isSame =
      known && dated ? Buffer.compare(entryRows.encode(known), entryRows.encode(dated)) === 0 : known === dated
    if (isSame) return

    if (dated) this.#entries.set(id, dated)
    else for (const map of [this.#entries, this.#lists]) map.delete(id)

    this.#unsavedIds.add(id)
    this.#noteChange()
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

  /** `source` is the name of the list that decides, and undefined for a single rule. */
  decisionOn(asked: ContentPath): { verdict: Verdict; source: string | undefined } | undefined {
    for (const { source, rules } of this.#orderedSets()) {
      const verdict = rules.verdictOn(asked)
      if (verdict) return { verdict, source }
    }
    return undefined
  }

  deniesPath(asked: ContentPath): boolean {
    return this.decisionOn(asked)?.verdict === 'denied'
  }

  verdictOnBlock(cid: CID): Verdict | undefined {
    if (this.isEmpty) return undefined

    const key = keyOfNode(cid)
    let verdict = this.#blockVerdicts.get(key)
    if (!verdict) {
      const decision = this.decisionOn({ root: rootOfCid(cid), path: '' })
      verdict = decision && !isEmptyContent(cid) ? decision.verdict : 'none'
      this.#blockVerdicts.set(key, verdict)
    }
    return verdict === 'none' ? undefined : verdict
  }

  namesPathsBelow(root: PathRoot): boolean {
    return this.#orderedSets().some(({ rules }) => rules.namesPathsBelow(root))
  }

  mayMatchBelow(root: PathRoot): boolean {
    return this.#orderedSets().some(({ rules }) => rules.mayMatchBelow(root))
  }

  /** The CIDs that single rules name. */
  namedCids(): CID[] {
    return this.#singleRules().flatMap((rule) => (rule.kind === 'path' && rule.cid ? [rule.cid] : []))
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

  /** Oldest first. */
  #singleRules(): Rule[] {
    const entries = [...this.#entries.values()].sort((a, b) => a.sinceMs - b.sinceMs)
    return entries.flatMap(({ entry }) => (entry.kind === 'rule' && parseRule(entry.rule)) || [])
  }

  #orderedSets(): { source: string | undefined; rules: RuleSet }[] {
    if (this.#sets) return this.#sets

    const single = new RuleSet()
    for (const rule of this.#singleRules()) {
      single.add(rule)
      // Whoever names a directory means its contents too. A prefix in the format would also match its siblings.
      if (rule.kind === 'path' && rule.path !== '' && !rule.isPrefix)
        single.add({ ...rule, path: `${rule.path}/`, isPrefix: true })
    }
    const lists = [...this.#lists.values()].sort((a, b) => (a.name < b.name ? 1 : -1))

    this.#sets = [{ source: undefined, rules: single }, ...lists.map(({ name, rules }) => ({ source: name, rules }))]
    return this.#sets
  }

  #noteChange(): void {
    this.#sets = undefined
    this.#blockVerdicts = new Lru(denyLimits.verdictsMax)
    this.onChange()
  }
}

/** Shared lists contain such CIDs by mistake. Like Kubo, we ignore them: they are part of countless sites. */
export function isEmptyContent(cid: CID): boolean {
  if (impliedBytes(cid)?.length === 0) return true
  return emptyNodes.some((bytes) => keyOfBlock(Block.of(codecs.dagPb, bytes).cid) === keyOfBlock(cid))
}
