// Turns what `send` was given into blocks: one path, several as one directory, or a stream as one file. The blocks go
// to a store of their own, which copies some small files and only points to the bytes of the others.
import { basename, join, relative, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { SendOptions, Sent } from '../../../../api/tickets.ts'
import { codeOf } from '../../../../base/errors.ts'
import { useFallback } from '../../../../base/failures.ts'
import { platform } from '../../../../base/platform.ts'
import type { Random } from '../../../../base/random.ts'
import type { Scope } from '../../../../base/scope.ts'
import { Source } from '../../../../content/files/pull.ts'
import { describe, remove } from '../../../../content/files/system/disk.ts'
import { putDirectory } from '../../../../content/files/unixfs/change-directory.ts'
import { packed } from '../../../../content/files/unixfs/dag-pb.ts'
import { defaultProfile as profile } from '../../../../content/files/unixfs/profiles.ts'
import { requireEntryName } from '../../../../content/files/write/names.ts'
import {
  leaveForLater,
  removeLeftovers,
  temporaryPath,
  underWay,
  writeWhole,
} from '../../../../content/files/write/temporary.ts'
import type { Store } from '../../../../content/store/open.ts'
import type { BlockWriter } from '../../../../core/ports.ts'
import { contentsOf, noOmissions, type Omissions, pathsOf } from '../../../ground/local-paths/contents.ts'
import { NodeError } from '../../../home/errors.ts'
import type { Home } from '../../../home/home.ts'
import { scratchDirectory } from '../../../home/scratch.ts'
import { addOutgoing, type Outgoing } from '../../gate/outgoing.ts'
import { guestLimits } from '../limits.ts'
import { CopyBudget } from './copy-budget.ts'
import type { AttributesAt } from './offer.ts'

export type SendSource = string | AsyncIterable<Uint8Array>

export interface SentFiles {
  /** Several are the entries of one directory. */
  parts: Outgoing[]
  name: string
  isFolder: boolean
  /** The one part is a temporary copy of a stream, and has no mode or time of its own. */
  isStream: boolean
}

export interface GatherDeps {
  home: Home
  random: Random
  outgoingAt(path: string): Promise<Outgoing>
  /** Removes the copy of a stream. */
  scope: Scope
}

/** Throws REQUEST_INVALID, NAME_INVALID, DISK_FULL and what `outgoingAt` throws. */
export async function gatherFiles(deps: GatherDeps, source: SendSource, options: SendOptions): Promise<SentFiles> {
  const { also = [], name } = options
  if (name !== undefined) requireEntryName(name, platform.name)
  if (also.length >= guestLimits.sentPathsMax)
    throw new NodeError(
      'REQUEST_INVALID',
      `at most ${guestLimits.sentPathsMax} paths can be sent; send their directory`,
    )

  if (typeof source !== 'string') {
    if (also.length > 0) throw new NodeError('REQUEST_INVALID', 'a stream cannot be sent together with paths')

    const path = await copyOfStream(deps, source, options)
    const part = { path, name: name ?? 'stdin', isFolder: false, enter: async () => {}, isLeftOut: () => false }
    return { parts: [part], name: part.name, isFolder: false, isStream: true }
  }

  const parts = new Map<string, Outgoing>()
  for (const path of [source, ...also]) {
    const part = await deps.outgoingAt(path)
    const namesake = parts.get(part.name)
    if (namesake && namesake.path !== part.path)
      throw new NodeError('REQUEST_INVALID', `'${namesake.path}' and '${part.path}' would arrive under the same name`)

    parts.set(part.name, part)
  }

  const [first] = parts.values()
  if (parts.size === 1)
    return { parts: [first!], name: name ?? first!.name, isFolder: first!.isFolder, isStream: false }
  return { parts: [...parts.values()], name: name ?? 'files', isFolder: true, isStream: false }
}

/** A ticket names its content, so a stream must have ended first. The next call removes what a killed one has left. */
async function copyOfStream(
  { home, random, scope }: GatherDeps,
  stream: AsyncIterable<Uint8Array>,
  { signal, onProgress }: SendOptions,
): Promise<string> {
  const directory = await scratchDirectory(home, 'sending')
  await removeLeftovers(directory)

  const path = temporaryPath(join(directory, 'stream'), random)
  underWay.add(path)
  scope.defer(async () => {
    await remove(path).catch(leaveForLater)
    underWay.delete(path)
  })

  async function* counted(): AsyncGenerator<Uint8Array> {
    const source = new Source(stream)
    using _release = { [Symbol.dispose]: () => source.release() }

    let done = 0
    for (let bytes = await source.next({ signal }); bytes; bytes = await source.next({ signal })) {
      done += bytes.byteLength
      onProgress?.({ phase: 'copying', done, unit: 'bytes' })
      // A stream may reuse its buffer, while several writes are under way.
      yield new Uint8Array(bytes)
    }
  }

  await writeWhole({ random }, path, counted(), { mode: 0o600, isSynced: false })
  return path
}

export interface Hashed {
  root: CID
  attributesAt: AttributesAt
  /** The path of a local file, as the guest knows it. */
  shownPathOf(path: string): string
  counts: Pick<Sent, 'size' | 'files' | 'ignored' | 'skipped' | 'contents' | 'unreadable'>
}

/** Throws as `addPath` does, but leaves out an entry that cannot be read if there are others. */
export async function hashFiles(store: Store, files: SentFiles, options: SendOptions): Promise<Hashed> {
  const { signal } = options
  using lease = store.lease('send')
  await using writer = store.writer(lease)
  const run = new Hashing(files, writer, options)

  const root = await run.addParts()
  await writer.flush({ signal })

  const { omissions, unreadable } = run
  const contents = await contentsOf(store, root, omissions, { signal })
  const counts = {
    size: contents?.size ?? run.sizeBytes,
    files: run.fileCount,
    ignored: omissions.ignored.length,
    skipped: run.skippedCount,
    ...(contents && { contents }),
    ...(unreadable.length > 0 && { unreadable: pathsOf(unreadable) }),
  }
  return { root, attributesAt: run.attributesAt, shownPathOf: run.shownPathOf, counts }
}

const entryFailures = ['PERMISSION', 'FILE_CHANGED', 'FILE_IN_USE', 'DISK_FAILED', 'SPECIAL_FILE', 'NAME_INVALID']

class Hashing {
  readonly omissions: Omissions = noOmissions()
  readonly unreadable: string[] = []
  sizeBytes = 0
  fileCount = 0
  skippedCount = 0
  readonly #files: SentFiles
  readonly #writer: BlockWriter
  readonly #options: SendOptions
  readonly #budget = new CopyBudget()
  /** By the name of each part, its path and which paths below it may leave. */
  readonly #added = new Map<string, { path: string; isIncluded(relative: string): boolean }>()

  constructor(files: SentFiles, writer: BlockWriter, options: SendOptions) {
    this.#files = files
    this.#writer = writer
    this.#options = options
  }

  async addParts(): Promise<CID> {
    const { parts } = this.#files
    if (!this.#isWrapped) return (await this.#add(parts[0]!)).cid

    const links = []
    for (const part of parts) {
      const added = await this.#add(part).catch((error: unknown) => this.#leaveOut(part.path, error))
      if (added) links.push(packed({ name: part.name, cid: added.cid, tsize: added.tsize }))
    }
    return (await putDirectory({ profile, writer: this.#writer }, links)).cid
  }

  readonly attributesAt: AttributesAt = async (names) => {
    const [partName, ...below] = this.#isWrapped ? names : [this.#files.parts[0]!.name, ...names]
    const part = partName === undefined ? undefined : this.#added.get(partName)
    if (!part?.isIncluded(below.join('/'))) return {}

    const stats = await describe(join(part.path, ...below)).catch(useFallback)
    return stats ? { mode: stats.mode & 0o777, mtimeMs: stats.mtimeMs } : {}
  }

  readonly shownPathOf = (path: string): string => {
    const { parts, name } = this.#files
    const part = parts.find((candidate) => path === candidate.path || path.startsWith(join(candidate.path, sep)))
    if (!part) return basename(path)

    return this.#shownPath(part, relative(part.path, path).replaceAll(sep, '/')) || name
  }

  get #isWrapped(): boolean {
    return this.#files.parts.length > 1
  }

  #shownPath(part: Outgoing, below: string): string {
    if (!this.#isWrapped) return below
    return below === '' ? part.name : `${part.name}/${below}`
  }

  async #add(part: Outgoing): ReturnType<typeof addOutgoing> {
    const { signal } = this.#options
    // The path of a stream's copy means nothing to the user.
    const onProgress = this.#files.isStream ? undefined : this.#options.onProgress
    const copies = (path: string, { size, mode }: { size: number; mode: number }): boolean => {
      const below = relative(part.path, path).replaceAll(sep, '/')
      return this.#budget.takes({ path: this.#shownPath(part, below), sizeBytes: size, mode })
    }

    const added = await addOutgoing(this.#writer, part, {
      profile,
      reference: true,
      copies,
      hidden: true,
      onUnreadable: (path, error) => this.#leaveOut(path, error),
      signal,
      onProgress,
    })

    this.#added.set(part.name, { path: part.path, isIncluded: added.isIncluded })
    this.sizeBytes += added.sizeBytes
    this.fileCount += added.files
    this.skippedCount += added.skipped + added.misnamed
    for (const kind of ['ignored', 'hidden', 'special'] as const)
      for (const path of added.omissions[kind]) this.omissions[kind].push(this.#shownPath(part, path))

    return added
  }

  /** Throws an error that does not concern this entry alone. One that was deleted meanwhile is not missing. */
  #leaveOut(path: string, error: unknown): undefined {
    const code = codeOf(error) ?? ''
    if (code === 'NOT_FOUND_PATH') return
    if (!entryFailures.includes(code)) throw error

    this.unreadable.push(this.shownPathOf(path))
  }
}
