// Recognizes files that have swapped, rotated or passed on their names, where the map has edits instead of the renames.
// That happens if a scan sees one of the names before the other. Nothing here changes the map.
import { saveMs } from './discarded-paths.ts'
import { isSameDot, isSuspect, keyOfDot } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { searchRows } from './paths.ts'
import { successorOf } from './renames.ts'
import type { Directory, Dot, Entry, Row, Summary } from './types.ts'

/** For each moved version, by the key of its dot, the write that would be its `by` if the rename had been linked. */
export type SwapLinks = ReadonlyMap<string, Dot>

/** A version whose content has left its row. */
interface Loss {
  path: string
  dot: Dot
  by: Dot
  untilMs: number
  /** The write that took its name. */
  next: Dot | undefined
}

/** A loss, and a write that gave the same content to another row. */
interface Move {
  loss: Loss
  arrival: Dot
}

/**
 * The renames of files in a folder, linked or not. Equal content alone proves nothing, so one row must have received both
 * the content and the modification time that another gave up, from one writer and at about the same time.
 */
export async function unlinkedSwapsOf(nodes: Nodes, top: Directory | undefined): Promise<SwapLinks> {
  const moves = await movesOf(nodes, top)
  const arrivals = new Set(moves.map(({ arrival }) => keyOfDot(arrival)))
  const successors = new Set(moves.flatMap(({ loss }) => (loss.next ? [keyOfDot(loss.next)] : [])))

  // `cp -p a b` and an edit of `a` look like a move too. So an edit counts only as a part of a longer series of moves.
  const isRename = ({ loss: { by, next }, arrival }: Move): boolean => {
    const wasEdited = next !== undefined && isSameDot(by, next)
    return !wasEdited || arrivals.has(keyOfDot(by)) || successors.has(keyOfDot(arrival))
  }

  // The recorded renames come first, since each version leaves once and each entry arrives once.
  const recorded = moves.filter(({ loss, arrival }) => isSameDot(loss.by, arrival))
  const links = new Map(recorded.map(({ loss }) => [keyOfDot(loss.dot), loss.by]))
  const taken = new Set<string>()
  for (const { loss, arrival } of moves.filter(isRename)) {
    if (links.has(keyOfDot(loss.dot)) || taken.has(keyOfDot(arrival))) continue

    links.set(keyOfDot(loss.dot), arrival)
    taken.add(keyOfDot(arrival))
  }
  return links
}

/** The row as it would be if the swaps had been linked. */
export function withSwapsLinked(row: Row, links: SwapLinks): Row {
  if (!row.past.some(({ dot }) => links.has(keyOfDot(dot)))) return row

  const past = row.past.map((version) => ({ ...version, by: links.get(keyOfDot(version.dot)) ?? version.by }))
  return { ...row, past }
}

/**
 * The row with its swaps linked for good, since a purge may delete the versions that prove them. A merge keeps the later
 * of two end times, so each newly linked version ends a millisecond later.
 */
export function withSwapsRecorded(row: Row, links: SwapLinks): Row {
  const past = row.past.map((version) => {
    const by = links.get(keyOfDot(version.dot))
    return by && !isSameDot(by, version.by!) ? { ...version, by, untilMs: version.untilMs + 1 } : version
  })
  return past.every((version, at) => version === row.past[at]) ? row : { ...row, past }
}

/** The recorded renames of files, and all other pairs of a loss and an entry that may be one. */
async function movesOf(nodes: Nodes, top: Directory | undefined): Promise<Move[]> {
  const losses = await lossesOf(nodes, top)
  const byEnd = Map.groupBy([...losses.values()].flat(), ({ by }) => keyOfDot(by))
  const sinceMs = (top?.oldestMs ?? Number.POSITIVE_INFINITY) - saveMs

  const moves: Move[] = []
  for await (const [path, row] of searchRows(nodes, top, ({ latestMs }) => latestMs >= sinceMs, '')) {
    for (const entry of [...row.live, ...row.past]) {
      const { dot, atMs, isCopy } = entry
      const isAtOnce = ({ by, untilMs }: Loss): boolean =>
        by.writer === dot.writer && Math.abs(untilMs - atMs) <= saveMs

      const linked = byEnd.get(keyOfDot(dot))?.filter((loss) => loss.path !== path) ?? []
      const alike = isCopy || linked.length > 0 ? [] : (losses.get(likenessKey(entry))?.filter(isAtOnce) ?? [])

      for (const loss of [...linked, ...alike]) {
        if (loss.path !== path) moves.push({ loss, arrival: dot })
      }
    }
  }

  // A write cannot have received a version that was written after it.
  return moves.filter(({ loss, arrival }) => loss.dot.writer !== arrival.writer || loss.dot.count < arrival.count)
}

/** The losses in a folder, by `likenessKey`. Empty files are left out, since they are all alike. */
async function lossesOf(nodes: Nodes, top: Directory | undefined): Promise<Map<string, Loss[]>> {
  const losses = new Map<string, Loss[]>()
  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined

  for await (const [path, row] of searchRows(nodes, top, hasVersions, '')) {
    for (const version of row.past) {
      const { dot, by, untilMs } = version
      const key = likenessKey(version)
      const next = successorOf(row, version)
      if (!by || key === '' || isSuspect(version) || (next && likenessKey(next) === key)) continue

      if (!losses.has(key)) losses.set(key, [])
      losses.get(key)!.push({ path, dot, by, untilMs, next: next?.dot })
    }
  }
  return losses
}

/** A file's content and modification time, or '' for anything without content. */
function likenessKey({ item }: Entry): string {
  return item.type === 'file' && item.sizeBytes > 0 ? `${item.cid}@${item.mtimeMs}` : ''
}
