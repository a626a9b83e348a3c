// A simulated workload that tests version history, on machines that are rolled back to disk snapshots. Its users save
// files, sometimes in bursts, and restore earlier versions at random times. They also append words to a replicated
// name, which shows whether a rollback loses writes to records. No file is renamed or purged, so every version keeps
// its path.
import { Block, codecs } from '../../../core/block.ts'
import { hasSeen } from '../../../folders/map/entries.ts'
import { mapLimits } from '../../../folders/map/limits.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { SharedState } from '../../../folders/state/state.ts'
import { FolderMachines } from '../peer/machines.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Shape, Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'
import { restoreAndCheck } from './checks.ts'
import { EditObserver } from './edit-observer.ts'
import { GrowingName } from './name.ts'
import { type Moment, type SharedVersion, VersionRecord } from './record.ts'
import { Snapshots } from './snapshots.ts'
import type { HistoryView } from './view.ts'

const paths = ['a', 'b', 'c', 'd/a', 'd/b']
const burst = { saves: mapLimits.versionsLast + 12, everyMs: 450 }
/** Of the steps, 70% edit a file, 17% append to the name, and the rest restore a version. */
const stepRoll = { editBelow: 0.7, appendBelow: 0.87 }
/** The share of edits that save a file. The others delete one. */
const saveChance = 0.8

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
  readonly #observer: EditObserver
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
    this.#observer = new EditObserver({
      versions: this.record,
      snapshots: this.snapshots,
      textsByCid: this.#textsByCid,
      momentAt: (peer) => this.momentAt(peer),
    })
  }

  /** The true time in the simulation, including skipped periods. A machine's own clock may differ from it. */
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
    this.machines.get(peer.name).disk.onEdits = (state, edits) =>
      this.#observer.beforeEdits(peer, state as SharedState, edits)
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
    if (roll < stepRoll.editBelow || awake.length === 0) this.edit(pick(random, ledger.members()))
    else if (roll < stepRoll.appendBelow) void this.name.add(pick(random, awake))
    else void restoreAndCheck(this, pick(random, awake), this.stage.judged)
  }

  edit(peer: Peer): void {
    const { random } = this.stage
    const path = pick(random, paths)
    if (!this.#mayEdit(peer)) return

    if (random.unit() < saveChance) {
      const text = this.#save(peer, path)
      this.#log(peer, `writes '${text}' to ${path}`)
    } else if (this.machines.get(peer.name).disk.remove(path)) {
      this.#log(peer, `deletes ${path}`)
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

  /** Adds an operation that takes no time to the run's log of operations. */
  #log(peer: Peer, what: string): void {
    const { history } = this.stage
    history.end(history.begin(peer.name, what))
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
