// Names the files and counts the versions of a folder that no member who is here can give completely.
// It walks the whole map, so a result is reused for as long as nothing has changed, and for a while after that.
import type { CID } from 'multiformats/cid'
import type { LostFiles } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { incompleteFiles } from '../../files/read/incomplete.ts'
import { type Losses, lossesOf } from '../../pins/groups/availability.ts'
import { groupLimits, groupTimes } from '../../pins/groups/limits.ts'
import type { LiveSet } from '../../pins/groups/live-set.ts'
import { keyOfBlock } from '../../pins/groups/manifest.ts'
import { walkBlocks } from '../../pins/groups/walk.ts'
import { type GroupState, isDown } from '../../pins/safety/summary.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory } from '../map/types.ts'
import type { SharedState } from '../state.ts'

export interface Found {
  lost: LostFiles | undefined
  /** The folder or its groups have changed since it was found, or a missing block that it needs has turned up and is in no group yet. */
  isOutdated: boolean
}

/** The search takes at most this fraction of the time, however often the status is asked for. */
const timeShare = 1 / 20

export class LostFileFinder {
  readonly #state: SharedState
  readonly #set: LiveSet
  #last: { signature: string; found: Found; atMs: number; tookMs: number } | undefined

  constructor(state: SharedState, set: LiveSet) {
    this.#state = state
    this.#set = set
  }

  async find(states: readonly GroupState[], options: Abortable): Promise<Found> {
    const { clock, groups } = this.#set.deps
    const damaged = states.filter((state) => isDown(state) || state.pin?.group.missing)
    if (damaged.length === 0) return { lost: undefined, isOutdated: false }
    const here = groups.here()
    const { cid: root } = this.#state
    const signature = [
      this.#state.root,
      ...here,
      ...damaged.map((state) => `${state.pin?.cid} ${isDown(state)}`),
    ].join()
    const [last, atMs] = [this.#last, clock.monotonicMs()]
    const isSame = last?.signature === signature
    if (
      last &&
      atMs - last.atMs < Math.max(isSame ? groupTimes.adoptMs : 0, last.tookMs > 50 ? last.tookMs / timeShare : 0)
    )
      return { ...last.found, isOutdated: last.found.isOutdated || !isSame }
    const losses = await lossesOf(this.#set.deps, states, options)
    const missing = this.#set.ungrouped()
    const gone = new Set((await losses?.absent(missing))?.map(keyOfBlock))
    const turnedUp = new Set(missing.map(keyOfBlock)).difference(gone)
    const found = {
      lost: losses && (await searchLostFiles({ state: this.#state, clock }, losses, options)),
      isOutdated: turnedUp.size > 0 && (await this.#mayNeed(root, turnedUp, options)),
    }
    this.#last = { signature, found, atMs, tookMs: Math.min(groupTimes.adoptMs, clock.monotonicMs() - atMs) }
    return found
  }

  /** Only a writer removes a missing block from its group, so a read-only machine can have one that is obsolete for long. */
  async #mayNeed(root: CID | undefined, keys: ReadonlySet<string>, options: Abortable): Promise<boolean> {
    let mayNeed = false
    const visit = (cid: CID, kind: string): undefined => {
      mayNeed ||= kind === 'unreadable' || keys.has(keyOfBlock(cid))
    }
    if (root) await walkBlocks(this.#set.deps, root, visit, options)
    return mayNeed
  }
}

export async function searchLostFiles(
  { state, clock }: { state: SharedState; clock: Clock },
  losses: Losses,
  options: Abortable,
): Promise<LostFiles | undefined> {
  const lost: LostFiles = { files: 0, versions: 0, paths: [], away: losses.away }
  const paths: string[] = []
  const contents = contentsIn(state.nodes, state.state.top, '', new Breaks(clock), options)
  for await (const { path, isCurrent } of incompleteFiles({ ...losses, reader: state.reader }, contents, options)) {
    lost[isCurrent ? 'files' : 'versions']++
    if (isCurrent && paths.length < groupLimits.pathsNamed) paths.push(path)
  }
  return lost.files + lost.versions > 0 ? { ...lost, paths: paths.sort() } : undefined
}

async function* contentsIn(
  nodes: Nodes,
  directory: Directory | undefined,
  above: string,
  breaks: Breaks,
  options: Abortable,
): AsyncGenerator<{ cid: CID; path: string; isCurrent: boolean }> {
  for await (const rows of nodes.groups(directory?.names))
    for (const [name, { live, past, below }] of rows) {
      await breaks.due(options)
      for (const [at, { item }] of [...live, ...past].entries())
        if (item.type !== 'folder') yield { cid: item.cid, path: above + name, isCurrent: at < live.length }
      if (below) yield* contentsIn(nodes, below, `${above}${name}/`, breaks, options)
    }
}
