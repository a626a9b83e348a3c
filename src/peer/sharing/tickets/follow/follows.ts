// The directories that this machine *follows*, that is, keeps equal to another person's link: adding, listing and
// removing them, and a worker for each. A *ticket* is the text that gives access to such a link.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import * as commands from '../../../../advice/commands.ts'
import type { Got } from '../../../../api/content.ts'
import type { FollowInfo } from '../../../../api/tickets.ts'
import type { Abortable } from '../../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../../base/errors.ts'
import type { Setback } from '../../../../base/setbacks.ts'
import { advise } from '../../../../base/suggestions.ts'
import { WorkerLoop } from '../../../../base/worker.ts'
import { describe, futurePath, readFolder } from '../../../../content/files/system/disk.ts'
import { isWithin } from '../../../../content/files/write/names.ts'
import { fetchingAndWriting } from '../../../../core/progress.ts'
import { timeOf } from '../../../../core/units.ts'
import { decodeGuestTicket, encodeGuestTicket } from '../../../../network/p2p/door/ticket.ts'
import { NodeError } from '../../../home/errors.ts'
import type { GuestGetOptions } from '../guest/get.ts'
import { storeNameOf } from '../guest/guest-store.ts'
import { localNameOf, requireApartFromHome, takenName } from '../guest/target.ts'
import { type GuestDeps, Visit } from '../guest/visit.ts'
import type { Shown } from '../messages.ts'
import { Followed, type FollowRow, hasMovedTo, isSnapshotTicket } from './followed.ts'
import { type FollowerDeps, LinkFollower } from './follower.ts'

export class Follows implements AsyncDisposable {
  readonly #deps: GuestDeps & FollowerDeps
  /** By path. */
  readonly #running = new Map<string, { follower: LinkFollower; loop: WorkerLoop }>()
  #mayStartWorkers = false

  constructor(deps: GuestDeps & FollowerDeps) {
    this.#deps = deps
  }

  /** From now on, `add` and `resume` start workers. */
  runInBackground(): void {
    this.#mayStartWorkers = true
  }

