// A simulated workload that tests version history, on machines that are rolled back to disk snapshots. Its users save
// files, sometimes in bursts, and restore earlier versions at random times. They also append words to a replicated
// name, which shows whether a rollback loses writes to records. No file is renamed or purged, so every version keeps
// its path.
//
// A dot identifies one write, and a file's tag lists the dots of the writes that made its content.
import { Block, codecs } from '../../../core/block.ts'
import { hasSeen, keyOfDot } from '../../../folders/map/entries.ts'
import { mapLimits } from '../../../folders/map/limits.ts'
import { parseTag } from '../../../folders/map/tags.ts'
import type { Dot, Vector } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { SharedState } from '../../../folders/state/state.ts'
import type { Edit } from '../../../folders/types.ts'
import { FolderMachines } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import { isCurrentIn, restoreAndCheck, rowOf } from './checks.ts'
import { GrowingName } from './name.ts'
import { type Moment, type SharedVersion, VersionRecord } from './record.ts'
import { Snapshots } from './snapshots.ts'
import type { HistoryView } from './view.ts'

const paths = ['a', 'b', 'c', 'd/a', 'd/b']
const burst = { saves: mapLimits.versionsLast + 12, everyMs: 450 }

/** What was known when a machine began to report edits, before its state applied them. */
interface ReportStart {
  moment: Moment
  vector: Vector
  /** Paths at which the folder had already replaced the version that was on this machine's disk. */
  overtakenPaths: ReadonlySet<string>
}

export class HistoryWorkload implements Workload, HistoryView {
  readonly stage: Stage
  readonly machines: FolderMachines
  /** The simulator's own log of all file versions, against which restores are checked. */
  readonly record: VersionRecord
  /** The replicated name to which users append words. */
  readonly name: GrowingName
  readonly snapshots: Snapshots
  /** By machine name, what the machine had when it was last observed: file versions, and words of `this.name`. */
  readonly kept = new Map<string, ReadonlySet<SharedVersion | string>>()
  readonly #shape: NonNullable<Shape['history']>
  readonly #textsByCid = new Map<string, string>()
  readonly #foldersBeingDecided = new Set<OpenFolder>()
  /** The remaining saves of the burst in `saveOften`. Undefined until the burst begins. */
  #savesLeft: number | undefined

  constructor(stage: Stage, shape: NonNullable<Shape['history']>) {
    const folder = { name: 'history', root: '/history', isPrivate: shape.isPrivate }
    this.stage = stage
    this.#shape = shape
    this.machines = new FolderMachines(fork(stage.random), {
      folder,
      roles: ['whole', 'whole', 'whole', 'whole', 'holder'],
    })
    this.record = new VersionRecord(shape.keepMs)
    this.name = new GrowingName(stage)
    this.snapshots = new Snapshots(this)
  }

  get realMs(): number {
    return this.stage.cluster.time.nowMs + this.stage.cluster.skippedMs
  }

