// The disks of a store, with their states and free space. The catalog keeps the entries of a missing or failed disk but
// hides them. The disk's blocks therefore stop counting as stored at once, however many there are, and count again when
// the disk returns.
//
// The *registry* is the list of added disks. It is stored in the catalog, with a copy in `disks.json`. A one-character
// *tag* identifies each disk.
import * as diskAdvice from '../../../advice/disks.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { Listeners } from '../../../base/listeners.ts'
import type { Log } from '../../../base/log.ts'
import { advise } from '../../../base/suggestions.ts'
import { Turns } from '../../../base/turns.ts'
import type { DiskSpace } from '../../../core/reserves.ts'
import { times } from '../../../core/times.ts'
import type { BlockFiles } from '../block-files.ts'
import type { Catalog } from '../catalog.ts'
import { StoreError } from '../errors.ts'
import { homeTag } from '../file-ids.ts'
import { type DiskDeps, type DiskState, StoreDisk } from './disk.ts'
import type { DiskHost, DiskPlace, DiskRecord, Registry } from './host.ts'
import { chooseDisk, sharesOf, totalOf } from './shares.ts'
import { blocksDirectory } from './system-host.ts'

export interface DiskStatus {
  path: string
  state: DiskState
  why?: string | undefined
  isHome: boolean
  /**
   * Whether the disk is meant to receive new blocks. Once there are added disks, this is true for the home directory
   * only if it was added as a disk too.
   */
  isInUse: boolean
  isRemoving: boolean
  /** The size limit that the user has set. */
  sizeBytes?: number | undefined
  usedBytes: number
  /**
   * The free space within the limit of `sizeBytes`; 0 for a disk that cannot be read. `totalBytes` follows the same
   * rules.
   */
  freeBytes: number
  totalBytes: number
  /** Other added paths on its file system. */
  sharesWith: string[]
}

export interface DisksDeps {
  catalog: Catalog
  host: DiskHost
  clock: Clock
  log: Log
}

export class Disks {
  readonly home: StoreDisk
  /** Notified when a disk's blocks become unreadable, and when they are readable again (`isBack`). */
  readonly outages: Listeners<{ isBack: boolean }>
  /** Called when the registry or the state of a disk has changed. */
  readonly changes: Listeners<void>
  readonly log: Log
  readonly #deps: DisksDeps
  readonly #diskDeps: DiskDeps
  readonly #byTag = new Map<string, StoreDisk>()
  #registry: Registry = { store: '', disks: [] }
  #checkedAtMs = Number.NEGATIVE_INFINITY
  readonly #changing = new Turns()

