// Makes plain folders private. An admin starts and announces a conversion; every machine that has a state of the folder
// then does its own part when it learns of the conversion, however late.
// The new private folder is the plain one's *successor*. An *obstacle* is what a conversion waits for.
// In a job, `ids` are the IDs of the plain folder, and `to` is the ID of the private one.
//
// Each machine stores a job that goes through these stages (docs/internals/architecture.md says why they are safe):
// 1. `preparing`, only on the admin's machine: fill the private folder and announce it.
// 2. `moving`: move this machine's state and directory to the private folder.
// 3. `proving`: wait until the encrypted copies are proven, and then release the plain state.
// 4. `releasing`: do the same for the plain groups. The job is then `done`.
import type { Abortable } from '../../base/abort.ts'
import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import { Turns } from '../../base/turns.ts'
import { runWorkers, type StepResult, WakeableWorker } from '../../base/worker.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Reporting } from '../../core/progress.ts'
import { counted } from '../../core/units.ts'
import { FoldersError, unknownFolder } from '../errors.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { closedRows } from '../registry/closed-folders.ts'
import type { Definition } from '../registry/definitions.ts'
import { lastLocalState } from '../state/roots.ts'
import { type ConversionDeps, type Job, type Obstacle, storedJobs, storeJob } from './jobs.ts'
import { conversionLimits } from './limits.ts'
import { openPlain } from './move.ts'
import { PlainCopies } from './plain-copies.ts'
import { copyFirst, futureReaders } from './prepare.ts'
import { runStage } from './stages.ts'

interface Conversion {
  job: Job
  /** False until the job has been written to the table. */
  isStored: boolean
  obstacle: Obstacle
  readonly copies: PlainCopies
  readonly turns: Turns
  /** Functions that unsubscribe from the plain folder's heads. */
  readonly stops: (() => void)[]
}

const isMoved = ({ stage }: Job): boolean => stage !== 'preparing' && stage !== 'moving'

const isObstacle = (outcome: Job['stage'] | Obstacle): outcome is Obstacle => typeof outcome === 'object'

function unsubscribe({ stops }: Conversion): void {
  for (const stop of stops.splice(0)) stop()
}

export class Conversions extends WakeableWorker implements AsyncDisposable {
  readonly name = 'conversions of folders'
  readonly #deps: ConversionDeps
  /** All conversions, including finished ones, by the ID of the private folder. */
  readonly #all = new Map<string, Conversion>()
  readonly #starting = new Turns()
  readonly #scope = new Scope()
  #hasReadRecords = false
  #attempts = 0