  get isBusy(): boolean {
    return (this.#savesLeft ?? 0) > 0
  }

  folderAt({ run }: Peer): OpenFolder | undefined {
    return run?.program?.folderOf(this.machines.folder)
  }

  momentAt({ run }: Peer): Moment {
    return { realMs: this.realMs, clockMs: run?.clock.nowMs() ?? 0 }
  }

  async prepare(first: Peer): Promise<void> {
    const { folder } = this.machines
    await programOf(first).share(folder, 'whole', this.#shape.keepMs)

    const { peers, time } = this.stage.cluster
    const others = peers.slice(1).filter(({ name }) => this.machines.get(name).role !== 'holder')
    if (folder.isPrivate) {
      for (const { peer } of others) await programOf(first).peer.folders.grant(folder.name, peer)
    }
    for (const peer of others) await programOf(peer).open(folder, 'whole')

    for (const peer of peers) this.edit(peer)
    await new Promise<void>((resolve) => time.schedule(3_000, resolve))
    for (const peer of peers) this.snapshots.take(peer)
  }

  started(peer: Peer): void {
    this.machines.get(peer.name).disk.onEdits = (state, edits) => this.#beforeEdits(peer, state as SharedState, edits)
  }

  observe(members: readonly Peer[]): void {
    for (const peer of members) {
      const folder = this.folderAt(peer)
      const versions = folder ? this.record.all.filter((version) => hasVersion(folder, version)) : []
      this.kept.set(peer.name, new Set([...versions, ...this.name.storedAt(peer)]))

      if (folder?.disk.status().held) void this.#acceptOrRevertHeldFiles(peer, folder)
    }
  }

  step(awake: readonly Peer[]): void {
    const { random, ledger } = this.stage
    const roll = random.unit()
    if (roll < 0.7 || awake.length === 0) this.edit(pick(random, ledger.members()))
    else if (roll < 0.87) void this.name.add(pick(random, awake))
    else void restoreAndCheck(this, pick(random, awake), this.stage.judged)
  }

  edit(peer: Peer): void {
    const { random, history } = this.stage
    const path = pick(random, paths)
    if (!this.#mayEdit(peer)) return

    if (random.unit() < 0.8) {
      const text = this.#save(peer, path)
      history.end(history.begin(peer.name, `writes '${text}' to ${path}`))
    } else if (this.machines.get(peer.name).disk.remove(path)) {
      history.end(history.begin(peer.name, `deletes ${path}`))
    }
  }

  /** Saves one file more times than the folder keeps recent versions. Happens at most once in a run. */
  saveOften(peer: Peer): void {
    const { random, history, cluster } = this.stage
    if (this.#savesLeft !== undefined || !this.#mayEdit(peer)) return

    const path = pick(random, paths)
    history.event(`${peer.name} begins to save ${path} ${burst.saves} times`)
    this.#savesLeft = burst.saves

    const saveNext = (): void => {
      if (this.#mayEdit(peer)) this.#save(peer, path)
      this.#savesLeft!--
      if (this.isBusy) cluster.time.schedule(burst.everyMs, saveNext)
    }
    saveNext()
  }

  #mayEdit(peer: Peer): boolean {
    return this.machines.get(peer.name).role !== 'holder' && !this.snapshots.awaitsScan(peer)
  }

  #save({ name }: Peer, path: string): string {
    const text = `text ${String(this.#textsByCid.size + 1).padStart(3, '0')} of ${name}`
    this.#textsByCid.set(`${Block.of(codecs.raw, Buffer.from(text)).cid}`, text)
    this.machines.get(name).disk.write(path, text, { isPrivate: false })
    return text
  }

  /**
   * Called before a machine's state applies the edits from its disk. It logs which versions they replace, and returns
   * the function that the disk calls afterwards, which logs the new versions.
   */
  async #beforeEdits(
    peer: Peer,
    shared: SharedState,
    edits: readonly Edit[],
  ): Promise<(tags: (string | undefined)[]) => void> {
    const { vector } = shared.state
    const moment = this.momentAt(peer)

    const overtakenPaths = new Set<string>()
    for (const { path, before: oldTag } of edits.filter(({ isSuspect }) => !isSuspect)) {
      // The edit may end any version of this path that is current in the machine's state.
      const row = await rowOf(shared, path)
      this.record.changing(path, (version) => isCurrentIn(row, version), moment)

      // Editing a conflict copy replaces a version that is logged under the original path, so record a change there
      // too.
      const copies = this.record.tagged(oldTag).filter((version) => version.path !== path)
      for (const copy of copies) this.record.changing(copy.path, (version) => version === copy, moment)

      const wasDiskCurrent = row?.live.some(({ dot }) => isInTag(dot, oldTag))
      if (!wasDiskCurrent) overtakenPaths.add(path)
    }

    return (tags) => this.#recordApplied(peer, edits, tags, { moment, vector, overtakenPaths })
  }

  /** Records the versions that edits have created. `tags` has the new tag of each edit's file. */
  #recordApplied(peer: Peer, edits: readonly Edit[], tags: (string | undefined)[], start: ReportStart): void {
    const atMs = writeTimeOf(start.moment, this.momentAt(peer))

    for (const [at, edit] of edits.entries()) {
      const { path, now: item, before: oldTag } = edit
      // Skip suspect edits, whose files are held for the user to decide. They occur here because a save looks like
      // corruption if it coincides with the program setting the file's time.
      if (edit.isSuspect) continue

      // Deleting a file that the folder has already replaced does not change the folder.
      const isVoidDeletion = !item && start.overtakenPaths.has(path)
      if (!isVoidDeletion) this.snapshots.reported(peer, edit)

      const [replaced] = this.record.tagged(oldTag)
      if (item?.type !== 'file') continue
      const text = this.#textsByCid.get(`${item.cid}`)
      if (text) this.record.written({ path, cid: item.cid, text, atMs, replaced }, peer.name, tags[at]!, start.vector)
    }
  }

  async #acceptOrRevertHeldFiles(peer: Peer, folder: OpenFolder): Promise<void> {
    if (this.#foldersBeingDecided.has(folder) || folder.disk.status().state === 'scanning') return

    const decision = pick(this.stage.random, ['accept', 'revert'] as const)
    this.snapshots.deciding(peer, folder.disk.status().held!)
    this.#foldersBeingDecided.add(folder)
    await this.stage.users.call(peer, `runs ${decision}`, ({ folders }, options) =>
      folders[decision](folder.options.name, options),
    )
    this.#foldersBeingDecided.delete(folder)
  }
}

/** True if the folder's state has seen the version's write, and the machine stores its content. */
function hasVersion(folder: OpenFolder, { dot, cid }: SharedVersion): boolean {
  const { vector } = folder.state.state
  return hasSeen(vector, dot) && folder.store.has(cid)
}

function isInTag(dot: Dot, tag: string | undefined): boolean {
  if (!tag) return false
  return parseTag(tag).dots.has(keyOfDot(dot))
}

/** The time just after a write, by the machine's clock. Infinite if that clock jumped during the write. */
function writeTimeOf(before: Moment, after: Moment): number {
  const jumpMs = after.clockMs - before.clockMs - (after.realMs - before.realMs)
  return Math.abs(jumpMs) < 1 ? Math.ceil(after.clockMs) : Number.POSITIVE_INFINITY
}
