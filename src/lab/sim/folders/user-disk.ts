// The disk of a simulated machine's user, which stays when the machine crashes. The real folder code runs on it. Each disk has the quirks
// of a real file system, and remembers what its user did, so that every change that the program reports can be checked against that.

import { sleep } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { Block, codecs } from '../../../core/block.ts'
import { isOutOfTheWay } from '../../../folders/disk/apply/aside-places.ts'
import { Disk } from '../../../folders/disk/disk.ts'
import { folderOf } from '../../../folders/disk/index/file-index.ts'
import { fatDisk, MemoryFiles } from './memory-files.ts'
import type { DiskDeps } from '../../../folders/disk/parts.ts'
import type { DiskOptions, Edit, FolderDisk, FolderState } from '../../../folders/types.ts'
import type { MachinePorts } from '../cluster.ts'
import { fork, pick } from '../random.ts'

export const sharedPath = '/shared'
const home = '/home'

const fileSystems = {
  ext4: {},
  exFAT: fatDisk,
  'HFS+': { foldsCase: true, unicode: 'rewritten' },
  FUSE: { remote: true, stableInodes: false, birthTimes: false },
} as const

/** What the users of all machines have written, by CID. `isPrivate`: with mode 0600. */
export type Writings = Map<string, { text: string; isPrivate: boolean }>

export class UserDisk {
  /** The directory of its folder. */
  readonly root: string
  readonly description: string
  /** Texts that must be in the folder or its versions: all but those that the user destroyed before they were reported. */
  readonly owed = new Set<string>()
  /** Reported changes that the user did not make. */
  readonly inventions: string[] = []
  /** How many reported changes were checked. */
  checked = 0
  /** Called before the program reports edits. What it returns gets their tags. */
  onEdits: ((state: FolderState, edits: readonly Edit[]) => Promise<(tags: (string | undefined)[]) => void>) | undefined
  readonly #files: MemoryFiles
  readonly #random: Random
  readonly #writings: Writings
  readonly #reported = new Set<string>()
  /** The paths that the user has vacated, and as `path text` those that were filled. */
  readonly #done = new Set<string>()
  #ports: MachinePorts

  /** `isPlain`: ext4 that loses no events and does not lie. */
  constructor(ports: MachinePorts, writings: Writings, { isPlain = false, root = sharedPath } = {}) {
    this.root = root
    const random = fork(ports.random)
    this.#random = random
    this.#ports = ports
    this.#writings = writings
    const [type, quirks] = pick(random, Object.entries(fileSystems).slice(0, isPlain ? 1 : undefined))
    const lostShare = isPlain ? 0 : pick(random, [0, 0, 0.3, 1])
    this.#files = new MemoryFiles({ clock: { nowMs: () => this.#ports.clock.nowMs() }, ...quirks })
    this.#files.losesEvent = () => random.unit() < lostShare
    this.#files.liesAbout = isPlain ? 'nothing' : pick(random, ['nothing', 'bytes'] as const)
    this.#files.makeFolder(home, pick(random, [1, 2]))
    // A disk without birth times is recognized by its files. No user touches this one.
    this.write('keep', `keep ${root}`, { isPrivate: false })
    this.description = `${type}, loses ${lostShare * 100} % of events, its sync lies about ${this.#files.liesAbout}`
  }

  get files(): MemoryFiles {
    return this.#files
  }

  get foldsCase(): boolean {
    return this.#files.capabilities.foldsCase
  }

