// Reads a git directory from a folder's map: refs, reflogs and loose commits. It never runs git or touches the disk.
import type { CID } from 'multiformats/cid'
import { folderLimits } from '../limits.ts'
import { machineOfCopy, originalOf } from '../map/conflict-names.ts'
import { machineOf } from '../map/entries.ts'
import type { Nodes } from '../map/nodes.ts'
import { isShown, type Shown, shownIn } from '../map/shown.ts'
import { tagOf } from '../map/tags.ts'
import type { Directory, Row } from '../map/types.ts'
import type { Item } from '../types.ts'

export interface GitFile {
  /** Relative to the git directory. */
  path: string
  item: Extract<Item, { type: 'file' }>
  tag: string
  writer: string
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
  // A git directory has at least two subdirectories: `objects` and `refs`.
  if (!now || now.items - now.files < 2 || now.names.equals(before?.names)) return

  const marks = await nodes.rowsOf(now.names, ['HEAD', 'objects', 'refs'])
  if ([...marks.values()].filter(isShown).length === 3) yield [prefix, now]

  for await (const rows of nodes.differences(before?.names, now.names)) {
    for (const [name, old, row] of rows) {
      if (row?.below) yield* changedRepositories(nodes, old?.below, row.below, `${prefix}${name}/`)
    }
  }
}

export class Repository {
  readonly #deps: RepositoryDeps
  readonly #top: Directory
  #reflogs: Map<string, GitFile[]> | undefined

  constructor(deps: RepositoryDeps, top: Directory) {
    this.#deps = deps
    this.#top = top
  }

  async file(path: string): Promise<GitFile | undefined> {
    const shown = await this.#deps.nodes.shownAt(this.#top, path.split('/'))
    return shown && fileOf(path, shown)
  }

  async filesBelow(name: string): Promise<GitFile[]> {
    const row = await this.#deps.nodes.row(this.#top.names, name)
    return await Array.fromAsync(this.#walk(row?.below, `${name}/`, () => true))
  }

  /** The conflict copies that are still named `NAME (conflict of …)`, which git rejects as the name of a ref. */
  async conflictCopies(): Promise<GitFile[]> {
    const files = await Array.fromAsync(this.#walk(this.#top, '', ({ copies }) => copies > 0))
    return files.filter(({ path }) => / [^/]*$/.test(path) && originalOf(path) !== undefined)
  }

  async *#walk(
    directory: Directory | undefined,
    prefix: string,
    enters: (directory: Directory) => boolean,
  ): AsyncGenerator<GitFile> {
    if (!directory || !enters(directory)) return
    for (const shown of shownIn(await this.#deps.nodes.rows(directory.names))) {
      const file = fileOf(prefix + shown.name, shown)
      if (file) yield file
      else yield* this.#walk(shown.below, `${prefix}${shown.name}/`, enters)
    }
  }

  /** True if the path exists, or has retained versions. */
  async hasHad(path: string): Promise<boolean> {
    let directory: Directory | undefined = this.#top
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
    return /^([0-9a-f]{40,64})\s*$/.exec(content.toString())?.[1]
  }

  /** The object ID of a reflog's last entry. */
  async newestIn(reflog: GitFile): Promise<string | undefined> {
    const content = await this.#read(reflog)
    const entries = [...content.toString().matchAll(/^[0-9a-f]+ ([0-9a-f]{40,64}) /gm)]
    return entries.at(-1)?.[1]
  }

  /** Object IDs by ref name. */
  async packedRefs(file: GitFile | undefined): Promise<Map<string, string>> {
    const content = await this.#read(file)
    const lines = content.toString().matchAll(/^([0-9a-f]{40,64}) (refs\/.+)$/gm)
    return new Map(lines.map(([, id, name]) => [name!, id!]))
  }

  /** True if a ref provably moved from one object to another, by commits or deliberately, as with `git commit --amend`. */
  async hasMoved(ref: string, from: string, to: string): Promise<boolean> {
    if (from === to) return true

    // A reflog proves the move if it has left `from` and ends at `to`.
    this.#reflogs ??= Map.groupBy(await this.filesBelow('logs'), ({ path }) => originalOf(path) ?? path)
    for (const file of this.#reflogs.get(`logs/${ref}`) ?? []) {
      const content = await this.#read(file)
      const moves = [...content.toString().matchAll(/^([0-9a-f]+) ([0-9a-f]+) /gm)]
      if (moves.at(-1)?.[2] === to && moves.some(([, old]) => old === from)) return true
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

    const parentLines = /^commit \d+.tree \w+\n((?:parent \w+\n)*)/.exec(start)?.[1]
    return parentLines?.match(/[0-9a-f]{40,64}/g) ?? []
  }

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
