// A simulated user's disk, which survives crashes of its machine and has the quirks of a real file system. The real
// sync engine runs on it. Each change that the engine reports to the folder's state is checked against a log of the
// user's actions.
//
// Every file that a user writes has a text, by which it is tracked. The checkers read two results: `owed` has the texts
// that the folder must not lose, and `inventions` the changes that the engine has reported although no user made them.

import { sleep } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { Block, codecs } from '../../../core/block.ts'
import { isAsidePath } from '../../../folders/disk/apply/aside-places.ts'
import { Disk } from '../../../folders/disk/disk.ts'
import type { UserFiles } from '../../../folders/disk/fs/user-files.ts'
import { parentOf } from '../../../folders/disk/index/file-index.ts'
import type { DiskDeps } from '../../../folders/disk/parts.ts'
import type { DiskOptions, Edit, FolderDisk, FolderState } from '../../../folders/types.ts'
import type { MachinePorts } from '../cluster.ts'
import { fork, pick } from '../random.ts'
import { MemoryFiles } from './memory-files.ts'
import { ideal, type PersonalityName, personalities } from './personalities.ts'

export const sharedPath = '/shared'
const home = '/home'

/** The file systems to choose from. Repeated ones are twice as likely. */
const fileSystemChoices: PersonalityName[] = [
  'ext4',
  'ext4',
  'APFS',
  'APFS',
  'NTFS',
  'NTFS',
  'exFAT',
  'exFAT',
  'HFS+',
  'FUSE',
]

type Ports = Pick<MachinePorts, 'clock' | 'random' | 'log'>

interface UserDiskOptions {
  /** The disk loses no events and honors syncs. Its file system is `ideal` unless `personality` is given. */
  isPlain?: boolean
  personality?: PersonalityName | undefined
  root?: string
}

/** What the users of all machines have written, by CID. `isPrivate`: with mode 0600. */
export type Writings = Map<string, { text: string; isPrivate: boolean }>

/** Called before the program reports edits. It returns a callback for the version tags that the files then get. */
type EditsListener = (state: FolderState, edits: readonly Edit[]) => Promise<TagsListener>
type TagsListener = (tags: (string | undefined)[]) => void

export class UserDisk {
  /** The path of the shared directory. */
  readonly root: string
  readonly personality: PersonalityName | undefined
  readonly description: string
  /**
   * The file contents that the folder must keep, as files or as versions. Content that the user overwrote or deleted
   * before the sync engine reported it is left out.
   */
  readonly owed = new Set<string>()
  /** Reported changes that the user did not make. */
  readonly inventions: string[] = []
  /** How many reported changes were checked. */
  checked = 0
  onEdits: EditsListener | undefined
  /**
   * While set, the program's calls wait for it before they reach the disk, and again before they return. It gets their
   * paths below `root`, and resolves when the call may go on.
   */
  lag: ((paths: string[]) => Promise<void>) | undefined
  readonly #files: MemoryFiles
  readonly #random: Random
  readonly #writings: Writings
  /** The texts that the engine has reported to the folder's state. */
  readonly #reportedTexts = new Set<string>()
  /** The user's actions: `path` for a removal, and `path cid` for a write. */
  readonly #userActions = new Set<string>()
  #ports: Ports

  constructor(
    ports: Ports,
    writings: Writings,
    { isPlain = false, personality, root = sharedPath }: UserDiskOptions = {},
  ) {
    this.root = root
    const random = fork(ports.random)
    this.#random = random
    this.#ports = ports
    this.#writings = writings

    // Undefined stands for the ideal file system.
    const candidates = isPlain ? [undefined] : fileSystemChoices
    this.personality = personality ?? pick(random, candidates)
    const lostShare = isPlain ? 0 : pick(random, [0, 0, 0.3, 1])
    this.#files = new MemoryFiles({
      clock: { nowMs: () => this.#ports.clock.nowMs() },
      personality: this.personality ? personalities[this.personality] : ideal,
    })
    this.#files.losesEvent = () => random.unit() < lostShare
    this.#files.liesAbout = isPlain ? 'nothing' : pick(random, ['nothing', 'bytes'] as const)

    // In half of the runs, the home directory is on another device than the shared one.
    const homeDevice = pick(random, [1, 2])
    this.#files.makeFolder(home, homeDevice)

    // Create a file that no user action changes. On a disk without birth times, the sync engine needs such a file to
    // recognize the disk.
    this.write('keep', `keep ${root}`, { isPrivate: false })

