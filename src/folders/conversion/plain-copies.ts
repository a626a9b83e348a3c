// Releases the plain copies of a folder that was made private: first this machine's plain state, then the plain groups
// on all machines. Each is released only when the private folder includes its content and the encrypted copies are
// proven. A *group* is a list of blocks that members replicate as a unit; a copy is *proven* by an audit of its holder.
//
// The *successor* is the private folder. A *head* is the record in which a machine publishes its state of a folder.

import { CID } from 'multiformats/cid'
import { backOffMs } from '../../base/backoff.ts'
import { missingBlock } from '../../base/failures.ts'
import { requireConclusive } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { registerPrefix } from '../commits/register.ts'
import { registerIn } from '../commits/register-record.ts'
import { hasSeen } from '../map/entries.ts'
import { includes } from '../map/join.ts'
import type { State } from '../map/types.ts'
import { forgetFolder } from '../registry/closed-folders.ts'
import { lastLocalState } from '../state/roots.ts'
import { readState } from '../state/state.ts'
import { awaitedPeers } from './awaited-peers.ts'
import type { ConversionDeps, Job, Obstacle } from './jobs.ts'
import { conversionLimits } from './limits.ts'
import type { Successor } from './successor.ts'

export class PlainCopies {
  readonly #deps: ConversionDeps
  readonly #job: Pick<Job, 'ids' | 'to'>
  /** The backoff of `#startsSearch`. */
  #search = { attempts: 0, dueMs: 0 }

  constructor(deps: ConversionDeps, job: Pick<Job, 'ids' | 'to'>) {
    this.#deps = deps
    this.#job = job
  }

