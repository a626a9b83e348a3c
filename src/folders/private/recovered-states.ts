// Finds the usable states among the blocks that a recovery has stored so far.
//
// - A *state* is one version of the whole folder. Its *map* is the tree of names, and its `vector` counts the writes
//   of each writer that it includes.
// - A *head* is a record in which a machine announces its latest state.
// - Holders store blocks in *groups*. An *ungrouped* state is one that a holder has but that no head names.
// - A *locked state* is protected from deletion, and can be recovered by its time. In contrast, `hasLockedHead` means
//   that this recovery lacks the key to a head.

import type { CID } from 'multiformats/cid'
import { option } from '../../advice/option.ts'
import { advise } from '../../base/suggestions.ts'
import { type Block, codecs } from '../../core/block.ts'
import { plainCid } from '../../core/sealed.ts'
import { lastDateMs } from '../../core/units.ts'
import { walkBlocks } from '../../core/walk.ts'
import { FoldersError } from '../errors.ts'
import { includes } from '../map/join.ts'
import { currentLinksOf } from '../map/snapshots.ts'
import type { State } from '../map/types.ts'
import type { AllFolders } from '../registry/all-folders.ts'
import { readState } from '../state/state.ts'
import type { PrivateFolder } from './private-folder.ts'
import type { RecoveryFrame } from './recovery-stream.ts'
import type { Source } from './recovery-types.ts'

type Found = { root: CID; state: State }

/** The complete states that the holders have delivered so far. */
export interface Delivered {
  grouped: Found[]
  ungrouped: Found[]
  /** The machines that have writes which none of these states includes. */
  behind: string[]
}

export class RecoveredStates {
  /** The number of blocks that the last holder could not send. */
  absentCount = 0
  readonly #deps: AllFolders['private']['deps']
  readonly #source: Source
  readonly #store: PrivateFolder['store']
  /** The last block of each group. Each may be a state, since a group that has a state lists it last. */
  readonly #lastBlocks = new Map<string, CID>()
  readonly #lockedStates: { root: CID; seenMs: number }[] = []

  constructor(deps: AllFolders['private']['deps'], source: Source, store: PrivateFolder['store']) {
    this.#deps = deps
    this.#source = source
    this.#store = store
  }

  get hasLockedStates(): boolean {
    return this.#lockedStates.length > 0
  }

  /** Remembers a stored block if it may be a state. */
  noteBlock({ isLast, lockedMs }: Extract<RecoveryFrame, { kind: 'block' }>, digest: Uint8Array): void {
    if (isLast) {
      const last = plainCid(digest, codecs.dagCbor)
      this.#lastBlocks.set(`${last}`, last)
    }
    if (lockedMs !== undefined) this.#lockedStates.push({ root: plainCid(digest, codecs.dagCbor), seenMs: lockedMs })
  }

  async delivered(): Promise<Delivered> {
    const ungroupedRoots = this.#source.records.ungrouped.map(({ root }) => root).filter((root) => root !== undefined)
    const ungrouped = await this.#withCompleteMaps(ungroupedRoots)
    const grouped = await this.#groupedStates()

    const behind = await this.#machinesBehind([...grouped, ...ungrouped])
    return { grouped, ungrouped, behind }
  }

  /**
   * The states whose maps arrived completely, except those that a later one includes. The state with the most writes
   * comes first.
   */
  async #groupedStates(): Promise<Found[]> {
    const { states, hasLockedHead } = this.#source.records
    const published = await this.#withCompleteMaps(states)
    // A writer's last published state may not have reached this holder. In that case, also look for earlier states
    // among the last blocks of the groups.
    const isWhole = published.length > 0 && published.length === states.length && !hasLockedHead
    if (isWhole) return withoutSuperseded(published)

