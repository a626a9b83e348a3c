// Reads a git directory from a folder's map: refs, reflogs and loose commits. It never runs git or touches the disk.
//
// The map is the folder's tree of names. It has one row for each name, and `below` leads to a directory's contents.
// "Shown" items are those that currently exist, as opposed to earlier versions.
import type { CID } from 'multiformats/cid'
import { folderLimits } from '../limits.ts'
import { machineOfCopy, originalOf } from '../map/conflict-names.ts'
import { machineOf } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import { isShown, type Shown, shownIn } from '../map/shown.ts'
import { tagOf } from '../map/tags.ts'
import type { Directory, Row } from '../map/types.ts'
import type { Item } from '../types.ts'

/** The whole content of a loose ref: an object ID. */
const looseRef = /^([0-9a-f]{40,64})\s*$/
/** A line of `packed-refs`: an object ID and a ref name. */
const packedRefLine = /^([0-9a-f]{40,64}) (refs\/.+)$/gm
/** The start of a reflog entry. It captures the new object ID, which follows the old one. */
const reflogTarget = /^[0-9a-f]+ ([0-9a-f]{40,64}) /gm
/** The start of a reflog entry. It captures the old and the new object ID. */
const reflogMove = /^([0-9a-f]+) ([0-9a-f]+) /gm
/** The start of a commit object: its header, its tree, and the lines of its parents, which are captured. */
const commitStart = /^commit \d+.tree \w+\n((?:parent \w+\n)*)/

export interface GitFile {
  /** Relative to the git directory. */
  path: string
  item: Extract<Item, { type: 'file' }>
  /** Identifies this version of the file in an edit. */
  tag: string
  /** The ID under which a machine wrote this entry. */
  writer: string
  /** The machine that wrote the content. */
  machine: string
  atMs: number
}

export interface RepositoryDeps {
  nodes: Nodes
  read: (content: { cid: CID; sizeBytes: number }) => Promise<Buffer>
}

/**
 * Yields the git directories that differ between two states, with their path prefixes. They are recognized by their
 * entries, since in bare repositories and submodules the git directory is not named `.git`.
 */
export async function* changedRepositories(
  nodes: Nodes,
  before: Directory | undefined,
  now: Directory | undefined,
  prefix = '',
): AsyncGenerator<[prefix: string, directory: Directory]> {
  if (!now) return

  // A git directory has at least two subdirectories: `objects` and `refs`.
  const subdirectoryCount = now.items - now.files
  const isUnchanged = now.names.equals(before?.names)
  if (subdirectoryCount < 2 || isUnchanged) return

  const markerNames = ['HEAD', 'objects', 'refs']
  const markerRows = await nodes.rowsOf(now.names, markerNames)
  const isGitDirectory = markerNames.every((name) => isShown(markerRows.get(name)))
  if (isGitDirectory) yield [prefix, now]

  for await (const rows of nodes.differences(before?.names, now.names)) {
    for (const [name, oldRow, row] of rows) {
      if (row?.below) yield* changedRepositories(nodes, oldRow?.below, row.below, `${prefix}${name}/`)
    }
  }
}

export class Repository {
  readonly #deps: RepositoryDeps
  readonly #gitDirectory: Directory
  /** The reflogs by path, each together with its conflict copies. Read on first use. */
  #reflogs: Map<string, GitFile[]> | undefined

  constructor(deps: RepositoryDeps, top: Directory) {
    this.#deps = deps
    this.#gitDirectory = top
  }

  async file(path: string): Promise<GitFile | undefined> {
    const shown = await this.#deps.nodes.shownAt(this.#gitDirectory, path.split('/'))
    return shown && fileOf(path, shown)
  }

