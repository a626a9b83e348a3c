// The blocks that strangers do not get by their CIDs: those at which the rules stop a survey of the served content, and
// those below them, unless served content has them too. The set is stored, so that it holds from the start.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { textOf } from '../../../base/bytes.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Turns } from '../../../base/turns.ts'
import { impliedBytes, keyOfBlock, sha256Text } from '../../../core/block.ts'
import { dhtKeys } from '../../../core/dht-key.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore, Table, TableOperation } from '../../../core/ports.ts'
import { keyOfNode } from '../../../core/walk.ts'
import type { DenyRules } from '../deny/rules.ts'
import { readNode, Survey, type SurveyDeps } from '../deny/survey.ts'

interface DeniedDeps extends SurveyDeps {
  rules: SurveyDeps['rules'] & Pick<DenyRules, 'isEmpty' | 'namedCids' | 'missingLists'>
  reader: BlockStore
  store: Tables
  servedRoots(): Iterable<CID>
}

/** A series of new versions shares one survey of all served content. */
const recheckDelayMs = 60_000

type Tables = { table(name: string): Table }

const tableIn = (store: Tables): Table => store.table('deny-blocks')
const rowOf = (key: string): string => sha256Text(key, 'hex')

/** The set as it was last stored, for a peer that is not running. */
export function storedDenials(store: Tables): Pick<DeniedBlocks, 'has' | 'isEmpty'> {
  const table = tableIn(store)

  return {
    has: (cid) => table.get(rowOf(keyOfBlock(cid))) !== undefined,
    get isEmpty() {
      return [...table.range({ limit: 1 })].length === 0
    },
  }
}

/** By `keyOfBlock`. */
type Blocks = Map<string, CID>

export class DeniedBlocks {
  /** Called when `refresh` has work. */
  onStale = (): void => {}
  readonly #deps: DeniedDeps
  readonly #turns = new Turns()
  #blocks: Blocks = new Map()
  #dhtKeys = new Set<string>()
  /** The keys of the blocks that would be withheld if served content did not have them. */
  #shared = new Set<string>()
  /** Denied blocks that were found outside the served content. */
  readonly #noticed: Blocks = new Map()
  /** The served content may have changed while no peer ran. */
  #isStale = true
  #isSearching = false
  /** A double hash may name a path through a skipped node. That matters once the other root with that node has gone. */
  #hasSkippedPaths = false
  #recheckAtMs = Number.POSITIVE_INFINITY

  constructor(deps: DeniedDeps) {
    this.#deps = deps
    const stored = Array.from(tableIn(deps.store).range({}), ([, value]) => CID.decode(Uint8Array.from(value)))
    this.#use(new Map(stored.map((cid) => [keyOfBlock(cid), cid])))
  }

  get isEmpty(): boolean {
    return this.#blocks.size === 0
  }

  has(cid: CID): boolean {
    return this.#blocks.size > 0 && this.#blocks.has(keyOfBlock(cid))
  }

  hasDhtKey(key: Uint8Array): boolean {
    return this.#dhtKeys.size > 0 && this.#dhtKeys.has(textOf(key))
  }

  /** True if the rules are known to match nothing in the served content. */
  get isClear(): boolean {
    return this.#blocks.size + this.#shared.size === 0 && !this.#isStale && !this.#isSearching && !this.#hasSkippedPaths
  }

  invalidate(): void {
    this.#isStale = true
    this.onStale()
  }