  constructor(deps: ConversionDeps) {
    super()
    this.#deps = deps
    for (const job of storedJobs(deps.table)) this.#add(job, { isStored: true })

    deps.plain.names.onConverted = (definition) => this.#addJobsFor(definition)
    this.#scope.defer(() => {
      for (const stop of [...this.#all.values()].flatMap(({ stops }) => stops)) stop()
    })
    this.#scope.defer(deps.private.deps.ledger.onChange(() => this.#hurry()))
    runWorkers(this.#scope, deps, [this])
  }

  get #unfinished(): Conversion[] {
    return [...this.#all.values()].filter(({ job }) => job.stage !== 'done')
  }

  /** The machines that a conversion would grant the folder to. */
  get readers(): PeerId[] {
    return futureReaders(this.#deps)
  }

  /**
   * What a conversion waits for, by the ID of the plain or the private folder. Undefined if nothing is left to do here.
   */
  obstacleOf(id: string): Obstacle | undefined {
    const conversion = this.#find(id)
    return conversion?.job.stage === 'done' ? undefined : conversion?.obstacle
  }

  /** The ID of the private folder that has taken the place of a plain one on this machine. */
  successorOf(id: string): string | undefined {
    const { job } = this.#find(id) ?? {}
    return job && isMoved(job) ? job.to : undefined
  }

  /**
   * The IDs of converted plain folders whose groups only wait to be released; the safety report counts the copies of
   * their private successors instead. Omits folders that are still open here, and those whose records cannot be read.
   */
  async replaced({ signal }: Abortable): Promise<string[]> {
    if (this.#deps.private.deps.ledger.state.folders.size === 0) return []

    const listed = await this.#deps.records.converted({ signal }).catch(() => {
      signal?.throwIfAborted()
      return []
    })
    const own = this.#unfinished.filter(({ job }) => isMoved(job)).flatMap(({ job }) => job.ids)
    return [...new Set([...own, ...listed])].filter((id) => !openPlain(this.#deps, { ids: [id] }))
  }

  /** True for a private folder whose plain predecessor is still open here and is shown in its place. */
  isHidden(id: string): boolean {
    const job = this.#all.get(id)?.job
    return job !== undefined && !isMoved(job) && openPlain(this.#deps, job) !== undefined
  }

  /**
   * Starts a conversion and returns the ID of the private folder. Once this has returned, the conversion continues in
   * the background. If it throws, the plain folder is unchanged. Throws ROLE_REFUSED, FOLDER_UNKNOWN, FOLDER_PAUSED and
   * DISK_FULL.
   */
  start(name: string, options: Reporting & { signal: AbortSignal }): Promise<string> {
    const { plain, records } = this.#deps
    return this.#starting.run(async () => {
      plain.guard.requireRight('makePrivate')

      const definition = await records.get(name, options)
      if (definition) this.#addJobsFor(definition)
      const plainId = plain.get(name)?.options.id ?? definition?.ids[0] ?? ''
      const conversion = this.#find(plainId)
      if (conversion && conversion.job.stage !== 'done') return conversion.job.to
      if (!definition || definition.isEnded) throw unknownFolder(name)

      const folder = await plain.attach(name, options.signal)
      folder.requireRunning()
      const isNameContested = definition.rivals.length > 0 || !definition.ids.includes(folder.options.id)
      if (isNameContested)
        throw new FoldersError('FOLDER_PAUSED', 'a folder of this name is being renamed; try again', {
          retryable: true,
        })

      await folder.mergeHeads(options.signal)
      return await this.#startJob(folder, definition, options)
    })
  }

  /** Makes the first private copy of a folder, and stores the job that continues from there. Returns the new ID. */
  async #startJob(
    folder: OpenFolder,
    { name, ids }: Definition,
    options: Reporting & { signal: AbortSignal },
  ): Promise<string> {
    let privateId = ''
    const commit = async ({ id }: { id: string }): Promise<void> => {
      const job: Job = { name, ids, to: id, stage: 'preparing', wasClosed: false }
      await storeJob(this.#deps.table, job)
      this.#add(job, { isStored: true })
      privateId = id
    }

    await copyFirst(this.#deps, folder, { ...options, commit })
    return privateId
  }

  /** Resumes a conversion that this machine had no part in, for example after the admin's machine was lost. */
  async resume({ id, name }: { id: string; name: string }, options: Abortable): Promise<void> {
    const definition = await this.#deps.records.get(name, options)
    if (definition) this.#addJobsFor(definition, id)
  }

  /**
   * True while the staged commits of a converted folder may be the only copy. Undefined if the folder has not been
   * converted.
   */
  async needsStaged(id: string, name: string, options: Abortable): Promise<boolean | undefined> {
    const definition = this.#find(id) ? undefined : await this.#deps.records.get(name, options)
    if (definition) this.#addJobsFor(definition, id)

    const stage = this.#find(id)?.job.stage
    if (stage === undefined || stage === 'preparing') return undefined
    return stage !== 'done'
  }

  /**
   * Advances a conversion until this machine uses the private folder, or returns the obstacle. Throws the stages'
   * errors.
   */
  async move(id: string, signal: AbortSignal): Promise<Obstacle | undefined> {
    const conversion = this.#find(id)
    if (!conversion || isMoved(conversion.job)) return undefined

    await this.#advance(conversion, signal, isMoved)

    const isAbandoned = this.#find(id) !== conversion
    if (isAbandoned || isMoved(conversion.job)) return undefined
    return conversion.obstacle
  }

  /** Advances a conversion as far as possible. An error is recorded as its obstacle instead of being thrown. */
  async finish(id: string, signal: AbortSignal): Promise<void> {
    const conversion = this.#find(id)
    if (!conversion) return
    await this.#advance(conversion, signal, ({ stage }) => stage === 'done').catch((error: unknown) => {
      signal.throwIfAborted()
      this.#deps.log.debug(`making '${conversion.job.name}' private has to wait: ${sentenceOf(error)}`)
    })
  }

  status(): string {
    return `${counted(this.#unfinished.length, 'folder is', 'folders are')} being made private`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { plain, records, table } = this.#deps

    // On the first step, read the records of all open and closed folders. A conversion may have been announced before
    // this worker subscribed, and nothing else reads a closed folder's record.
    if (!this.#hasReadRecords) {
      const open = plain.all().map(({ options }) => options)
      for (const { name } of [...open, ...closedRows(table)]) {
        const definition = await records.get(name, { signal })
        if (definition) this.#addJobsFor(definition)
      }
      this.#hasReadRecords = true
    }

    for (const { job } of this.#unfinished) await this.finish(job.to, signal)

    const { retry, search } = conversionLimits
    if (this.#unfinished.length === 0) return { next: 'later', delayMs: search.mostMs }
    this.#attempts++
    return { next: 'later', delayMs: backOffMs(this.#attempts, retry) }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }

  /** Finds a conversion by the ID of its private or plain folder, preferring an unfinished one. */
  #find(id: string): Conversion | undefined {
    const hasPlainId = ({ job }: Conversion): boolean => job.ids.includes(id)
    return this.#all.get(id) ?? this.#unfinished.find(hasPlainId) ?? this.#all.values().find(hasPlainId)
  }

  #hurry(): void {
    this.#attempts = 0
    if (this.#unfinished.length > 0) this.wake()
  }

  #add(job: Job, { isStored }: { isStored: boolean }): Conversion {
    const stops = job.stage === 'done' ? [] : job.ids.map((id) => this.#deps.records.onHead(id, () => this.#hurry()))
    const obstacle: Obstacle = { waitingFor: isMoved(job) ? 'copies' : 'move' }
    const conversion = { job, isStored, obstacle, copies: new PlainCopies(this.#deps, job), turns: new Turns(), stops }
    this.#all.set(job.to, conversion)
    this.#hurry()
    return conversion
  }

  /**
   * Adds a job for each announced conversion that affects this machine. `requestedId`: the plain or private ID of a
   * folder that gets a job even if this machine has none of its data.
   */
  #addJobsFor({ name, converted }: Definition, requestedId = ''): void {
    for (const { ids, to } of converted) {
      const isOpen = openPlain(this.#deps, { ids }) !== undefined
      const hasClosedState = !isOpen && ids.some((id) => lastLocalState(this.#deps.store.pins, id))
      const isRequested = to === requestedId || ids.includes(requestedId)
      if (!isRequested && !isOpen && !hasClosedState) continue

      const hasJob = ids.some((id) => this.#find(id))
      if (hasJob) continue

      // The folder does not count as closed if the user has opened its successor meanwhile.
      const wasClosed = hasClosedState && !this.#isPrivateOpen(to, name)
      this.#add({ name, ids, to, stage: 'moving', wasClosed }, { isStored: false })
    }
  }

  #isPrivateOpen(privateId: string, name: string): boolean {
    return this.#deps.private.all().some(({ id, folders }) => id === privateId && folders.get(name))
  }

  /** True once the stage `preparing` has given the conversion up. */
  #isAbandoned(conversion: Conversion): boolean {
    return this.#all.get(conversion.job.to) !== conversion
  }

  /** Runs stage after stage until `isEnough` holds or a stage meets an obstacle, which is then recorded. */
  #advance(conversion: Conversion, signal: AbortSignal, isEnough: (job: Job) => boolean): Promise<void> {
    const onAbandoned = (definition: Definition | undefined): void => {
      unsubscribe(conversion)
      this.#all.delete(conversion.job.to)
      if (definition) this.#addJobsFor(definition)
    }

    return conversion.turns.run(async () => {
      try {
        if (!conversion.isStored) await this.#store(conversion, conversion.job.stage)
        while (!isEnough(conversion.job) && !this.#isAbandoned(conversion)) {
          signal.throwIfAborted()
          const { job, copies } = conversion
          const next = await runStage(this.#deps, { job, copies, signal, onAbandoned })
          if (next === 'abandoned') return
          if (isObstacle(next)) {
            conversion.obstacle = next
            return
          }

          conversion.obstacle = { waitingFor: next === 'moving' ? 'move' : 'copies' }
          await this.#store(conversion, next)
        }
      } catch (error) {
        if (!signal.aborted)
          conversion.obstacle = { waitingFor: conversion.obstacle.waitingFor, why: sentenceOf(error) }
        throw error
      }
    })
  }

  async #store(conversion: Conversion, stage: Job['stage']): Promise<void> {
    await storeJob(this.#deps.table, { ...conversion.job, stage })
    conversion.job = { ...conversion.job, stage }
    conversion.isStored = true
    if (stage === 'done') unsubscribe(conversion)
  }
}
