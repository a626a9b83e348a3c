// Releases the stored versions of folders that were closed here. They stay for the trash period, so that a mistake can
// be undone, and are then dropped if other machines have them or the folder has ended (was removed from the cluster).
// Members' copies of an ended folder go to the trash.

import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { lazy } from '../../base/lazy.ts'
import type { Turns } from '../../base/turns.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { isSubject, proversOf } from '../../content/pins/verdict.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { equalRights, may } from '../../core/rights.ts'
import type { Reason } from '../../core/roots.ts'
import { rowsBelow } from '../../core/rows.ts'
import { count, flag, message, row, type TypeOf, text } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { closedIndex } from '../disk/index/file-index.ts'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { includes } from '../map/join.ts'
import { compactionKey } from '../replication/hooks.ts'
import { LocalRoots } from '../snapshots/local.ts'
import { snapshotsKey } from '../snapshots/removals.ts'
import { dropState, lastLocalState } from '../state/roots.ts'
import { readState } from '../state/state.ts'
import { expiryKeys } from '../versions/expiry.ts'
import { releaseIntentKeys } from '../versions/release-intent.ts'
import { retentionKey } from '../versions/retention.ts'
import type { FoldersDeps } from './folders-deps.ts'
import type { Ended } from './records.ts'
import { restorableMs } from './trash.ts'

// The stored format calls a closed folder a *left* one.
const closedFolderShape = row('left folder', {
  id: text('id', limits.folderWriterCharactersMax),
  name: text('name', Number.POSITIVE_INFINITY),
  atMs: count('time'),
  /**
   * The folder was removed from the cluster, not just closed here. This is stored because the machine may join another
   * cluster, whose records say nothing about this folder.
   */
  hasEnded: flag,
})
type ClosedFolder = TypeOf<typeof closedFolderShape>
const rows = message(closedFolderShape, { refuse: invalid })
const prefix = 'left/'

/** The table operation that records a folder as closed. */
export function putClosedRow(
  clock: Clock,
  { id, name }: Pick<ClosedFolder, 'id' | 'name'>,
  hasEnded: boolean,
): TableOperation {
  return { put: prefix + id, value: rows.encode({ id, name, hasEnded, atMs: Math.max(0, Math.round(clock.nowMs())) }) }
}

/** The table operation that removes the row of `putClosedRow` when the folder is reopened. */
export const deleteClosedRow = (id: string): TableOperation => ({ delete: prefix + id })

export function closedRows(table: Table): ClosedFolder[] {
  return Array.from(table.range(rowsBelow(prefix)), ([, value]) => rows.decode(value))
}

/** Releases the state, local snapshots and cached settings of a folder that is not open. */
export async function forgetFolder(
  { table, store, pins }: Pick<FoldersDeps, 'table' | 'store' | 'pins'>,
  id: string,
  reason: Reason,
): Promise<void> {
  await pins.pool.forget(id, reason)
  await dropState(store.pins, id, reason)
  await new LocalRoots(store, id).drop(reason)
  if (reason.kind === 'ended') await closedIndex(table, id).clear()

  const keys = [compactionKey(id), snapshotsKey(id), retentionKey(id), ...releaseIntentKeys(id), ...expiryKeys(id)]
  await table.write([deleteClosedRow(id), ...keys.map((key) => ({ delete: key }))])
}

export class ClosedFolders extends WakeableWorker {
  readonly name = 'closed folders'
  readonly #deps: FoldersDeps
  /** The queue that also serializes opening folders, so that none is released while it is being opened. */
  readonly #turns: Turns

  constructor(deps: FoldersDeps, turns: Turns) {
    super()
    this.#deps = deps
    this.#turns = turns
  }

  /** Call after closing a folder. */
  checkSoon(): void {
    this.wake()
  }