  /** For a stored block that a rule denies. What is below it will be withheld even if it is only cached. */
  notice(cid: CID): void {
    if (this.has(cid) || this.#noticed.has(keyOfBlock(cid))) return

    this.#noticed.set(keyOfBlock(cid), cid)
    this.invalidate()
  }

  /**
   * Call it for a new served root. It surveys only the nodes that are not `isKnown` from other served roots, unless
   * the root has something that is denied or withheld.
   */
  async admit(root: CID, { isKnown, signal }: Abortable & { isKnown(node: CID): boolean }): Promise<void> {
    if (this.#deps.rules.isEmpty) return

    const stops: CID[] = []
    let sharesWithheld = false
    const onDenied = (cid: CID): void => void stops.push(cid)
    const onServed = (cid: CID): void => {
      sharesWithheld ||= this.has(cid)
    }
    const skips = (node: CID, hasPaths: boolean): boolean => {
      this.#hasSkippedPaths ||= hasPaths && isKnown(node)
      return isKnown(node)
    }
    // A running search may have passed this root.
    if (this.#isSearching) this.invalidate()
    await new Survey(this.#deps, { onDenied, onServed, skips, signal }).visit(root)

    // A block may have been denied before those below it arrived.
    const below: Blocks = new Map()
    await this.#addBelow(stops, { below, expanded: new Set(), signal })
    const isListed = (key: string): boolean => this.#blocks.has(key) || this.#shared.has(key)
    if (!sharesWithheld && below.keys().every(isListed)) return

    this.invalidate()
    await this.refresh({ signal })
  }

  /** Call it when a root is no longer served. */
  release(): void {
    if (this.#shared.size > 0 || this.#isSearching) this.invalidate()
    if (!this.#hasSkippedPaths || Number.isFinite(this.#recheckAtMs)) return

    this.#recheckAtMs = this.#deps.clock.monotonicMs() + recheckDelayMs
    this.onStale()
  }

  /** When `refresh` will have work without a further change. */
  get dueInMs(): number {
    return Math.max(0, this.#recheckAtMs - this.#deps.clock.monotonicMs())
  }

  /** Resolves when the set reflects all earlier changes, durably. */
  refresh(options: Abortable): Promise<void> {
    return this.#turns.run(async () => {
      if (!this.#isStale && this.dueInMs > 0) return
      this.#isStale = false
      this.#hasSkippedPaths = false
      this.#recheckAtMs = Number.POSITIVE_INFINITY
      this.#isSearching = true

      try {
        await this.#replace(await this.#search(options))
      } catch (error) {
        this.invalidate()
        throw error
      } finally {
        this.#isSearching = false
      }
    })
  }

  async #search({ signal }: Abortable): Promise<Blocks> {
    const { reader, rules, servedRoots } = this.#deps
    if (rules.isEmpty) {
      this.#shared.clear()
      return new Map()
    }

    const known = [...rules.namedCids(), ...this.#blocks.values(), ...this.#noticed.values()]
    let stops = known.filter((cid) => reader.has(cid) && rules.verdictOnBlock(cid) === 'denied')
    const below: Blocks = new Map()
    const expanded = new Set<string>()
    const shared = new Set<string>()

    // A second survey is needed only if the first one stops at a block that was not known to be denied.
    do {
      await this.#addBelow(stops, { below, expanded, signal })
      stops = []

      const onDenied = (cid: CID): void => {
        if (!expanded.has(keyOfNode(cid))) stops.push(cid)
      }
      const onServed = (cid: CID): void => {
        if (below.has(keyOfBlock(cid))) shared.add(keyOfBlock(cid))
      }
      const survey = new Survey(this.#deps, { onDenied, onServed, signal })
      for (const root of servedRoots()) await survey.visit(root)
    } while (stops.length > 0)

    for (const key of shared) below.delete(key)
    this.#shared = shared
    return below
  }

  async #addBelow(
    roots: readonly CID[],
    { below, expanded, signal }: Abortable & { below: Blocks; expanded: Set<string> },
  ): Promise<void> {
    const { reader, rules, clock } = this.#deps
    const breaks = new Breaks(clock)
    const pending = [...roots]

    for (let cid = pending.pop(); cid; cid = pending.pop()) {
      if (expanded.has(keyOfNode(cid))) continue
      expanded.add(keyOfNode(cid))
      if (rules.verdictOnBlock(cid) === 'excepted') continue

      // Whoever has such a CID has its bytes.
      if (!impliedBytes(cid)) below.set(keyOfBlock(cid), cid)
      for (const link of (await readNode(reader, cid, { signal }))?.links ?? []) pending.push(link)
      await breaks.due({ signal })
    }
  }

  async #replace(found: Blocks): Promise<void> {
    const { store, rules } = this.#deps
    const table = tableIn(store)
    // A list that cannot be read may be the reason for any block.
    const blocks = rules.missingLists().length > 0 ? new Map([...this.#blocks, ...found]) : found

    const rows = new Map(Array.from(blocks, ([key, cid]) => [rowOf(key), cid.bytes]))
    const changes: TableOperation[] = []
    for (const [row] of table.range({})) if (!rows.delete(row)) changes.push({ delete: row })
    for (const [put, value] of rows) changes.push({ put, value })

    // A full disk must not keep a takedown from taking effect.
    this.#use(blocks)
    for (const key of this.#noticed.keys()) if (blocks.has(key)) this.#noticed.delete(key)
    for (const batch of chunksOf(changes, limits.tableBatchMax)) await table.write(batch)
  }

  #use(blocks: Blocks): void {
    this.#blocks = blocks
    this.#dhtKeys = new Set([...blocks.values()].flatMap(({ multihash }) => dhtKeys(multihash).map(textOf)))
  }
}
