// Runs one stage of a conversion; conversions.ts lists the stages and stores their progress. In a job, `ids` are the
// IDs of the plain folder, and `to` is the ID of the private one.
import { levelIn } from '../../network/rights/state.ts'
import { putClosedRow } from '../registry/closed-folders.ts'
import type { Definition } from '../registry/definitions.ts'
import { type ConversionDeps, deleteJob, type Job, type Obstacle } from './jobs.ts'
import { moveOver, openPlain } from './move.ts'
import type { PlainCopies } from './plain-copies.ts'
import { announce } from './prepare.ts'
import { Successor } from './successor.ts'

/** The next stage, or the obstacle for which the current one waits, or `abandoned` if the job has been deleted. */
type Outcome = Job['stage'] | Obstacle | 'abandoned'

interface Attempt {
  job: Job
  copies: PlainCopies
  signal: AbortSignal
  /** Called once an abandoned job has been deleted, with the plain folder's current definition. */
  onAbandoned: (definition: Definition | undefined) => void
}

export async function runStage(deps: ConversionDeps, attempt: Attempt): Promise<Outcome> {
  const { job, copies, signal } = attempt
  const current = await deps.private.current()
  const target = current.find(({ id }) => id === job.to)

  if (isRevoked(deps, job)) {
    // This machine's files and its plain state stay.
    const open = job.stage === 'preparing' ? undefined : openPlain(deps, job)
    if (open) await deps.plain.close(open.options.name)
    return 'done'
  }
  if (!target || target.access === 'none') return { waitingFor: 'access' }

  const successor = new Successor(deps, target, signal)
  if (job.stage === 'preparing') return await prepare(deps, attempt, successor)

  const definition = await target.records.get(target.name, { signal })
  if (definition?.isEnded) return await end(deps, job, successor)

  if (job.stage === 'moving') {
    await moveOver(deps, job, successor)
    return 'proving'
  }

  if (job.stage === 'proving') {
    const obstacle = await copies.releaseOwn(successor, signal)
    return obstacle ?? 'releasing'
  }

  // The stage is `releasing`.
  const obstacle = await copies.releaseGroups(successor, signal)
  return obstacle ?? (await cleanUp(deps, job, successor))
}

/** True if this machine's access to the private folder was revoked, as may happen while it is offline. */
function isRevoked(deps: ConversionDeps, { to }: Job): boolean {
  const { self } = deps.membership
  const { state } = deps.private.deps.ledger
  const wasReader = state.folders.get(to)?.readers.has(self) === true
  return wasReader && levelIn(state, to, self) === 'none'
}

/** The last step, after the plain copies have been released. */
async function cleanUp(deps: ConversionDeps, job: Job, successor: Successor): Promise<'done'> {
  const { target } = successor

  // If the user had closed the folder, close it again, but only once its copies are proven. It has no directory, so
  // closing it earlier would lose the writes that are not in a proven group.
  const open = target.folders.get(target.name)
  if (job.wasClosed && open && open.options.path === undefined) {
    const unproven = await successor.unproven()
    if (!unproven) await target.folders.close(target.name)
  }

  // Empty the cache of recently read blocks, where mounts may have left plain blocks of the folder.
  deps.store.cache.recent.shrinkTo(0)
  deps.headroom?.collect()
  return 'done'
}

/** Announces the conversion, unless that has been done or is no longer possible. */
async function prepare(
  deps: ConversionDeps,
  { job, signal, onAbandoned }: Attempt,
  successor: Successor,
): Promise<Outcome> {
  const { target } = successor
  const { records, plain, table } = deps
  const definition = await records.find(job.name, { signal })
  if (definition === 'unreached') return { waitingFor: 'move' }
  if (definition?.converted.some(({ to }) => to === job.to)) return 'moving'

  const isUnchanged = definition?.ids.join() === job.ids.join()
  if (isUnchanged && plain.guard.may('makePrivate')) {
    const obstacle = await announce(deps, successor, { job, known: definition, signal })
    return obstacle ?? 'moving'
  }

  // Abandon the conversion: the plain folder was removed, merged or converted by somebody else, or this machine is no
  // longer an admin.
  if (target.folders.get(target.name)) {
    if (plain.guard.may('removeFolder')) await target.folders.end(target.name, { signal })
    else await target.folders.close(target.name)
  }

  await successor.dropRoots()
  await deleteJob(table, job)
  onAbandoned(definition)
  return 'abandoned'
}

/**
 * Ends a conversion whose private folder has been removed. The plain folder goes to the trash like any removed one.
 */
async function end(deps: ConversionDeps, job: Job, successor: Successor): Promise<'done'> {
  const { plain, table, clock } = deps
  const open = openPlain(deps, job)
  const hasEnded = true
  if (open) await plain.close(open.options.name, { hasEnded })
  await table.write(job.ids.map((id) => putClosedRow(clock, { id, name: job.name }, hasEnded)))
  await successor.dropRoots()
  return 'done'
}
