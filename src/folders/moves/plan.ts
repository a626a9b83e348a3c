// Decides how the ignored files of this machine follow a directory that another machine has moved. Synchronized
// directories (disk/moves/remote/followers.ts) and mounts (peer/fuse/local-moves.ts) both carry out this plan. Pure.
//
// For example, `app` is renamed to `web` elsewhere, and this machine has the ignored file `app/.env`. That file is a
// *follower*: an unshared entry that is ignored at its old path or at its new one, its *target* `web/.env`.
//
// A follower may be the only copy, and it may be a secret. So it moves only if a rule ignores the target, the target is
// or becomes free, and no program is using it. Otherwise it stays, and the caller keeps it ignored
// (ignore/moved-paths.ts).
import { posix } from 'node:path'
import { databaseOf } from '../disk/sqlite/journals.ts'
import { withAncestors } from '../map/moved-directories.ts'

export interface FollowerMove {
  path: string
  target: string
}

/** What the caller has observed about a follower. No two followers have the same path, and none contains another. */
export interface Follower extends FollowerMove {
  isFile: boolean
  /** An ignore rule matches the target. A path that is only kept ignored after an earlier move does not count. */
  isTargetIgnored: boolean
  /** There is a local entry at the target, which may be another follower. */
  isTargetOccupied: boolean
  /** This machine cannot make the move, as for a mount point or an unselected target. */
  isImmovable: boolean
  /** A program may be using the entry, or something inside it. */
  isInUse: boolean
  /** One of `companionsOf` exists. */
  hasCompanion: boolean
}

/**
 * Why a follower stays.
 * - `taken`: an entry that is not going to leave has the target, or the target is inside a follower.
 * - `behind`: the target belongs to a follower that cannot leave yet, or that moves there first.
 * - `database`: the move would part a SQLite database from its journal, or put one beside another's.
 */
export type Obstacle = 'taken' | 'behind' | 'unignored' | 'immovable' | 'in use' | 'database'

export interface MoveOrder {
  /** Each move has a free target once the earlier rounds are done. */
  rounds: FollowerMove[][]
  /** Followers that take each other's paths. Each move's target is the next move's path. */
  cycles: FollowerMove[][]
}

export interface MovePlan extends MoveOrder {
  /** By path, the followers that are in no round and no cycle. */
  staying: Map<string, Obstacle>
}

export function planMoves(followers: readonly Follower[]): MovePlan {
  const staying = new Map<string, Obstacle>()

  // First the followers whose targets will never be free.
  for (const path of takenAmong(followers)) staying.set(path, 'taken')

  // Then those with an obstacle of their own. Of several with the same target, only the first moves.
  const claimed = new Set<string>()
  for (const follower of followers) {
    if (staying.has(follower.path)) continue

    const obstacle = obstacleOf(follower)
    if (obstacle) staying.set(follower.path, obstacle)
    else if (claimed.has(follower.target)) staying.set(follower.path, 'behind')
    else claimed.add(follower.target)
  }

  // Last, those whose target is the path of a follower that stays.
  for (const path of withWaiting(staying.keys(), followers)) {
    if (!staying.has(path)) staying.set(path, 'behind')
  }

  const moving = followers.filter(({ path }) => !staying.has(path))
  return { ...orderMoves(moving), staying }
}

/** What stops a follower even if its target is free. */
export function obstacleOf(follower: Follower): Obstacle | undefined {
  if (!follower.isTargetIgnored) return 'unignored'
  if (follower.isImmovable) return 'immovable'
  if (follower.isInUse) return 'in use'

  // Two files cannot be renamed in one step, and SQLite applies any journal that it finds beside a database.
  if (follower.isFile && follower.hasCompanion) return 'database'

  return undefined
}

/** The paths that SQLite would pair with a file, before or after its move: its journals, or a journal's database. */
export function companionsOf({ path, target }: FollowerMove): string[] {
  const journals = [`${path}-wal`, `${path}-journal`, `${target}-wal`, `${target}-journal`]
  const databases = [databaseOf(path), databaseOf(target)].filter((database) => database !== undefined)

  return [...journals, ...databases]
}

/** Orders moves so that none overwrites an entry that has yet to leave. No two may have the same target. */
export function orderMoves(moves: readonly FollowerMove[]): MoveOrder {
  const remaining = new Map(moves.map(({ path, target }) => [path, { path, target }]))

  const rounds: FollowerMove[][] = []
  while (true) {
    const free = [...remaining.values()].filter(({ target }) => !remaining.has(target))
    if (free.length === 0) break

    rounds.push(free)
    for (const { path } of free) remaining.delete(path)
  }

  // Every move that is left waits for another one. Follow each chain of targets until it returns to its start.
  const cycles: FollowerMove[][] = []
  for (const first of remaining.values()) {
    const cycle: FollowerMove[] = []
    let move: FollowerMove | undefined = first
    while (move) {
      cycle.push(move)
      remaining.delete(move.path)
      move = remaining.get(move.target)
    }
    cycles.push(cycle)
  }

  return { rounds, cycles }
}

/** The paths of the followers whose targets will not become free, however long they wait. */
function takenAmong(followers: readonly Follower[]): Set<string> {
  const paths = new Set(followers.map(({ path }) => path))

  const taken: string[] = []
  for (const { path, target, isTargetOccupied } of followers) {
    const isOccupiedForGood = isTargetOccupied && !paths.has(target)
    const directoriesAboveTarget = withAncestors([posix.dirname(target)])
    const isInsideFollower = directoriesAboveTarget.values().some((directory) => paths.has(directory))
    if (isOccupiedForGood || isInsideFollower) taken.push(path)
  }

  return withWaiting(taken, followers)
}

/** The `stuck` paths, and those of the followers that need one of them to leave, directly or through others. */
function withWaiting(stuck: Iterable<string>, followers: readonly Follower[]): Set<string> {
  const byTarget = Map.groupBy(followers, ({ target }) => target)

  // The loop also visits the paths that it adds.
  const paths = new Set(stuck)
  for (const path of paths) {
    for (const follower of byTarget.get(path) ?? []) paths.add(follower.path)
  }

  return paths
}