  constructor(deps: DisksDeps, homeFiles: BlockFiles) {
    const { host, clock, log } = deps
    this.#deps = deps
    this.log = log
    this.outages = new Listeners(log, 'the states of disks')
    this.changes = new Listeners(log, 'the list of disks')

    const onState: DiskDeps['onState'] = (disk, before) => this.#onState(disk, before)
    this.#diskDeps = { host, clock, log, store: () => this.#registry.store, onState }
    this.home = new StoreDisk(this.#diskDeps, { id: '', tag: homeTag, path: host.home }, homeFiles)
    this.#byTag.set(homeTag, this.home)
  }

  /** Loads the registry and checks the disks. It must finish before anything else uses the store. */
  async open(): Promise<void> {
    const { catalog, host } = this.#deps
    const stored = catalog.diskRegistry

    if (stored === undefined) {
      // The catalog is new. If it replaces a lost one, restore the registry from the copy.
      const copy = catalog.counts.blocks === 0 ? await host.loadCopy() : undefined
      if (copy) await this.change(() => copy)
    } else {
      await this.#applyRegistry(JSON.parse(stored) as Registry)

      // A crash between writing the registry and its copy may have left the copy outdated. An unreadable copy is
      // replaced too.
      const copy = await host.loadCopy().catch(() => undefined)
      const isOutdated = JSON.stringify(copy?.disks) !== JSON.stringify(this.#registry.disks)
      if (isOutdated) await this.#saveCopy()
    }

    await this.followSwaps()
  }

  get registry(): Readonly<Registry> {
    return this.#registry
  }

  /** False if no disk is added, so that the home directory holds all blocks. */
  get areUsed(): boolean {
    return this.#registry.disks.length > 0
  }

  /** The total capacity of the added disks, including missing ones; undefined if none is added. */
  get offeredBytes(): number | undefined {
    if (!this.areUsed) return undefined
    return this.#registry.disks.reduce((sum, disk) => sum + disk.offeredBytes, 0)
  }

  /** All disks, beginning with the home directory. */
  all(): StoreDisk[] {
    return [...this.#byTag.values()]
  }

  /** The paths of added disks, and the directories in them that hold the blocks. */
  places(): { path: string; directory: string }[] {
    const added = this.all().filter((disk) => disk !== this.home)
    return added.map(({ place }) => ({ path: place.path, directory: blocksDirectory(place) }))
  }

  byTag(tag: string): StoreDisk | undefined {
    return this.#byTag.get(tag)
  }

  recordOf({ place }: StoreDisk): DiskRecord | undefined {
    return this.#registry.disks.find(({ tag }) => tag === place.tag)
  }

  usedBytes({ place }: StoreDisk): number {
    return this.#deps.catalog.bytesOn(place.tag)
  }

  /**
   * The disks meant for new blocks, whether or not they work. That is the home directory if no added disk remains.
   * `removing` is the tag of a disk to leave out, by default the one whose removal is in progress.
   */
  assigned(removing: string | undefined = this.#registry.removing): StoreDisk[] {
    const staying = this.all().filter((disk) => this.recordOf(disk) && disk.place.tag !== removing)
    return staying.length > 0 ? staying : [this.home]
  }

  writable(removing?: string): StoreDisk[] {
    return this.assigned(removing).filter(({ state }) => state === 'ok')
  }

  /** The space of each of these disks. Disks on one file system divide its space among them. */
  shares(disks: readonly StoreDisk[], records: readonly DiskRecord[] = this.#registry.disks): Required<DiskSpace>[] {
    const usages = disks.map((disk) => ({
      volume: disk.volume,
      usedBytes: this.usedBytes(disk) + disk.pendingBytes,
      sizeBytes: records.find(({ tag }) => tag === disk.place.tag)?.sizeBytes,
    }))
    return sharesOf(usages)
  }

  /** The room for new blocks on the added disks that are writable; undefined if none is added. */
  async space({ mayBeOld = false }: { mayBeOld?: boolean } = {}): Promise<DiskSpace | undefined> {
    if (!this.areUsed) return undefined
    if (!mayBeOld) await this.check()
    return totalOf(this.shares(this.writable()))
  }

  async statuses(): Promise<DiskStatus[]> {
    await this.check()
    return this.lastStatuses()
  }

  /** The statuses as of the last check, which a peer with added disks makes every few seconds unless it is idle. */
  lastStatuses(): DiskStatus[] {
    const assigned = this.assigned()
    return this.all().map((disk) => this.#statusOf(disk, assigned))
  }

  #statusOf(disk: StoreDisk, assigned: readonly StoreDisk[]): DiskStatus {
    const { state, why, place, volume, isReadable } = disk
    const isHome = disk === this.home
    const share = isReadable ? this.shares([disk])[0] : undefined
    const inlineBytes = isHome ? this.#deps.catalog.counts.inlineBytes : 0
    const isOnSameVolume = (other: StoreDisk): boolean =>
      other !== disk && isReadable && other.isReadable && other.volume.device === volume.device

    return {
      path: place.path,
      state: isHome ? 'ok' : state,
      why,
      isHome,
      isInUse: assigned.includes(disk),
      isRemoving: this.#registry.removing === place.tag,
      sizeBytes: this.recordOf(disk)?.sizeBytes,
      usedBytes: this.usedBytes(disk) + inlineBytes,
      freeBytes: share?.freeBytes ?? 0,
      totalBytes: share?.totalBytes ?? 0,
      sharesWith: assigned.filter(isOnSameVolume).map((other) => other.place.path),
    }
  }

  /** Checks all disks, but waits only briefly for each, since one may hang. */
  async check(): Promise<void> {
    this.#checkedAtMs = this.#deps.clock.monotonicMs()
    await Promise.all(this.all().map((disk) => disk.checkBriefly()))
  }

  /** Updates the paths of missing disks that have swapped mount points, which can happen between boots. */
  async followSwaps(): Promise<void> {
    const missing = this.all().filter((disk) => disk !== this.home && disk.state === 'missing')
    if (missing.length < 2) return

    // Read the marker file at each missing disk's path, to see whether another missing disk is mounted there.
    for (const disk of missing) {
      // An unreadable marker is ignored here, because the disk's own check reports it.
      const marker = await this.#deps.host.marker(disk.place.path).catch(() => undefined)
      const mountedThere = missing.find(
        (other) => other !== disk && other.state === 'missing' && other.place.id === marker?.disk,
      )
      if (mountedThere) await this.move(mountedThere, disk.place.path)
    }
  }

  /** Records a disk's new path. If another disk was registered at that path, the two swap paths. */
  move(disk: StoreDisk, path: string): Promise<void> {
    const from = disk.place.path
    const moved = (record: DiskRecord): DiskRecord => {
      if (record.tag === disk.place.tag) return { ...record, path }
      if (record.path === path) return { ...record, path: from }
      return record
    }
    return this.change((registry) => ({ ...registry, disks: registry.disks.map(moved) }))
  }

  /** Chooses a disk for a file, and adds the file's size to the disk's `pendingBytes`. Throws STORE_FULL. */
  async claim(sizeBytes: number, except: ReadonlySet<StoreDisk>): Promise<StoreDisk> {
    const isSpaceStale = this.#deps.clock.monotonicMs() - this.#checkedAtMs > times.spaceKnownMs
    if (isSpaceStale) await this.check()

    // If no disk has room, measure them again and try once more.
    const choose = (): StoreDisk | undefined => this.#choose(sizeBytes, except)
    const disk = choose() ?? (await this.check().then(choose))
    if (disk) return disk

    const reasons = this.assigned().map(({ place, state }) => `${place.path} is ${stateWords[state]}`)
    const sentence = advise`no disk can take more blocks: ${reasons.join(', ')}; ${diskAdvice.makeRoom}`
    throw new StoreError('STORE_FULL', sentence, { retryable: true })
  }

  #choose(sizeBytes: number, except: ReadonlySet<StoreDisk>): StoreDisk | undefined {
    const candidates = this.writable().filter((disk) => !except.has(disk))
    const fastCandidates = candidates.filter(({ isSlow }) => !isSlow)
    return this.#chooseAmong(fastCandidates, sizeBytes) ?? this.#chooseAmong(candidates, sizeBytes)
  }

  /** True if a disk that is not slow has room for a file of this size. */
  hasPromptRoom(sizeBytes: number, except: ReadonlySet<StoreDisk>): boolean {
    const disks = this.writable().filter((disk) => !disk.isSlow && !except.has(disk))
    const owed = disks.map(({ owedBytes }) => owedBytes)
    return chooseDisk(this.shares(disks), owed, sizeBytes) !== undefined
  }

  /**
   * Chooses a disk, and reserves the file's space on it. Disks take turns in proportion to their free space:
   * `owedBytes` is how far a disk is behind its share of the writes, and the one furthest behind gets the file.
   */
  #chooseAmong(disks: readonly StoreDisk[], sizeBytes: number): StoreDisk | undefined {
    const owed = disks.map(({ owedBytes }) => owedBytes)
    const choice = chooseDisk(this.shares(disks), owed, sizeBytes)
    if (!choice) return undefined

    for (const [at, disk] of disks.entries()) disk.owedBytes = choice.owed[at]!
    const disk = disks[choice.index]!
    disk.pendingBytes += sizeBytes
    disk.volume = { ...disk.volume, freeBytes: Math.max(0, disk.volume.freeBytes - sizeBytes) }
    return disk
  }

  /** Changes the registry durably, one change at a time. */
  change(edit: (registry: Readonly<Registry>) => Registry): Promise<void> {
    return this.#changing.run(async () => {
      const registry = edit(this.#registry)
      await this.#deps.catalog.putDiskRegistry(JSON.stringify(registry))
      await this.#applyRegistry(registry)
      await this.#saveCopy()
      this.changes.emit()
    })
  }

