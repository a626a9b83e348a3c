// The blocks of a folder's commits: which are new, how they are staged on a majority, and when the folder's groups have
// proven copies of them, so that the staged ones are no longer needed. limits.ts explains the terms.
import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../base/failures.ts'
import type { Proven } from '../../content/pins/folder-set.ts'
import type { Block } from '../../core/block.ts'
import { FoldersError } from '../errors.ts'
import { hasSeen } from '../map/entries.ts'
import { trees } from '../map/trees.ts'
import type { State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { readState } from '../state/state.ts'
import type { PendingChange, Staged } from './changes.ts'
import type { CommitterDeps } from './committer-deps.ts'
import type { Drafted } from './draft-batch.ts'
import { commitLimits } from './limits.ts'
import { type Majority, majorityFor } from './majority.ts'
import type { OrderedView } from './ordered-view.ts'
import { type Register, stagedId } from './register.ts'
import type { SpaceNeed } from './reserve.ts'
import { nodesSince, stageOnMajority } from './stagers.ts'

export class CommitBlocks {
  readonly #deps: CommitterDeps
  readonly #folder: OpenFolder
  readonly #view: OrderedView
  /** A state whose map is stored on a majority. */
  #durableBase: State | undefined
  /** Counts this machine's commits since the groups last covered a new state. `since` is the CID of that state. */
  #ungrouped: { since?: string | undefined; commits: number } = { commits: 0 }

  constructor(deps: CommitterDeps, folder: OpenFolder, view: OrderedView) {
    this.#deps = deps
    this.#folder = folder
    this.#view = view
  }

  /** False if the majority includes storage machines, which get blocks only through the groups and not by staging. */
  isStagingEnough(): boolean {
    const { wanted, staging } = this.#majority()
    return staging >= wanted
  }

  /** The blocks that a draft needs staged: small content, the map nodes that no majority has yet, and its own block. */
  async newBlocksOf(draft: Drafted, changes: readonly PendingChange[], signal: AbortSignal): Promise<(CID | Block)[]> {
    const { state, replication } = this.#folder
    const { storedRoots, inlineBlocks } = unstagedContentOf(changes)

    // Finding the durable state queries other members. Store the draft first, so that edits need not wait for them.
    if (!this.#durableBase) await draft.store()
    const durable = await this.#durableState(signal)
    const nodesByTree = await Promise.all(
      trees.map((tree) => nodesSince(state.nodes, draft.state[tree], durable?.[tree])),
    )
    const nodes = nodesByTree.flat()

    // A first commit lists the whole map, which may not fit into memory. So if there are many nodes, store them first
    // and pass only their CIDs.
    const areFew = nodes.length <= commitLimits.nodesInMemoryMax
    if (!areFew) await draft.store()
    const contentBlocks = await replication.set.blocksOf(storedRoots, { signal })
    const mapBlocks = areFew ? await Promise.all(nodes.map((cid) => state.nodes.getLocal(cid))) : nodes
    return [...contentBlocks, ...inlineBlocks, ...mapBlocks, draft.block]
  }

  /** Stages blocks on a majority. If they belong to a `draft`, it is stored in the same write as their manifests. */
  async stage(
    blocks: readonly (CID | Block)[],
    need: SpaceNeed,
    signal: AbortSignal,
    draft?: Drafted,
  ): Promise<Staged> {
    const { set } = this.#folder.replication
    using lease = this.#folder.store.lease('staging')
    await using ownWriter = draft ? undefined : this.#folder.store.writer(lease)
    const writer = draft?.unflushed ?? ownWriter!

    const inlineMax = { bytes: commitLimits.pushedBytesMax, blocks: commitLimits.pushedBlocksMax / 2 }
    const listed = await set.list(blocks, inlineMax, { signal })
    if (!listed) throw new FoldersError('FOLDER_PAUSED', 'some blocks of this write cannot be read')
    for (const block of listed.nodes) await writer.put(block)

    const store = (): Promise<unknown> => Promise.all([draft?.store(), writer.flush()])
    const { staging: count, voters } = this.#majority()
    const wanted = { count, voters, sizeBytes: listed.sizeBytes, holders: set.holders(), writer, store, signal }
    const stagers = await stageOnMajority(
      this.#deps,
      { ...listed, ...need, id: this.#view.id, edit: undefined },
      wanted,
    )
    return { ...listed, stagers }
  }

  /** Makes a committed draft the folder's state. */
  async adopt(draft: Drafted, stagedParts: readonly Staged[]): Promise<void> {
    const { state, replication } = this.#folder
    this.#durableBase = draft.state

    const stagers = stagedParts.map((part) => part.stagers)
    if (state.state === draft.base) replication.set.noteStaged(draft.state, stagers)
    await state.adopt(draft, { isUrgent: this.#countUngrouped() })
  }

  /** The IDs of the staged manifests that the groups have made redundant. */
  async settledIn({ writers }: Register, signal: AbortSignal): Promise<string[]> {
    const proven = await this.#provenState(signal)
    const settled: string[] = []
    for (const position of writers) {
      for (const staged of position.staged) {
        if (!proven || !hasSeen(proven.state.vector, { writer: position.writer, count: staged.count })) break
        if (await proven.isManifestRedundant(staged.manifest)) settled.push(stagedId(position, staged))
      }
    }
    return settled
  }

  /**
   * Counts a commit. Returns true if the state should be appended to the groups now: at their usual pace, a fast writer
   * would fill the register and have to wait.
   */
  #countUngrouped(): boolean {
    const { covered } = this.#folder.replication.set
    const since = covered?.toString()
    const earlier = since === this.#ungrouped.since ? this.#ungrouped.commits : 0
    this.#ungrouped = { since, commits: earlier + 1 }
    return this.#ungrouped.commits % commitLimits.ungroupedMax === 0
  }

  /** A state whose map is stored on a majority, so that its nodes need no staging. */
  async #durableState(signal: AbortSignal): Promise<State | undefined> {
    if (this.#durableBase) return this.#durableBase
    const proven = await this.#provenState(signal)
    return proven?.isMapProven ? proven.state : undefined
  }

  /** The last state that the groups cover, and which parts of it a majority has proven. */
  async #provenState(signal: AbortSignal): Promise<(Proven & { state: State }) | undefined> {
    const { store, replication } = this.#folder
    const { covered } = replication.set
    const { wanted, voters } = this.#majority()

    if (!covered) return undefined
    const state = await readState(store, covered, { signal }).catch(missingBlock)
    if (!state) return undefined

    const proven = await replication.set.provenBy(wanted, state, { voters, signal })
    return proven && { ...proven, state }
  }

  #majority(): Majority {
    const { holders, membership, records, copies } = this.#deps
    const views = { members: membership.view(), holders: holders(this.#folder).view() }
    return majorityFor({ ...views, voters: records.votes.restrictedTo(), copies: copies() })
  }
}

/** The content of changes that is not staged yet. It is either in the store, or a single block in memory. */
function unstagedContentOf(changes: readonly PendingChange[]): { storedRoots: CID[]; inlineBlocks: Block[] } {
  const storedRoots: CID[] = []
  const inlineBlocks: Block[] = []
  for (const { change, staged } of changes) {
    if (!change.content || staged) continue
    if (change.content.block) inlineBlocks.push(change.content.block)
    else storedRoots.push(change.content.cid)
  }
  return { storedRoots, inlineBlocks }
}