  status(): string {
    return `the data of ${counted(closedRows(this.#deps.table).length, 'closed or removed folder')} is not released yet`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { table, records, log } = this.#deps
    const allEnded = lazy(() => records.ended({ signal }).then(requireConclusive))
    let hasFailed = false

    for (const closed of closedRows(table)) {
      await this.#release(closed, allEnded, { signal }).catch((error: unknown) => {
        signal.throwIfAborted()
        hasFailed = true
        log.debug(`the stored data of the closed folder ${closed.name} cannot be released yet: ${sentenceOf(error)}`)
      })
    }

    // After a failure, try again as often as open folders read the other machines' heads.
    return { next: 'later', delayMs: hasFailed ? folderLimits.headsEveryMs : folderLimits.leftEveryMs }
  }

  /**
   * Takes the steps that are due for one closed folder. Later calls take the rest.
   * 1. If it has ended, the members' copies go to the trash. Otherwise this machine gives up its role in the groups.
   * 2. After the trash period, the local state is released, if the folder has ended or has a proven copy elsewhere.
   */
  async #release(
    { id, name, atMs: closedAtMs, hasEnded: wasRemoved }: ClosedFolder,
    allEnded: () => Promise<Ended[]>,
    options: Abortable,
  ): Promise<void> {
    const { records, pins } = this.#deps
    // Check again, since a removed folder may have been restored meanwhile.
    const hasEnded = wasRemoved && (await records.lacksId(name, id, options))
    const haveTooFewAnswered = hasEnded === undefined
    if (haveTooFewAnswered) return

    const endedFolders = hasEnded ? await allEnded() : []
    const removal = endedFolders.find(({ ids }) => ids.includes(id))

    // Step 1.
    if (removal && this.#isSpared(removal)) return
    if (hasEnded) await this.#removeMembersCopies(id, options)
    else await this.#whileClosed(id, () => pins.pool.resign(id, options))

    // Step 2.
    if (this.#canBeUndone(closedAtMs, removal)) return

    const { rights = equalRights, membership } = this.#deps
    if (removal && may(rights, membership.self, 'removeFolder')) await records.forgetEnded(removal, options)
    const reason: Reason | undefined = hasEnded
      ? { kind: 'ended' }
      : await proofElsewhere(this.#deps, id, name, options)
    if (reason) await this.#whileClosed(id, () => forgetFolder(this.#deps, id, reason))
  }

  /** A removal can spare the folder for a while, during which all copies stay. */
  #isSpared({ atMs, sparedMs }: Ended): boolean {
    if (!sparedMs) return false
    return !this.#hasPassed(sparedMs, atMs)
  }

  /** True while the user can still undo the closing, or the removal. */
  #canBeUndone(closedAtMs: number, removal: Ended | undefined): boolean {
    if (!this.#hasPassed(times.trashMs, closedAtMs)) return true
    return removal !== undefined && !this.#hasPassed(restorableMs(removal), removal.atMs)
  }

  #hasPassed(periodMs: number, sinceMs: number): boolean {
    return sinceMs <= this.#deps.pins.passed.expiredBeforeMs(periodMs)
  }

  /** Unpins the states of an ended folder, and moves its groups to the trash. */
  async #removeMembersCopies(id: string, options: Abortable): Promise<void> {
    const { records, pins } = this.#deps
    const pinned = requireConclusive(await records.pinned(id, options))
    for (const cid of pinned) await pins.unpin(CID.parse(cid), { ...options, isAutomatic: true })
    if (pinned.length > 0) await records.setPinned(id, [], options)
    await pins.pool.remove(id, options)
  }

  /** Runs `work` unless the folder has been opened again meanwhile, in which case its row is gone. */
  #whileClosed(id: string, work: () => Promise<unknown>): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#deps.table.get(prefix + id) !== undefined) await work()
    })
  }
}

/**
 * The reason why the local state may be released: fully replicated groups have it, or have another machine's state that
 * includes it. Otherwise undefined.
 */
async function proofElsewhere(
  deps: FoldersDeps,
  id: string,
  name: string,
  options: Abortable,
): Promise<Reason | undefined> {
  const { store, records, fetcher, membership, pins } = deps
  const keptRoot = lastLocalState(store.pins, id)
  if (!keptRoot) return { kind: 'leftover' }

  // First, ask whether every group (a list of blocks by which the folder is replicated) has enough proven copies.
  using set = pins.pool.open(id)
  await set.refresh(options)
  const areGroupsProven = await set.makesRedundant(options)
  const groupStates = await set.states(options)
  const provenByGroups: Reason = { kind: 'grouped', provers: proversOf(groupStates) }
  if (!areGroupsProven) return undefined

  // `set.covered` is the last state whose blocks were all found in the groups.
  if (set.covered?.equals(keptRoot)) return provenByGroups

  // Otherwise, look for an online machine whose state includes ours.
  const ownState = await readState(store, keptRoot, options)
  const definition = await records.get(name, options)
  const ids = definition?.ids ?? [id]
  const reads = await Promise.all(ids.map((id) => records.heads(id, options)))

  for (const { peer, root } of reads.flatMap(acceptPartial)) {
    const member = membership.member(peer)
    if (peer === membership.self || !member) continue

    // Its state is complete if the proven groups were made for that state.
    if (!isSubject(groupStates, root) || pins.awayMs(peer) > 0) continue

    await using session = fetcher.session(root, undefined, { ...options, hints: [member] })
    const theirState = await readState(session, root, options).catch(
      logged(deps.log, 'confirm a copy before a deletion', options.signal),
    )

    if (theirState && includes(theirState, ownState)) return provenByGroups
  }
  return undefined
}