  /** Releases this machine's plain state. Returns the obstacle if that is not safe yet. */
  async releaseOwn(successor: Successor, signal: AbortSignal): Promise<Obstacle | undefined> {
    const { store, records, membership } = this.#deps
    const { ids } = this.#job

    const ownStates = ids.flatMap((id) => lastLocalState(store.pins, id) ?? [])
    const obstacle = ownStates.length > 0 ? await this.#mergeAndProve(successor, ownStates, signal) : undefined
    if (obstacle) return obstacle

    for (const id of ids) {
      await records.removeHead(id, membership.self, { signal })
      await forgetFolder(this.#deps, id, { kind: 'ended' })
    }
    await successor.dropRoots()
    return undefined
  }

  /** Releases the plain groups on all machines. Returns the obstacle if that is not safe yet. */
  async releaseGroups(successor: Successor, signal: AbortSignal): Promise<Obstacle | undefined> {
    const { ids } = this.#job

    const peers = await awaitedPeers(this.#deps, this.#job, signal)
    if (peers.length > 0) return { waitingFor: 'machines', peers }

    const roots = await this.#requiredStates(successor, signal)
    const obstacle = roots.length > 0 ? await this.#mergeAndProve(successor, roots, signal) : undefined
    if (obstacle) return obstacle

    // A machine that did not know of the conversion may have written meanwhile, so repeat both checks. If one fails, the
    // next attempt merges the new state or names that machine.
    const mergedRoots = new Set(roots.map(String))
    const rootsNow = await this.#requiredStates(successor, signal)
    const hasNewState = rootsNow.some((root) => !mergedRoots.has(`${root}`))
    if (hasNewState) return { waitingFor: 'copies' }

    const awaitedNow = await awaitedPeers(this.#deps, this.#job, signal)
    if (awaitedNow.length > 0) return { waitingFor: 'copies' }

    // If no state was found, nothing has been proven above. Remaining groups still need proven encrypted copies.
    if (roots.length === 0 && (await this.#hasGroups(signal))) {
      const proofObstacle = await successor.unproven()
      if (proofObstacle) return proofObstacle
    }

    for (const id of ids) await this.#removePlainCopies(id, signal)
    await successor.dropRoots()
    return undefined
  }

  /** Removes what members keep of the plain folder `id`: the pins of whole states, the groups and their history. */
  async #removePlainCopies(id: string, signal: AbortSignal): Promise<void> {
    const { records, pins } = this.#deps
    const pinned = requireConclusive(await records.pinned(id, { signal }))
    for (const cid of pinned) await pins.unpin(CID.parse(cid), { signal, isAutomatic: true })
    if (pinned.length > 0) await records.setPinned(id, [], { signal })

    await pins.pool.remove(id, { signal, skipsTrash: true })

    // Holders keep removed groups for a while, unless an admin releases them.
    const noRemainingGroups = new Map()
    await pins.history.releaseEarlier(id, noRemainingGroups, { signal })
  }

  /**
   * Merges these states into the private folder. Returns undefined once its copies are proven, otherwise the obstacle.
   */
  async #mergeAndProve(
    successor: Successor,
    roots: readonly CID[],
    signal: AbortSignal,
  ): Promise<Obstacle | undefined> {
    for (const root of roots) {
      const found = await this.#read(root, signal)
      if ('offlinePeers' in found) {
        // Wait for offline members. If all are online and none has the state, it is lost, and waiting does not help.
        if (found.offlinePeers.length > 0) return { waitingFor: 'machines', peers: found.offlinePeers }
        continue
      }

      const open = await successor.open()
      if (!includes(open.state.state, found.state)) await successor.mergePlain(root)
    }

    const obstacle = await successor.unproven()

    // `lost`: the private folder lacks some blocks. Copy the plain states again, in case a member has them by now.
    if (obstacle?.waitingFor === 'lost' && this.#startsSearch()) {
      for (const root of roots) await successor.copy(root)
    }
    return obstacle
  }

  /** True if another search for lost blocks is due. It then sets the time of the next one, after a growing pause. */
  #startsSearch(): boolean {
    const { clock } = this.#deps
    if (clock.monotonicMs() < this.#search.dueMs) return false

    const attempts = this.#search.attempts + 1
    this.#search = { attempts, dueMs: clock.monotonicMs() + backOffMs(attempts, conversionLimits.search) }
    return true
  }

  /** Reads a state. If no reachable member has it, returns the unreachable members that may have it. */
  async #read(root: CID, signal: AbortSignal): Promise<{ state: State } | { offlinePeers: PeerId[] }> {
    const { store, fetcher, membership, pins } = this.#deps
    const { groups } = pins.pool
    const here = await readState(store, root, { signal }).catch(missingBlock)
    if (here) return { state: here }

    const { absent: blocksNotFound, silent: silentPeers } = await groups.probe([root], { signal })
    if (blocksNotFound.length > 0) {
      const others = membership
        .members()
        .map(({ peer }) => peer)
        .filter((peer) => peer !== membership.self)
      return { offlinePeers: others.filter((peer) => silentPeers.includes(peer) || groups.isAway(peer)) }
    }

    await using session = fetcher.session(root, undefined, { signal, hints: groups.reachable() })
    return { state: await readState(session, root, { signal }) }
  }

  /**
   * The plain states that the private folder must include: each state that the plain groups were made for, and the
   * state of each staged commit that the private folder has not merged. A commit is *staged* while members keep its
   * blocks because the groups do not have them yet.
   */
  async #requiredStates(successor: Successor, signal: AbortSignal): Promise<CID[]> {
    const { records } = this.#deps
    const statesKeptByMembers = await records.replicatedStates(this.#job.ids, { signal })
    const roots = requireConclusive(statesKeptByMembers)

    for (const id of this.#job.ids) {
      // The register is the record that lists each writer's last commit. Accept its values from any author.
      const record = requireConclusive(await records.access.get(registerPrefix + id, { signal }))
      const register = registerIn({ isAuthor: () => true }, record)

      for (const lastCommit of register.writers) {
        if (lastCommit.staged.length === 0) continue
        const open = await successor.open()
        if (!hasSeen(open.state.state.vector, lastCommit)) roots.push(lastCommit.state)
      }
    }
    return roots
  }

  /** True if plain groups remain, including those with no known state because their index is on offline members. */
  async #hasGroups(signal: AbortSignal): Promise<boolean> {
    for (const id of this.#job.ids) {
      if (await this.#deps.pins.pool.hasGroups(id, { signal })) return true
    }
    return false
  }
}