  async resume(): Promise<void> {
    for (const { path } of await this.#rows()) this.#startWorker(path)
  }

  /**
   * Resolves after the first update. If that fails, or throws an `IncompleteError`, the directory is still followed.
   */
  async add(ticket: string, options: GuestGetOptions): Promise<Got> {
    const { password, maxSize } = options
    if (maxSize !== undefined) throw new NodeError('REQUEST_INVALID', 'a followed directory cannot have a size limit')

    const { path, shown, ...link } = await this.prepare(ticket, options)
    await options.requirePlace?.(path)
    await this.#deps.home.make()

    const followed = this.#followedAt(path)
    const follower = new LinkFollower(this.#deps, followed, path)
    await this.#stopWorker(path)
    try {
      await this.#takeOverMoved({ path, source: link.source }, options)
      const copiedVersion = await this.#copiedVersionAt({ path, source: link.source }, options)
      await followed.begin({ ...link, path, password }, { signal: options.signal, copiedVersion })
      const got = await followed.update({
        repairs: true,
        signal: options.signal,
        onProgress: fetchingAndWriting(options.onProgress),
      })

      // The caller reports the result, unless it gets an error instead.
      const isIncomplete = followed.missing.listed.length > 0
      if (this.#mayStartWorkers || isIncomplete) follower.noteChecked(got)
      followed.missing.requireNone()

      const unchanged = { cid: shown.root.toString(), path, size: 0, seconds: 0, sources: {} }
      const { isSnapshot } = followed
      const foreign = [...followed.edits.paths, ...followed.foreign]
      return { ...(got ?? unchanged), ...(foreign.length > 0 && { foreign }), ...(isSnapshot && { snapshot: true }) }
    } finally {
      this.#startWorker(path, follower)
    }
  }

  /** If the directory was followed at another path, its records move along. */
  async #takeOverMoved({ path, source }: Pick<FollowRow, 'path' | 'source'>, options: Abortable): Promise<void> {
    const directory = join(this.directory, storeNameOf(path))
    if (await describe(directory)) return

    for (const row of await this.#rows()) {
      if (row.source !== source || !(await hasMovedTo(row, path))) continue

      await this.#stopWorker(row.path)
      return await this.#followedAt(row.path).moveTo(directory, options)
    }
  }

  /** If the directory is not followed yet, and is a copy of one that is, the version that both have. */
  async #copiedVersionAt(
    { path, source }: Pick<FollowRow, 'path' | 'source'>,
    options: Abortable,
  ): Promise<CID | undefined> {
    const rows = (await this.#rows()).filter((row) => row.source === source)
    if (rows.some((row) => row.path === path)) return undefined

    for (const row of rows) {
      const version = await this.#followedAt(row.path).versionCopiedTo(path, options).catch(unknownIfBusy)
      if (version) return version
    }
    return undefined
  }

  /** Asks the owner what the ticket shows, and chooses the directory. It changes nothing. */
  async prepare(
    ticket: string,
    options: GuestGetOptions,
  ): Promise<Pick<FollowRow, 'path' | 'ticket' | 'source'> & { shown: Shown }> {
    const { output, password } = options
    using visit = new Visit(this.#deps, ticket, password)
    const { shown } = await visit.look(options)
    if (!shown.isFolder)
      throw new NodeError('REQUEST_INVALID', 'only a directory can be followed, and this ticket is for a file')

    const path = output === undefined ? join(await futurePath('.'), localNameOf(shown)) : await futurePath(output)
    const source = `${visit.ticket.peer} ${shown.name}`
    await requireApartFromHome(this.#deps.home, path)

    const overlappingRow = (await this.#rows()).find((row) => isWithin(row.path, path) || isWithin(path, row.path))
    if (overlappingRow && (overlappingRow.path !== path || overlappingRow.source !== source))
      throw new NodeError(
        'REQUEST_INVALID',
        advise`'${overlappingRow.path}' follows a link already; '${commands.followRm(overlappingRow.path)}' ends that`,
      )

    // Two links of one owner may have the same title.
    const isSameLink =
      overlappingRow !== undefined && decodeGuestTicket(overlappingRow.ticket).secret === visit.ticket.secret
    if (output === undefined && !isSameLink && (await describe(path))) throw takenName(path)

    return { path, ticket: encodeGuestTicket(visit.ticket), source, shown }
  }

  async *list(): AsyncGenerator<FollowInfo> {
    for (const { path, ticket, bases, updatedMs } of await this.#rows()) {
      const standing = this.#running.get(path)?.follower.standing ?? { state: 'unchecked' }
      yield {
        path,
        cid: bases[0]?.toString() ?? null,
        updated: updatedMs === undefined ? null : timeOf(updatedMs),
        ...(isSnapshotTicket(ticket) && { snapshot: true }),
        ...standing,
      }
    }
  }

  /** Throws REF_NOT_FOUND. */
  async remove(given: string): Promise<{ path: string }> {
    const path = await futurePath(given)
    if (!(await describe(join(this.directory, storeNameOf(path)))))
      throw new NodeError('REF_NOT_FOUND', advise`'${given}' is not followed; '${commands.followLs()}' shows what is`)

    await this.#stopWorker(path)
    await this.#followedAt(path).remove()
    return { path }
  }

  /** For a caller that runs the steps itself. */
  followerOf(path: string): LinkFollower {
    return new LinkFollower(this.#deps, this.#followedAt(path), path)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#mayStartWorkers = false
    await Promise.all([...this.#running.keys()].map((path) => this.#stopWorker(path)))
  }

  get directory(): string {
    return this.#deps.home.at('follows')
  }

  #followedAt(path: string): Followed {
    return new Followed(this.#deps, join(this.directory, storeNameOf(path)))
  }

  /** A damaged row is reported and skipped, so that it cannot keep the peer from starting. */
  async #rows(): Promise<FollowRow[]> {
    const { log } = this.#deps
    const entries = (await describe(this.directory)) ? (await readFolder(this.directory)).entries : []

    const rows: FollowRow[] = []
    const setbacks: Setback[] = []
    for (const { name } of entries) {
      const directory = join(this.directory, name)
      try {
        const row = await new Followed(this.#deps, directory).row()
        if (row) rows.push(row)
      } catch (error) {
        log.warn(`${directory}: ${sentenceOf(error)}`)
        setbacks.push(damageIn(directory, error))
      }
    }

    log.setbacks?.report(this, setbacks)
    return rows
  }

  #startWorker(path: string, follower: LinkFollower = this.followerOf(path)): void {
    if (!this.#mayStartWorkers || this.#running.has(path)) return

    const { clock, log } = this.#deps
    const loop = new WorkerLoop({ worker: follower, clock, log })
    this.#running.set(path, { follower, loop })
    loop.start()
  }

  async #stopWorker(path: string): Promise<void> {
    const running = this.#running.get(path)
    this.#running.delete(path)
    await running?.loop.stop()
  }
}

/** A directory that is being updated is leaving the version that was copied. The copy then keeps its files. */
function unknownIfBusy(error: unknown): undefined {
  if (codeOf(error) !== 'HOME_BUSY') throw error
}

function damageIn(directory: string, error: unknown): Setback {
  const summary = 'a followed directory is not updated, because its stored state cannot be read'

  return {
    subject: `follow ${directory}`,
    what: `${summary}: ${sentenceOf(error)}`,
    mend: `delete ${directory}, and follow the ticket again; '${commands.followLs()}' then ends this report`,
    summary,
    cause: 'local',
  }
}