    const earlier = await this.#withCompleteMaps(this.#lastBlocks.values())
    return withoutSuperseded([...published, ...earlier])
  }

  /** Like `#groupedStates`, for the locked states that the holder had received by `atMs`. */
  async lockedAt(atMs: number): Promise<Found[]> {
    const earlier = this.#lockedStates.filter(({ seenMs }) => seenMs <= atMs).sort((a, b) => b.seenMs - a.seenMs)
    const found: Found[] = []
    for (const { root } of earlier) {
      const state = await this.#stateAt(root)
      if (!state || found.some((later) => includes(later.state, state))) continue
      found.push(...(await this.#withCompleteMaps([root])))
    }
    return withoutSuperseded(found)
  }

  noLockedStateError(): FoldersError {
    const all = this.#lockedStates.map(({ seenMs }) => Math.min(seenMs, lastDateMs)).sort((a, b) => a - b)
    const [first, last] = [all[0], all.at(-1)].map((ms) => new Date(ms ?? 0).toISOString())
    const why =
      all.length > 0
        ? advise`choose one of that machine's locked states with ${option('atMs', '--at')}, from ${first} to ${last}`
        : 'that machine has no locked state of the folder'
    return new FoldersError('RECOVERY_INCOMPLETE', advise`nothing was recovered: ${why}`)
  }

  /** The states at those `roots` whose whole map is in the store. File contents and snapshots are not checked. */
  async #withCompleteMaps(roots: Iterable<CID>): Promise<Found[]> {
    const { signal } = this.#source
    const { linksOf, ...deps } = this.#deps
    const mapLinksOf = (block: Block): CID[] => linksOf(block).filter(({ code }) => code === codecs.dagCbor)
    const found: Found[] = []

    for (const root of roots) {
      const state = await this.#stateAt(root)
      if (!state) continue

      let isComplete = true
      const visit = (_cid: CID, kind: string): undefined => {
        isComplete &&= kind !== 'unreadable'
      }
      const linksWithoutSnapshots = currentLinksOf(root, mapLinksOf)
      await walkBlocks({ ...deps, readable: this.#store, linksOf: linksWithoutSnapshots }, root, visit, { signal })
      if (isComplete) found.push({ root, state })
    }
    return found
  }

  /** The machines that have writes which none of the `found` states includes. */
  async #machinesBehind(found: readonly Found[]): Promise<string[]> {
    const { heads, hasLockedHead, ungrouped } = this.#source.records
    const latestMs = Math.max(...heads.map(({ atMs }) => atMs))

    const hasWrites = ([writer, count]: [string, number]): boolean =>
      found.some(({ state }) => (state.vector.get(writer) ?? 0) >= count)

    const machines = new Set<string>()
    for (const { grouped: publishedRoot, machine, atMs } of heads) {
      if (!publishedRoot) continue
      const state = await this.#stateAt(publishedRoot)
      if (state) {
        if (!state.vector.entries().every(hasWrites)) machines.add(machine)
        continue
      }

      // A missing state need not mean lost changes: the state of a machine that has long been offline is dropped from
      // the groups once the others have merged it. Assume so if the holder lacked no block, and another head is newer
      // or cannot be decrypted.
      const isReplaced = this.absentCount === 0 && (atMs < latestMs || hasLockedHead)
      if (!isReplaced) machines.add(machine)
    }

    for (const { root, machine } of ungrouped) {
      if (!root) continue
      const state = await this.#stateAt(root)
      if (!state?.vector.entries().every(hasWrites)) machines.add(machine)
    }
    return [...machines]
  }

  async #stateAt(root: CID): Promise<State | undefined> {
    const { signal } = this.#source
    return await readState(this.#store, root, { signal }).catch(() => {
      signal?.throwIfAborted()
      return undefined
    })
  }
}

/** Sorts `all` so that the state with the most writes is first, and omits each state that another one supersedes. */
function withoutSuperseded(all: Found[]): Found[] {
  all.sort((a, b) => writeCountOf(b.state) - writeCountOf(a.state))

  return all.filter(({ state }, index) => {
    const candidates = all.slice(0, index)
    return !candidates.some((candidate) => supersedes(candidate.state, state))
  })
}

function writeCountOf({ vector }: State): number {
  return vector.values().reduce((sum, count) => sum + count, 0)
}

/** True if `newer` has all writes of `older`, and more. */
function supersedes(newer: State, older: State): boolean {
  return includes(newer, older) && !includes(older, newer)
}
