// What earlier copies of content left in a folder and the content no longer has. Of every file that is written here it is noted how it
// lay on the disk. So whoever wants what is gone at the source to go here too loses only what was written here and has not been touched
// since: what people put into the folder, or have changed, renamed or got in another way, stays, and they are told of it.
import type { Abortable } from '../../../base/abort.ts'
import type { Random } from '../../../base/random.ts'
import { type Block, sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, Table, TableOperation } from '../../../core/ports.ts'
import { flat, message, row, text } from '../../../core/shapes.ts'
import { FilesError } from '../errors.ts'
import { linksIn } from '../read/list.ts'
import { describe, type Mark, markAt, readFolder, remove, removeFolder } from '../system/disk.ts'
import { foldedName, pathIn } from './names.ts'
import type { PlacedFiles } from './placed.ts'
import { isTemporary } from './temporary.ts'

export interface EarlierDeps {
  reader: BlockReader
  /** What was written to which folders. */
  table: Table
  random: Random
}

export interface EarlierOptions extends Abortable {
  /** What was written this time. What was there already, or was changed since, is somebody else's. */
  placed: PlacedFiles
  /** Remove what is gone; without it nothing is looked for. */
  remove: boolean
}

export interface Cleared {
  /** Files and links that were removed. */
  removed: number
  /** What is not part of the content and stays; some of it at most. */
  foreign: string[]
}

const { encode, decode } = message(
  row('note of a folder', {
    path: text('path', Number.MAX_SAFE_INTEGER),
    /** By name, how each file lay on the disk when it had been written. */
    files: flat('list of files', { name: text('name', limits.nameUnitsMax), mark: text('mark', 64) }, 2 ** 32 - 1),
  }),
  { refuse: (what) => new FilesError('DISK_FAILED', `the note of what was written to a folder has ${what}`) },
)

/** To be called when a folder has been written whole: notes what lies in it, and removes what is gone from the content. */
export async function clearEarlier(
  deps: EarlierDeps,
  root: Block,
  path: string,
  options: EarlierOptions,
): Promise<Cleared> {
  const run = new Clearing(deps, options)
  await run.folder(path, root)
  await run.end()
  const { removed, foreign } = run
  return { removed, foreign }
}

class Clearing {
  removed = 0
  readonly foreign: string[] = []
  readonly #deps: EarlierDeps
  readonly #options: EarlierOptions
  #notes: TableOperation[] = []
  #folders = 0
  #looked = 0

  constructor(deps: EarlierDeps, options: EarlierOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** `directory` is undefined for a folder that the content does not have. True if nothing is left in it. */
  async folder(path: string, directory: Block | undefined): Promise<boolean> {
    const { reader, table } = this.#deps
    const { signal } = this.#options
    const key = keyOf(path)
    const noted = table.get(key)
    const before = new Map(noted ? decode(noted).files.map(({ name, mark }) => [name, mark]) : [])
    const files: { name: string; mark: string }[] = []
    const here = new Set<string>()
    if (directory)
      for await (const { name, cid } of linksIn(reader, directory, { signal })) {
        here.add(foldedName(name))
        const found = await this.#look(pathIn(path, name))
        if (found?.isFolder) await this.folder(pathIn(path, name), await reader.get(cid, { signal }))
        else if (found && (before.get(name) === found.mark || this.#options.placed.has(found)))
          files.push({ name, mark: found.mark })
      }
    const left = this.#options.remove || before.size > 0 ? await this.#extra(path, { before, here }) : []
    files.push(...left.filter(({ name, mark }) => before.get(name) === mark))
    const isGone = !directory && left.length === 0 && noted !== undefined && (await removeFolder(path))
    await this.#note(isGone ? { delete: key } : { put: key, value: encode({ path, files }) })
    return isGone
  }

  /** Looks at what is in a folder and not in the content, and removes what may go. Gives what stays. */
  async #extra(
    path: string,
    { before, here }: { before: ReadonlyMap<string, string>; here: ReadonlySet<string> },
  ): Promise<{ name: string; mark: string }[]> {
    const left: { name: string; mark: string }[] = []
    for (const { name } of (await readFolder(path)).entries) {
      if (here.has(foldedName(name)) || isTemporary(name)) continue
      const inner = pathIn(path, name)
      const found = await this.#look(inner)
      if (!found) continue
      const isOurs = found.isFolder ? this.#deps.table.get(keyOf(inner)) !== undefined : before.get(name) === found.mark
      if (this.#options.remove && isOurs && (await this.#remove(inner, found))) continue
      if (this.#options.remove && !isOurs && this.foreign.length < limits.foreignFilesTold) this.foreign.push(inner)
      left.push({ name, mark: found.mark })
    }
    return left
  }

  /** False if something stays in a folder. */
  async #remove(path: string, { isFolder }: Mark): Promise<boolean> {
    if (isFolder) return await this.folder(path, undefined)
    await remove(path)
    this.removed++
    return true
  }

  /** Writes down what is left, and forgets folders that are no more: of those that are noted, a few each time. */
  async end(): Promise<void> {
    const { table, random } = this.#deps
    const from = Buffer.from(random.bytes(8)).toString('hex')
    for (const [key, value] of table.range({ from, limit: 2 * this.#folders + 10 }))
      if (!(await describe(decode(value).path))?.isDirectory()) this.#notes.push({ delete: key })
    await table.write(this.#notes)
  }

  async #note(operation: TableOperation): Promise<void> {
    this.#folders++
    this.#notes.push(operation)
    if (this.#notes.length < limits.folderNotesTogether) return
    await this.#deps.table.write(this.#notes)
    this.#notes = []
  }

  async #look(path: string): Promise<Mark | undefined> {
    // Others want their turn too.
    if (++this.#looked % 64 === 0) await describe(path)
    this.#options.signal?.throwIfAborted()
    return markAt(path)
  }
}

function keyOf(path: string): string {
  return sha256Text(path, 'hex')
}
