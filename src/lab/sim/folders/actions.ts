// User actions that expose the differences between file systems. All written files have the same size, so a scan must
// either read them or tell them apart by other metadata, such as timestamps and file IDs.

import type { Random } from '../../../base/random.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { pathIn } from '../../../folders/disk/fs/inspector.ts'
import { nameOf, parentOf } from '../../../folders/disk/index/file-index.ts'
import type { SimulatedTime } from '../clock.ts'
import { pick } from '../random.ts'
import type { UserDisk } from './user-disk.ts'

/** Names that some file systems confuse or refuse. A run uses only two of these sets, so that names collide often. */
const nameSets = [
  ['a', 'b'],
  ['note', 'Note', 'NOTE'],
  ['caf\u00e9', 'cafe\u0301'],
  ['\u00e9t\u00e9', 'e\u0301te\u0301', '\u00e9te\u0301'],
  ['\u00c5', 'A\u030a', '\u212b', '\u00e5'],
  ['\ud55c', '\u1112\u1161\u11ab'],
  ['ma\u00df', 'MASS', '\u03c3', '\u03c2'],
  ['x'.repeat(255), '\u5199'.repeat(90), '\u0436'.repeat(255)],
  ['why?', 'aux', 'end.'],
]
const openMsMax = 20_000

/** Performs one action. Returns its description, or false if the action was not possible. */
type Action = (disk: UserDisk) => string | false

export class UserActions {
  readonly #random: Random
  readonly #time: SimulatedTime
  readonly #names: string[]
  #writeCount = 0

  constructor(random: Random, time: SimulatedTime) {
    this.#random = random
    this.#time = time
    this.#names = ['d', ...pick(random, nameSets), ...pick(random, nameSets)]
  }

  step(disk: UserDisk): string | false {
    return pick(this.#random, this.#actions)(disk)
  }

  readonly #actions: Action[] = [
    (disk) => this.#write(disk, this.#newPath()),
    (disk) => this.#write(disk, this.#newPath()),
    (disk) => this.#write(disk, this.#pickExisting(disk, 'file')),
    (disk) => this.#rename(disk, this.#pickExisting(disk, 'file'), this.#newPath()),
    (disk) => this.#rename(disk, this.#pickExisting(disk, 'folder'), this.#newPath()),
    (disk) => this.#respell(disk, this.#pickExisting(disk)),
    (disk) => this.#remove(disk, this.#pickExisting(disk)),
    (disk) => this.#saveAtomically(disk, this.#pickExisting(disk, 'file')),
    (disk) => this.#unpack(disk, this.#newPath()),
    (disk) => this.#reuseId(disk, this.#pickExisting(disk, 'file')),
    (disk) => this.#open(disk, this.#pickExisting(disk, 'file')),
  ]

  #write(disk: UserDisk, path: string, mtimeMs?: number): string | false {
    const text = `text ${String(++this.#writeCount).padStart(5, '0')}`
    const isPrivate = this.#random.unit() < 0.2
    return disk.write(path, text, { isPrivate, mtimeMs }) && `writes '${text}' to ${path}`
  }

  #rename(disk: UserDisk, from: string, to: string): string | false {
    return disk.rename(from, to) && `renames ${from} to ${to}`
  }

  #remove(disk: UserDisk, path: string): string | false {
    return disk.remove(path) && `deletes ${path}`
  }

  #respell(disk: UserDisk, path: string): string | false {
    const name = nameOf(path)
    const forms = [name.toUpperCase(), name.toLowerCase(), name.normalize(), name.normalize('NFD')]
    return this.#rename(disk, path, pathIn(parentOf(path), pick(this.#random, forms)))
  }

  #saveAtomically(disk: UserDisk, path: string): string | false {
    const temporary = pathIn(parentOf(path), 'saving')
    return describeAll(this.#write(disk, temporary), this.#rename(disk, temporary, path))
  }

  /** Like unpacking an archive, creates files with adjacent IDs and the same timestamp. */
  #unpack(disk: UserDisk, directory: string): string | false {
    return describeAll(...['1', '2', '3'].map((name) => this.#write(disk, `${directory}/${name}`)))
  }

  /** Deletes a file, and creates another with the same size and timestamp. Some disks give it the same file ID too. */
  #reuseId(disk: UserDisk, path: string): string | false {
    const mtimeMs = disk.files.nodeAt(`${disk.root}/${path}`)?.mtimeMs
    const removed = this.#remove(disk, path)
    const written = this.#write(disk, pathIn(parentOf(path), `new ${this.#writeCount}`), mtimeMs)
    return describeAll(removed, written)
  }

  #open({ files, root }: UserDisk, path: string): string | false {
    const place = `${root}/${path}`
    const forMs = Math.round(this.#random.unit() * openMsMax)
    if (files.nodeAt(place)?.kind !== 'file') return false

    files.openFiles.add(place)
    this.#time.schedule(forMs, () => files.openFiles.delete(place))
    return `opens ${path} for ${forMs} ms`
  }

  #newPath(): string {
    const depth = pick(this.#random, [1, 2, 2])
    return Array.from({ length: depth }, () => pick(this.#random, this.#names)).join('/')
  }

  #pickExisting(disk: UserDisk, kind?: 'file' | 'folder'): string {
    const paths: string[] = []
    for (const [path, cid] of disk.tree) {
      if (path === 'keep' || isTemporary(path)) continue
      const found = cid ? 'file' : 'folder'
      if (kind === undefined || kind === found) paths.push(path)
    }
    return pick(this.#random, paths) ?? this.#newPath()
  }
}

/** Joins the descriptions of the actions that were possible. False if none was. */
const describeAll = (...done: (string | false)[]): string | false => done.filter(Boolean).join(', ') || false
