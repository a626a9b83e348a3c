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
/** Each path asks this many of its nearest servers. Together they cover the replicas. */
const nearestPerPath = Math.ceil(limits.dhtReplicas / pathCount)

export class DisjointLookup<S extends Positioned> {
  readonly #target: Uint8Array
  readonly #byName = new Map<string, Candidate<S>>()
  /** Nearest first. */
  readonly #candidates: Candidate<S>[] = []
  readonly #questions = paths.map(() => 0)

  constructor(target: Uint8Array, known: readonly S[]) {
    this.#target = target
    const sorted = known.toSorted((a, b) => compareDistance(target, a.position, b.position))
    for (const [at, server] of sorted.entries()) this.#add(server, at % pathCount)
  }

  /** The servers to ask now. The caller reports each with `answered`, or sets its state. */
  next(): Candidate<S>[] {
    const chosen: Candidate<S>[] = []
    for (const path of paths) {
      const onPath = this.#on(path)
      const asked = onPath.filter(({ state }) => state === 'asked').length
      const room = Math.max(0, atATime - asked)

      for (const candidate of nearestNew(onPath, nearestPerPath).slice(0, room)) {
        if (this.#claim(candidate, path)) chosen.push(candidate)
      }
    }

    const haveAllConverged = paths.every((path) => hasConverged(this.#on(path)))
    if (!haveAllConverged) return chosen

    for (const candidate of nearestNew(this.#candidates, limits.dhtReplicas)) {
      if (this.#claim(candidate, candidate.paths[0]!)) chosen.push(candidate)
    }
    return chosen
  }

  answered(candidate: Candidate<S>, closer: readonly S[]): void {
    candidate.state = 'answered'

    // With fewer known servers than paths, the unused paths begin at the servers that the first ones name.
    const unusedPaths = paths.filter((path) => this.#on(path).length === 0)
    const extended = [...candidate.paths, ...unusedPaths]
    for (const [at, server] of closer.entries()) this.#add(server, extended[at % extended.length]!)
  }

  /** Whether no outstanding answer is worth waiting for. Call `next` first. */
  get isOver(): boolean {
    if (this.#candidates.some(({ state }) => state === 'asked')) return false

    // Dead servers are replaced by farther ones, and waiting for the dead among those would double the wait.
    const isFull = this.#candidates.filter(({ state }) => state === 'answered').length >= limits.dhtReplicas
    const nearestAwaited = isFull ? nearestPerPath : limits.dhtReplicas
    if (awaitsNear(this.#candidates, nearestAwaited)) return false

    return !paths.some((path) => awaitsNear(this.#on(path), 1))
  }

  /** The candidates of a path that have not failed, nearest first. */
  #on(path: number): Candidate<S>[] {
    return this.#candidates.filter((candidate) => candidate.paths.includes(path) && candidate.state !== 'failed')
  }

  /** Each path has its own limit, so that invented servers use up only the liar's path. */
  #claim(candidate: Candidate<S>, path: number): boolean {
    if (this.#questions[path]! >= questionsMax) return false

    this.#questions[path]!++
    candidate.state = 'asked'
    candidate.paths = [path]
    return true
  }

  #add(server: S, path: number): void {
    const known = this.#byName.get(server.name)
    if (known?.state === 'new' && !known.paths.includes(path)) known.paths.push(path)
    if (known) return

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
function awaitsNear<S>(candidates: readonly Candidate<S>[], count: number): boolean {
  const asked = candidates.filter(({ state }) => state === 'answered' || state === 'overdue')
  return asked.slice(0, count).some(({ state }) => state === 'overdue')
}