  async filesBelow(name: string): Promise<GitFile[]> {
    const row = await this.#deps.nodes.row(this.#gitDirectory.names, name)
    return await Array.fromAsync(this.#walk(row?.below, `${name}/`, () => true))
  }

  /** The conflict copies that are still named `NAME (conflict of …)`, which git rejects as the name of a ref. */
  async conflictCopies(): Promise<GitFile[]> {
    const files = await Array.fromAsync(this.#walk(this.#gitDirectory, '', ({ copies }) => copies > 0))
    const hasSpaceInName = (path: string): boolean => / [^/]*$/.test(path)
    return files.filter(({ path }) => hasSpaceInName(path) && originalOf(path) !== undefined)
  }

  async *#walk(
    directory: Directory | undefined,
    prefix: string,
    shouldEnter: (directory: Directory) => boolean,
  ): AsyncGenerator<GitFile> {
    if (!directory || !shouldEnter(directory)) return
    for (const shown of shownIn(await this.#deps.nodes.rows(directory.names))) {
      const file = fileOf(prefix + shown.name, shown)
      if (file) yield file
      else yield* this.#walk(shown.below, `${prefix}${shown.name}/`, shouldEnter)
    }
  }

  /** True if the path exists, or has retained versions. */
  async hasHad(path: string): Promise<boolean> {
    let directory: Directory | undefined = this.#gitDirectory
    for (const name of path.split('/')) {
      const row: Row | undefined = await this.#deps.nodes.row(directory?.names, name)
      if (!row) return false
      directory = row.below
    }
    return true
  }

  /** The object ID in a loose ref; undefined for a symbolic one. */
  async target(ref: GitFile | undefined): Promise<string | undefined> {
    const content = await this.#read(ref)
    return looseRef.exec(content.toString())?.[1]
  }

  /** The object ID of a reflog's last entry. */
  async newestIn(reflog: GitFile): Promise<string | undefined> {
    const content = await this.#read(reflog)
    const entries = [...content.toString().matchAll(reflogTarget)]
    return entries.at(-1)?.[1]
  }

  /** Object IDs by ref name. */
  async packedRefs(file: GitFile | undefined): Promise<Map<string, string>> {
    const content = await this.#read(file)
    const lines = content.toString().matchAll(packedRefLine)
    return new Map(lines.map(([, id, name]) => [name!, id!]))
  }

  /** True if a ref provably moved from one object to another, by commits or deliberately, as with `commit --amend`. */
  async hasMoved(ref: string, from: string, to: string): Promise<boolean> {
    if (from === to) return true

    // A reflog proves the move if it has left `from` and ends at `to`.
    this.#reflogs ??= Map.groupBy(await this.filesBelow('logs'), ({ path }) => originalOf(path) ?? path)
    for (const file of this.#reflogs.get(`logs/${ref}`) ?? []) {
      const content = await this.#read(file)
      const moves = Array.from(content.toString().matchAll(reflogMove), ([, oldId, newId]) => ({ oldId, newId }))
      if (moves.at(-1)?.newId === to && moves.some(({ oldId }) => oldId === from)) return true
    }

    // Otherwise search the ancestors of `to`. The loop also visits the commits that it adds.
    const ancestors = new Set([to])
    for (const id of ancestors) {
      if (ancestors.has(from) || ancestors.size > folderLimits.gitAncestorsMax) break
      for (const parent of await this.#parentsOf(id)) ancestors.add(parent)
    }
    return ancestors.has(from)
  }

  /** The IDs of a commit's parents. Empty for a commit that is packed, missing or damaged. */
  async #parentsOf(id: string): Promise<string[]> {
    const file = await this.file(`objects/${id.slice(0, 2)}/${id.slice(2)}`)
    const compressed = await this.#read(file)
    const start = await inflateStart(compressed).catch(() => '')

    const parentLines = commitStart.exec(start)?.[1]
    return parentLines?.match(/[0-9a-f]{40,64}/g) ?? []
  }

  /** The content of a file. Empty if the file is missing or too large. */
  async #read(file: GitFile | undefined): Promise<Buffer> {
    if (!file || file.item.sizeBytes > folderLimits.gitFileBytesMax) return Buffer.alloc(0)
    return await this.#deps.read(file.item)
  }
}

/** The first chunk of a loose object, which contains a commit's parents. */
async function inflateStart(compressed: Uint8Array): Promise<string> {
  const input = new Blob([compressed.slice(0, 4_096)]).stream()
  for await (const chunk of input.pipeThrough(new DecompressionStream('deflate'))) return Buffer.from(chunk).toString()
  return ''
}

function fileOf(path: string, shown: Shown): GitFile | undefined {
  const { item, entries } = shown
  if (item.type !== 'file') return undefined
  const { dot, atMs } = entries[0]!
  return { path, item, tag: tagOf(shown), writer: dot.writer, machine: machineOfCopy(path) ?? machineOf(dot), atMs }
}