  /** The CID of each file, and null for each directory. */
  get tree(): Map<string, string | null> {
    const entries = [...this.#files.nodes].filter(([path]) => path.startsWith(`${this.root}/`) && !isOutOfTheWay(path))
    return new Map(
      entries.map(([path, { kind, bytes }]) => [
        path.slice(this.root.length + 1).normalize(),
        kind === 'folder' ? null : cidOf(bytes),
      ]),
    )
  }

  /** By CID, the paths of the user's own files that the program has never reported. */
  get unreported(): Map<string, string> {
    const isUnreported = (text = ''): boolean => this.owed.has(text) && !this.#reported.has(text)
    const files = [...this.tree].filter(([, cid]) => isUnreported(this.#writings.get(cid ?? '')?.text))
    return new Map(files.map(([path, cid]) => [cid!, path]))
  }

  /** Only the program's writes fail. */
  set isFull(isFull: boolean) {
    this.#files.capacityBytes = isFull ? 0 : Number.POSITIVE_INFINITY
  }

  /** Takes an absolute path. */
  bytesAt(path: string): Uint8Array | undefined {
    return this.#files.bytesAt(path)
  }

  /** The machine has been started. */
  attach(ports: MachinePorts): void {
    this.#ports = ports
    this.#files.watchers.clear()
    ports.onPowerLoss(() => this.#files.losePower(this.#random))
  }

  write(path: string, text: string, { isPrivate }: { isPrivate: boolean }): boolean {
    if (!this.#mayHoldFile(path)) return false
    const bytes = Buffer.from(text)
    this.#writings.set(cidOf(bytes), { text, isPrivate: isPrivate && this.#files.capabilities.modes })
    this.#act(path, () => this.#files.put(this.#at(path), bytes, { mode: isPrivate ? 0o600 : 0o644 }))
    this.owed.add(text)
    return true
  }

  rename(from: string, to: string): boolean {
    const [node, target] = [from, to].map((path) => this.#files.nodeAt(this.#at(path)))
    if (!node || `${to}/`.startsWith(`${from}/`) || !this.#mayHoldFile(to) || (node.kind === 'folder' && target))
      return false
    const moved = [...this.tree].filter(([path]) => `${path}/`.toLowerCase().startsWith(`${from}/`.toLowerCase()))
    // Whoever renames the remnant of a crash has made it a file of their own.
    if (moved.some(([, cid]) => cid !== null && !this.#writings.has(cid))) return false
    this.#act(to, () => {
      this.#files.makeFoldersAbove(this.#at(to))
      this.#files.rename(this.#at(from), this.#at(to))
    })
    return true
  }

  /** With all that is in it. */
  remove(path: string): boolean {
    if (!this.#files.nodeAt(this.#at(path))) return false
    this.#act(path, () => this.#files.delete(this.#at(path)))
    return true
  }

  /** Returns a function that puts the disk back to how it is now. What the program had not reported is then lost by the user. */
  snapshot(): () => void {
    const restore = this.#files.snapshot()
    return () => {
      restore()
      for (const text of this.owed.difference(this.#reported)) this.owed.delete(text)
    }
  }

  async open(deps: Pick<DiskDeps, 'state' | 'store' | 'table'>, options: DiskOptions): Promise<FolderDisk> {
    const { clock, random, log } = this.#ports
    const { state } = deps
    const edit = state.edit.bind(state)
    state.edit = async (edits, how) => {
      const onTags = await this.onEdits?.(state, edits)
      const tags = await edit(edits, how)
      onTags?.(tags)
      for (const one of edits) this.#check(one)
      return tags
    }
    // The clock of a machine that has crashed stands still.
    const files = this.#files.process(() => sleep(clock, 1 + 4 * this.#random.unit()))
    // A change that the program has not seen yet moves with a directory that it renames.
    const rename: typeof files.rename = (from, to) => {
      const [before, after] = [from, to].map((path) => `${path.slice(this.root.length + 1)}/`) as [string, string]
      for (const done of [...this.#done]) if (done.startsWith(before)) this.#done.add(after + done.slice(before.length))
      return files.rename(from, to)
    }
    return await Disk.open({ ...deps, files: { ...files, rename }, home, asides: home, clock, random, log }, options)
  }

  #check({ path, now, copyOfMs }: Edit): void {
    if (now?.type === 'folder') return
    this.checked++
    if (!now) {
      if (!this.#done.has(path)) this.inventions.push(`the deletion of ${path}`)
      return
    }
    const written = this.#writings.get(`${now.cid}`)
    if (!written) return void this.inventions.push(`${now.sizeBytes} damaged bytes at ${path}`)
    this.#reported.add(written.text)
    this.owed.add(written.text)
    if (copyOfMs === undefined && !this.#done.has(`${path} ${now.cid}`))
      this.inventions.push(`'${written.text}' at ${path}`)
    if (now.type === 'file' && (now.mode & 0o111 || (written.isPrivate && now.mode !== 0o600)))
      this.inventions.push(`mode ${now.mode.toString(8)} of '${written.text}' at ${path}`)
  }

  /** What users do is durable at once: a file that a power cut damages is always one that the program wrote. */
  #act(path: string, change: () => void): void {
    const before = this.tree
    change()
    const after = this.tree
    for (const [each, cid] of after) {
      if (before.get(each) === cid) continue
      this.#done.add(`${each} ${cid}`)
      this.#files.sync(this.#at(each), 'nothing')
    }
    this.#files.sync(this.#at(path), 'nothing')
    for (const [each, cid] of before) {
      if (!after.has(each)) this.#done.add(each)
      const text = this.#writings.get(cid ?? '')?.text
      if (text && !this.#reported.has(text) && !after.values().some((other) => other === cid)) this.owed.delete(text)
    }
  }

  #at(path: string): string {
    return `${this.root}/${path}`
  }

  #mayHoldFile(path: string): boolean {
    for (let above = folderOf(path); above !== ''; above = folderOf(above))
      if (this.#files.nodeAt(this.#at(above))?.kind === 'file') return false
    return this.#files.nodeAt(this.#at(path))?.kind !== 'folder'
  }
}

const cids = new WeakMap<Uint8Array, string>()

function cidOf(bytes: Uint8Array): string {
  if (!cids.has(bytes)) cids.set(bytes, Block.of(codecs.raw, bytes).cid.toString())
  return cids.get(bytes)!
}
