// Decides what `add/files` takes of an uploaded directory: the same that `add` takes of it on a disk. A browser does
// not say where the directory is. So shared folders are searched for its name (upload-origins.ts), and a private folder
// or potluck's own data in it is recognized by the end of its path.
import { join } from 'node:path'
import type { Selection } from '../../../api/content.ts'
import { type Abortable, abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { entriesMax, type MemoryEntry, namesIn } from '../../../content/files/add/add-entries.ts'
import { unpackFiles } from '../../../content/files/add/packed-files.ts'
import { readAtMost } from '../../../content/files/pull.ts'
import { isGuestState } from '../../../content/files/write/temporary.ts'
import type { Store } from '../../../content/store/open.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { folderDirectories } from '../../../folders/ignore/ignored-paths.ts'
import { isRuleFile, parseRules } from '../../../folders/ignore/patterns.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { LocalRules } from './local-rules.ts'
import { type UploadOrigin, uploadOrigins } from './upload-origins.ts'

/** Bounds the memory for their rules. */
const ruleFilesMax = 1_000

export interface UploadDeps {
  home: Home
  store: Pick<Store, 'table' | 'disks'>
}

interface UploadOptions extends Abortable {
  /** The directory's own name. */
  name?: string | undefined
}

export class UploadedDirectory {
  readonly #packed: AsyncIterable<Uint8Array>
  readonly #options: UploadOptions
  readonly #folders: Table
  readonly #privatePaths: string[]
  /** The local paths that `add` would leave out. */
  readonly #withheldPaths: string[]
  readonly #rules = new LocalRules()
  /** The parsed ignore files, by their directory. */
  readonly #ruleFiles = new Map<string, string[]>()
  readonly #leftOut = { hidden: new Set<string>(), ignored: new Set<string>() }
  #origins: UploadOrigin[] = []
  #fileCount = 0

  constructor({ home, store }: UploadDeps, packed: AsyncIterable<Uint8Array>, options: UploadOptions) {
    this.#packed = packed
    this.#options = options
    this.#folders = store.table('folders')

    const privateFolders = folderDirectories(this.#folders).filter(({ isPrivate }) => isPrivate)
    this.#privatePaths = privateFolders.map(({ path }) => path)
    const blockDirectories = store.disks.places().map(({ directory }) => directory)
    // The uploaded directory may be the home directory itself.
    const secrets = ['identity.key', 'cluster.key', 'public-identity.key', 'api.json', 'catalog'].map((name) =>
      home.at(name),
    )
    this.#withheldPaths = [...this.#privatePaths, ...blockDirectories, home.path, ...secrets]
  }

  /** Complete once `entries` has ended. */
  get selection(): Selection {
    const { hidden, ignored } = this.#leftOut
    const mayBePrivate = this.#origins.some(({ isInPrivateFolder }) => isInPrivateFolder)
    return { files: this.#fileCount, hidden: [...hidden], ignored: [...ignored], mayBePrivate }
  }

  /** Yields what is added. Throws REQUEST_INVALID, and as `unpackFiles`, `namesIn` and `uploadOrigins` do. */
  async *entries(): AsyncGenerator<MemoryEntry> {
    const { name, signal } = this.#options
    if (name) this.#origins = await abortable(uploadOrigins(this.#folders, name, { signal }), signal)

    const ruleFiles: string[][] = []
    let entryCount = 0

    for await (const entry of unpackFiles(this.#packed, this.#options)) {
      const names = namesIn(entry.path)
      if (entry.content && isRuleFile(entry.path)) {
        if (entryCount > 0) throw invalid(`'${entry.path}' must come before the files to which it may apply`)
        if (ruleFiles.push(names) > ruleFilesMax)
          throw invalid(`one request can have at most ${ruleFilesMax} ignore files`)
        await this.#readRules(names, entry.content)
        continue
      }

      entryCount++
      if (entryCount > entriesMax) throw invalid(`one request can add at most ${entriesMax} entries`)
      yield* this.#partOf(names, entry.content)
    }

    for (const names of ruleFiles) yield* this.#partOf(names, undefined)
  }

  /** The entry, or if it is left out, the directory above it that `add` would still create. */
  async *#partOf(names: readonly string[], content: MemoryEntry['content']): AsyncGenerator<MemoryEntry> {
    for (let depth = 1; depth <= names.length; depth++) {
      const path = names.slice(0, depth)
      const reason = await this.#reasonFor(path, { isDirectory: depth < names.length || !content })
      if (!reason) continue

      this.#leftOut[reason].add(path.join('/'))
      if (depth > 1) yield { path: path.slice(0, -1).join('/'), content: undefined }
      return
    }

    if (content) this.#fileCount++
    yield { path: names.join('/'), content }
  }

  async #reasonFor(
    names: readonly string[],
    { isDirectory }: { isDirectory: boolean },
  ): Promise<'hidden' | 'ignored' | undefined> {
    const name = names.at(-1)!
    if (this.#rules.ignores(join('/', ...names), isDirectory) || isGuestState(name)) return 'ignored'

    if (this.#isWithheld(names)) return 'ignored'
    for (const origin of this.#origins) if (await origin.ignores(names, isDirectory)) return 'ignored'

    return name.startsWith('.') ? 'hidden' : undefined
  }

  #isWithheld(names: readonly string[]): boolean {
    const lastNames = this.#options.name ? [this.#options.name, ...names] : names
    const pathEnd = join('/', ...lastNames).normalize('NFC')

    // One name, such as `blocks`, is too common to stand for potluck's own data.
    const candidates = lastNames.length > 1 ? this.#withheldPaths : this.#privatePaths
    return candidates.some((path) => path.normalize('NFC').endsWith(pathEnd))
  }

  async #readRules(names: readonly string[], content: AsyncIterable<Uint8Array>): Promise<void> {
    // `add` does not look into a hidden directory, so faulty rules in one do no harm.
    const above = names.slice(0, -1)
    if (above.some((name) => name.startsWith('.'))) return

    const bytes = await readAtMost(content, limits.folderRulesBytesMax, this.#options)
    const directory = join('/', ...above)
    const parsed = [...(this.#ruleFiles.get(directory) ?? []), rulesIn(bytes, names.join('/'))]
    this.#ruleFiles.set(directory, parsed)
    this.#rules.set(directory, parsed)
  }
}

export async function previewUpload(
  deps: UploadDeps,
  packed: AsyncIterable<Uint8Array>,
  options: UploadOptions,
): Promise<Selection> {
  const upload = new UploadedDirectory(deps, packed, options)
  for await (const _entry of upload.entries()) options.signal?.throwIfAborted()

  return upload.selection
}

function rulesIn(bytes: Uint8Array | undefined, path: string): string {
  try {
    if (!bytes) throw new Error(`it has more than ${limits.folderRulesBytesMax} bytes`)
    return parseRules(bytes)
  } catch (error) {
    throw invalid(`the rules in '${path}' cannot be read: ${sentenceOf(error)}`)
  }
}

function invalid(why: string): NodeError {
  return new NodeError('REQUEST_INVALID', why)
}
