// Recognizes renamed directories in the index's queue. If `a/x.jpg` is queued for removal with its directory, and a
// file with the same content is queued at `b/x.jpg`, then `a` was probably renamed to `b`.
import { Breaks } from '../../../../base/breaks.ts'
import { keyOfBlock } from '../../../../core/block.ts'
import type { Wanted } from '../../../types.ts'
import { type FileIndex, nameOf, parentOf } from '../../index/file-index.ts'
import type { DirectoryMove } from '../../index/rows.ts'
import { diskLimits } from '../../limits.ts'
import type { DiskParts } from '../../parts.ts'
import { entriesBelow, isRemoval } from './moved-entries.ts'

type Deps = Pick<DiskParts, 'mode' | 'clock' | 'index' | 'destinations'>

/** A file in a directory that is queued for removal. `end` is the rest of its path, with the leading slash. */
interface Sample {
  from: string
  end: string
}

/** Samples, by the key of their content. */
type Samples = Map<string, Sample[]>

export class DirectoryMoveFinder {
  readonly #deps: Deps

  constructor(deps: Deps) {
    this.#deps = deps
  }

  /** Finds directories queued for removal whose files are queued at the same relative paths below another directory. */
  async find(): Promise<DirectoryMove[]> {
    const { mode, clock } = this.#deps
    if (mode !== 'both') return []

    const breaks = new Breaks(clock)
    const samples = await this.#sampleRemovedDirectories(breaks)
    if (samples.size === 0) return []

    return await this.#matchWithWrites(samples, breaks)
  }

  /** Takes samples from each topmost directory that is queued for removal. */
  async #sampleRemovedDirectories(breaks: Breaks): Promise<Samples> {
    const { index } = this.#deps
    const samples: Samples = new Map()

    // Siblings are adjacent in the queue, so the lookup of their parent is reused.
    let parent = { path: '', isRemoved: false }
    for (const { path } of index.queuedRemovals()) {
      await breaks.due()
      const parentPath = parentOf(path)
      if (parent.path !== parentPath) parent = { path: parentPath, isRemoved: isQueuedForRemoval(index, parentPath) }

      if (!parent.isRemoved && index.get(path)?.item.type === 'folder') this.#addSamples(path, samples)
    }
    return samples
  }

  /** Looks for the samples among the queued writes. */
  async #matchWithWrites(samples: Samples, breaks: Breaks): Promise<DirectoryMove[]> {
    const { index } = this.#deps
    const sources = new Set(samples.values().flatMap((alike) => alike.map(({ from }) => from)))

    // A target that is not indexed yet is final: neither it nor its source is matched again. An indexed target is only
    // a fallback. Both maps lead from a source directory to its target.
    const finalTargets = new Map<string, string>()
    const fallbackTargets = new Map<string, string>()
    const takenTargets = new Set<string>()
    const isUnmatched = ({ from, to }: DirectoryMove): boolean => !finalTargets.has(from) && !takenTargets.has(to)

    for (const wanted of index.queuedWrites()) {
      if (finalTargets.size === sources.size) break
      await breaks.due()

      const fitting = movesTo(wanted, samples).filter(isUnmatched)
      // Of several directories with the same files, prefer the one that keeps its name.
      const move = fitting.find(keepsName) ?? fitting[0]
      if (!move) continue

      if (index.get(move.to)) {
        fallbackTargets.set(move.from, move.to)
      } else {
        finalTargets.set(move.from, move.to)
        takenTargets.add(move.to)
      }
    }

    const targets = new Map(fallbackTargets)
    for (const [from, to] of finalTargets) targets.set(from, to)
    return Array.from(targets, ([from, to]) => ({ from, to }))
  }

  #addSamples(from: string, samples: Samples): void {
    let count = 0

    for (const { path, item } of entriesBelow(this.#deps.index, from)) {
      if (item.type === 'folder') continue

      const key = keyOfBlock(item.cid)
      const alike = samples.get(key) ?? []
      alike.push({ from, end: path.slice(from.length) })
      samples.set(key, alike)

      count++
      if (count >= diskLimits.moveSamples) return
    }
  }

  /**
   * For a move that changes the directory's name, prefers the target that the folder has recorded. `find` guesses from
   * one equal file, which may be in an unrelated directory.
   */
  async withRecordedTargets(moves: DirectoryMove[]): Promise<DirectoryMove[]> {
    const renamedSources = moves.filter((move) => !keepsName(move)).map(({ from }) => from)
    const recordedTargets = renamedSources.length > 0 ? await this.#deps.destinations.locate(renamedSources) : undefined

    const corrected = moves.map(({ from, to }) => ({ from, to: recordedTargets?.get(from) ?? to }))
    return corrected.filter(({ from, to }) => from !== to)
  }
}

function isQueuedForRemoval(index: FileIndex, path: string): boolean {
  const wanted = path === '' ? undefined : index.wanted(path)
  return wanted !== undefined && isRemoval(wanted)
}

function keepsName({ from, to }: DirectoryMove): boolean {
  return nameOf(from) === nameOf(to)
}

/** The moves that would explain a queued file, by a sample with its content and the end of its path. */
function movesTo({ path, item }: Wanted, samples: Samples): DirectoryMove[] {
  if (!item || item.type === 'folder') return []

  const alike = samples.get(keyOfBlock(item.cid)) ?? []
  return alike
    .filter(({ end }) => path.endsWith(end))
    .map(({ from, end }) => ({ from, to: path.slice(0, -end.length) }))
}