  async #saveCopy(): Promise<void> {
    const { host, log } = this.#deps
    await host.saveCopy(this.#registry).catch((error) => log.warn(`cannot write disks.json: ${sentenceOf(error)}`))
  }

  async #applyRegistry(registry: Registry): Promise<void> {
    const records = registry.disks.filter(({ tag }) => tag !== homeTag)
    for (const { id, tag, path } of records) {
      if (!this.#byTag.has(tag)) this.#byTag.set(tag, new StoreDisk(this.#diskDeps, { id, tag, path }))
    }

    // Check the disks before the registry applies, so that no write finds a disk whose state is unknown.
    const check = ({ tag, path }: DiskPlace): Promise<void> => {
      const disk = this.#byTag.get(tag)!
      return disk.place.path === path ? disk.check() : disk.moveTo(path)
    }
    await Promise.all([this.home.check(), ...records.map(check)])
    this.#registry = registry

    const removed = this.all().filter((disk) => disk !== this.home && !this.recordOf(disk))
    for (const disk of removed) {
      this.#byTag.delete(disk.place.tag)
      this.#deps.catalog.absentDisks.delete(disk.place.tag)
    }
  }

  #onState(disk: StoreDisk, before: DiskState | undefined): void {
    const { catalog, log } = this.#deps
    const { place, state, why, isReadable } = disk
    if (this.#byTag.get(place.tag) !== disk) return

    const isFirstCheck = before === undefined
    if (state !== 'ok') log.warn(`the disk ${place.path} is ${stateWords[state]}: ${why}`)
    else if (!isFirstCheck) log.info(`the disk ${place.path} works again`)
    if (!isFirstCheck) this.changes.emit()

    const wasReadable = !catalog.absentDisks.has(place.tag)
    if (isReadable === wasReadable) return

    if (isReadable) catalog.absentDisks.delete(place.tag)
    else catalog.absentDisks.add(place.tag)
    if (isReadable || this.usedBytes(disk) > 0) this.outages.emit({ isBack: isReadable })
  }
}

/** Why a disk in this state has refused a block. A working (`ok`) disk refuses one only if it is full. */
export const stateWords: Record<DiskState, string> = {
  ok: 'full',
  readonly: 'read-only',
  missing: 'missing',
  failed: 'not working',
}
