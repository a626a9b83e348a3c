// Decides which servers a lookup in the open network asks, and when it ends. It does no I/O.
//
// The lookup follows several disjoint paths: a server is asked on one path only, and the servers that it names extend
// only that path, so a liar cannot divert the others. Once the paths have converged, the remaining servers near the key
// are asked. An overdue server frees its place at once, so the waits for all dead servers overlap.
//
// Source: Baumgart and Mies, "S/Kademlia: A Practicable Approach Towards Secure Key-Based Routing" (2007).
import { limits } from '../../../core/limits.ts'
import { compareDistance } from '../../../core/xor-distance.ts'
import { networkLimits } from '../limits.ts'

export interface Positioned {
  /** Unique for each server. */
  name: string
  position: Uint8Array
}

export interface Candidate<S> {
  readonly server: S
  state: 'new' | 'asked' | 'overdue' | 'answered' | 'failed'
  /** The paths on which it was named. Once it is asked, only the path that asked it. */
  paths: number[]
}

const { paths: pathCount, atATime, questionsMax } = networkLimits.openLookup
const paths = Array.from({ length: pathCount }, (_, path) => path)
/** Each path asks this many of its nearest servers, so that all paths together reach as many as store a key. */
const nearestPerPath = Math.ceil(limits.dhtReplicas / pathCount)

export class DisjointLookup<S extends Positioned> {
  readonly #target: Uint8Array
  readonly #byName = new Map<string, Candidate<S>>()
  /** Nearest first. */
  readonly #candidates: Candidate<S>[] = []
  readonly #questionsByPath = paths.map(() => 0)

  constructor(target: Uint8Array, initialServers: readonly S[]) {
    this.#target = target
    const sorted = initialServers.toSorted((a, b) => compareDistance(target, a.position, b.position))
    for (const [at, server] of sorted.entries()) this.#add(server, at % pathCount)
  }

  /** The servers to ask now. The caller reports each with `answered`, or sets its state. */
  next(): Candidate<S>[] {
    const chosen = paths.flatMap((path) => this.#chooseOnPath(path))

    const haveAllConverged = paths.every((path) => hasConverged(this.#candidatesOn(path)))
    if (haveAllConverged) chosen.push(...this.#chooseRemainingNearKey())
    return chosen
  }

  answered(candidate: Candidate<S>, closer: readonly S[]): void {
    candidate.state = 'answered'

    // With fewer known servers than paths, the unused paths begin at the servers that the first ones name.
    const unusedPaths = paths.filter((path) => this.#candidatesOn(path).length === 0)
    const pathsToExtend = [...candidate.paths, ...unusedPaths]
    for (const [at, server] of closer.entries()) this.#add(server, pathsToExtend[at % pathsToExtend.length]!)
  }

  /** Whether no outstanding answer is worth waiting for. Call `next` first. */
  get isOver(): boolean {
    if (this.#candidates.some(({ state }) => state === 'asked')) return false

    // Once enough servers have answered, wait only for overdue ones very near the key. Dead servers are replaced by
    // farther ones, and waiting for the dead among those too would double the wait.
    const hasEnoughAnswers = this.#candidates.filter(({ state }) => state === 'answered').length >= limits.dhtReplicas
    const nearestAwaited = hasEnoughAnswers ? nearestPerPath : limits.dhtReplicas
    if (hasOverdueAmongNearest(this.#candidates, nearestAwaited)) return false

    // Also wait while a path has an overdue server that is nearer than all that have answered on it.
    return !paths.some((path) => hasOverdueAmongNearest(this.#candidatesOn(path), 1))
  }

  /** Chooses the path's nearest unasked servers, so that it has at most `atATime` questions outstanding. */
  #chooseOnPath(path: number): Candidate<S>[] {
    const onPath = this.#candidatesOn(path)
    const askedCount = onPath.filter(({ state }) => state === 'asked').length
    const room = Math.max(0, atATime - askedCount)

    const chosen: Candidate<S>[] = []
    for (const candidate of nearestNew(onPath, nearestPerPath).slice(0, room)) {
      if (this.#tryAsk(candidate, path)) chosen.push(candidate)
    }
    return chosen
  }

  /** Chooses every unasked server that is near enough to store the key, whichever path has named it. */
  #chooseRemainingNearKey(): Candidate<S>[] {
    const chosen: Candidate<S>[] = []
    for (const candidate of nearestNew(this.#candidates, limits.dhtReplicas)) {
      if (this.#tryAsk(candidate, candidate.paths[0]!)) chosen.push(candidate)
    }
    return chosen
  }

  /** The candidates of a path that have not failed, nearest first. */
  #candidatesOn(path: number): Candidate<S>[] {
    return this.#candidates.filter((candidate) => candidate.paths.includes(path) && candidate.state !== 'failed')
  }

  /**
   * Marks a candidate as asked on a path, unless the path has used up its questions. Each path has its own limit, so
   * that invented servers use up only the liar's path.
   */
  #tryAsk(candidate: Candidate<S>, path: number): boolean {
    if (this.#questionsByPath[path]! >= questionsMax) return false

    this.#questionsByPath[path]!++
    candidate.state = 'asked'
    candidate.paths = [path]
    return true
  }

  #add(server: S, path: number): void {
    const existing = this.#byName.get(server.name)
    if (existing) {
      // Until a server is asked, any path on which it was named may ask it.
      if (existing.state === 'new' && !existing.paths.includes(path)) existing.paths.push(path)
      return
    }

    const candidate: Candidate<S> = { server, state: 'new', paths: [path] }
    const isNearer = (other: Candidate<S>): boolean =>
      compareDistance(this.#target, other.server.position, server.position) < 0
    const place = this.#candidates.findLastIndex(isNearer) + 1

    this.#candidates.splice(place, 0, candidate)
    this.#byName.set(server.name, candidate)
  }
}

/** Whether the nearest server that a path knows has answered, and so knows no nearer one. */
function hasConverged<S>(candidates: readonly Candidate<S>[]): boolean {
  const nearest = candidates.find(({ state }) => state !== 'overdue')
  return !nearest || nearest.state === 'answered'
}

/** The unasked servers among the `count` nearest that are presumably alive. */
function nearestNew<S>(candidates: readonly Candidate<S>[], count: number): Candidate<S>[] {
  const alive = candidates.filter(({ state }) => state !== 'failed' && state !== 'overdue')
  return alive.slice(0, count).filter(({ state }) => state === 'new')
}

/** Whether an overdue server would be among the `count` nearest that have answered. */
function hasOverdueAmongNearest<S>(candidates: readonly Candidate<S>[], count: number): boolean {
  const answeredOrOverdue = candidates.filter(({ state }) => state === 'answered' || state === 'overdue')
  return answeredOrOverdue.slice(0, count).some(({ state }) => state === 'overdue')
}