    const fileSystem = this.personality ?? 'an ideal disk'
    this.description = `${fileSystem}, loses ${lostShare * 100} % of watcher events, fsync skips ${this.#files.liesAbout}`
  }

  get files(): MemoryFiles {
    return this.#files
  }

  /** The path in NFC if this disk treats the Unicode forms of a name as equal; otherwise the unchanged path. */
  normalized(path: string): string {
    return this.#files.capabilities.unicode === 'distinct' ? path : path.normalize()
  }

  /** The CID of each file, and null for each directory, by `normalized` path. */
  get tree(): Map<string, string | null> {
    const tree = new Map<string, string | null>()
    for (const [path, { kind, bytes }] of this.#files.nodes) {
      if (!path.startsWith(`${this.root}/`) || isAsidePath(path)) continue
      tree.set(this.#relative(path), kind === 'folder' ? null : cidOf(bytes))
    }
    return tree
  }

  /** By CID, the paths of the user's own files that the program has never reported. */
  get unreported(): Map<string, string> {
    const pathsByCid = new Map<string, string>()
    for (const [path, cid] of this.tree) {
      const text = this.#textOf(cid)
      if (text && this.owed.has(text) && !this.#reportedTexts.has(text)) pathsByCid.set(cid!, path)
    }
    return pathsByCid
  }

  /** A full disk fails only the program's writes, not the user's. */
  set isFull(isFull: boolean) {
    this.#files.capacityBytes = isFull ? 0 : Number.POSITIVE_INFINITY
  }

  /** The content of the file at an absolute path. */
  bytesAt(path: string): Uint8Array | undefined {
    return this.#files.bytesAt(path)
  }

  /** Connects the disk to the machine's clock and power supply. Call this at each start of its program. */
  attach(ports: MachinePorts): void {
    this.#ports = ports
    this.#files.watchers.clear()
    ports.onPowerLoss(() => this.#files.losePower(this.#random))
  }

  write(
    path: string,
    text: string,
    { isPrivate, mtimeMs }: { isPrivate: boolean; mtimeMs?: number | undefined },
  ): boolean {
    if (!this.#mayCreate(path) || this.#files.nodeAt(this.#absolute(path))?.kind === 'folder') return false

    const bytes = Buffer.from(text)
    this.#writings.set(cidOf(bytes), { text, isPrivate: isPrivate && this.#files.capabilities.modes })
    this.#applyUserChange(path, () => {
      this.#files.put(this.#absolute(path), bytes, { mode: isPrivate ? 0o600 : 0o644 })
      if (mtimeMs !== undefined) this.#files.setAttributes(this.#absolute(path), { mtimeMs })
    })
    this.owed.add(text)
    return true
  }

  rename(from: string, to: string): boolean {
    if (!this.#mayRename(from, to)) return false

    this.#applyUserChange(to, () => {
      this.#files.makeFoldersAbove(this.#absolute(to))
      this.#files.rename(this.#absolute(from), this.#absolute(to))
    })
    return true
  }

  /** Removes a path recursively. */
  remove(path: string): boolean {
    if (!this.#files.nodeAt(this.#absolute(path)) || this.#files.isLocked(this.#absolute(path))) return false
    this.#applyUserChange(path, () => this.#files.delete(this.#absolute(path)))
    return true
  }

  /**
   * Returns a function that restores the disk's current state. After the restore, unreported texts are no longer
   * `owed`.
   */
  snapshot(): () => void {
    const restore = this.#files.snapshot()
    return () => {
      restore()
      for (const text of this.owed.difference(this.#reportedTexts)) this.owed.delete(text)
    }
  }

  /** Opens the sync engine on this disk. Wraps `state.edit`, so that every edit that the engine reports is checked. */
  async open(deps: Pick<DiskDeps, 'state' | 'store' | 'table'>, options: DiskOptions): Promise<FolderDisk> {
    const { clock, random, log } = this.#ports
    const { state } = deps
    const edit = state.edit.bind(state)
    state.edit = async (edits, how) => {
      const onTags = await this.onEdits?.(state, edits)
      const tags = await edit(edits, how)
      onTags?.(tags)
      for (const reported of edits) this.#checkReportedEdit(reported)
      return tags
    }

    // Each change waits for a timer, so none completes after a crash has stopped the clock.
    const files = this.#lagging(this.#files.process(() => sleep(clock, 1 + 4 * this.#random.unit())))

    const rename: typeof files.rename = (from, to) => {
      this.#copyUserActions(from, to)
      return files.rename(from, to)
    }

    return await Disk.open(
      { ...deps, files: { ...files, rename }, home, replacedFilesPath: home, clock, random, log },
      options,
    )
  }

  /** Makes the calls that examine or sync files wait for `lag`. */
  #lagging(files: UserFiles): UserFiles {
    const lagged = <A extends unknown[], R>(call: (...given: A) => Promise<R>) => {
      return (...given: A): Promise<R> => {
        const { lag } = this
        if (!lag) return call(...given)

        const places = given.flat().filter((each) => typeof each === 'string')
        const paths = places.map((place) => this.#relative(place))
        return lag(paths)
          .then(() => call(...given))
          .finally(() => lag(paths))
      }
    }

    return {
      ...files,
      stat: lagged(files.stat),
      statAll: lagged(files.statAll),
      list: lagged(files.list),
      add: lagged(files.add),
      addAll: lagged(files.addAll),
      sync: lagged(files.sync),
      syncAll: lagged(files.syncAll),
    }
  }

  /**
   * When the program renames a directory, the user's unreported changes in it move too. This copies the user's logged
   * actions to the new paths, so that `#checkReportedEdit` accepts reports of them there.
   */
  #copyUserActions(from: string, to: string): void {
    const oldPrefix = `${this.#relative(from)}/`
    const newPrefix = `${this.#relative(to)}/`
    const moved = [...this.#userActions].filter((action) => action.startsWith(oldPrefix))
    for (const action of moved) this.#userActions.add(newPrefix + action.slice(oldPrefix.length))
  }

  #checkReportedEdit({ path: stored, now: item, copyOfMs }: Edit): void {
    const path = this.normalized(stored)
    if (item?.type === 'folder') return
    this.checked++

    if (!item) {
      if (!this.#userActions.has(path)) this.inventions.push(`the deletion of ${path}`)
      return
    }

    const written = this.#writings.get(`${item.cid}`)
    if (!written) {
      this.inventions.push(`${item.sizeBytes} damaged bytes at ${path}`)
      return
    }

    this.#reportedTexts.add(written.text)
    this.owed.add(written.text)

    // The engine creates conflict copies itself, so they need no action of the user.
    const isConflictCopy = copyOfMs !== undefined
    const isExplained = isConflictCopy || this.#userActions.has(`${path} ${item.cid}`)
    if (!isExplained) this.inventions.push(`'${written.text}' at ${path}`)

    if (item.type !== 'file') return
    const isExecutable = (item.mode & 0o111) !== 0
    const isExposed = written.isPrivate && item.mode !== 0o600
    if (isExecutable || isExposed) this.inventions.push(`mode ${item.mode.toString(8)} of '${written.text}' at ${path}`)
  }

  /** Applies and records a user's change. It is durable at once, so a power cut damages only the program's writes. */
  #applyUserChange(path: string, change: () => void): void {
    const before = this.tree
    change()
    const after = this.tree

    for (const [entryPath, cid] of after) {
      if (before.get(entryPath) === cid) continue
      this.#userActions.add(`${entryPath} ${cid}`)
      this.#makeDurable(entryPath)
    }
    this.#makeDurable(path)

    this.#logRemovals(before, after)
  }

  /** Syncs a path honestly, even on a disk that otherwise only pretends to. */
  #makeDurable(path: string): void {
    const liesAbout = 'nothing'
    this.#files.sync(this.#absolute(path), liesAbout)
  }

  /** Logs the paths that a change has removed. A text that is gone before the engine has reported it is not owed. */
  #logRemovals(before: UserDisk['tree'], after: UserDisk['tree']): void {
    for (const [path, cid] of before) {
      if (!after.has(path)) this.#userActions.add(path)

      const text = this.#textOf(cid)
      if (!text || this.#reportedTexts.has(text)) continue
      const isStillThere = after.values().some((other) => other === cid)
      if (!isStillThere) this.owed.delete(text)
    }
  }

  /** The text of an entry of `tree`. Undefined for a directory, and for content that no user has written. */
  #textOf(cid: string | null): string | undefined {
    return cid === null ? undefined : this.#writings.get(cid)?.text
  }

  #absolute(path: string): string {
    return `${this.root}/${path}`
  }

  /** The `normalized` path below the shared directory. */
  #relative(absolutePath: string): string {
    return this.normalized(absolutePath.slice(this.root.length + 1))
  }

  #mayRename(from: string, to: string): boolean {
    const node = this.#files.nodeAt(this.#absolute(from))
    const target = this.#files.nodeAt(this.#absolute(to))
    const isBelowSource = (path: string): boolean => this.#files.keyOf(path).startsWith(this.#files.keyOf(`${from}/`))
    if (!node || from === to) return false
    if (isBelowSource(to) || !this.#mayCreate(to)) return false

    const replacesOther = target !== undefined && target !== node
    if (replacesOther && (node.kind === 'folder' || target.kind === 'folder')) return false
    if (this.#files.isLocked(this.#absolute(from)) || this.#files.isLocked(this.#absolute(to))) return false

    // Refuse to move a file that a power cut has damaged. The rename would make the damaged content look like a file
    // that the user created.
    const moved = [...this.tree].filter(([path]) => isBelowSource(`${path}/`))
    const movesDamagedFile = moved.some(([, cid]) => cid !== null && !this.#writings.has(cid))
    return !movesDamagedFile
  }

  #mayCreate(path: string): boolean {
    for (let above = parentOf(path); above !== ''; above = parentOf(above)) {
      if (this.#files.nodeAt(this.#absolute(above))?.kind === 'file') return false
    }
    return !path.split('/').some((name) => this.#files.personality.refusalOf(name))
  }
}

const cids = new WeakMap<Uint8Array, string>()

function cidOf(bytes: Uint8Array): string {
  if (!cids.has(bytes)) cids.set(bytes, Block.of(codecs.raw, bytes).cid.toString())
  return cids.get(bytes)!
}
