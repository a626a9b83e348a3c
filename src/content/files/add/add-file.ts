// Splits one file into leaves and inner nodes. A file that changes while it is read is rejected, because the result
// would mix two versions. add-run.ts describes the ways in which a leaf can be stored.
import type { Clone } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { closeFile, describe, describeOpen, openToRead, type Stats } from '../system/disk.ts'
import { FileLayout } from '../unixfs/layout.ts'
import type { Profile } from '../unixfs/profiles.ts'
import type { Part } from '../unixfs/unixfs.ts'
import type { AddRun, Origin } from './add-run.ts'
import { fileChangedError, readChunks } from './read-chunks.ts'

export interface AddFileOptions {
  /** Store references to the file instead of its raw leaves. A referenced leaf counts as present for pins. */
  reference: boolean
  /** With `reference`: true for a file whose bytes are stored all the same. */
  copies?: ((path: string, stats: Stats) => boolean) | undefined
  /**
   * Records where raw leaves are in the file, either instead of storing them (`only`) or in addition (`also`). A
   * location does not count as a copy.
   */
  locations?: 'only' | 'also' | undefined
}

/** Adds the file at an absolute path. Throws FILE_CHANGED, SPECIAL_FILE, PERMISSION, NOT_FOUND_PATH. */
export async function addFile(run: AddRun, path: string, options: AddFileOptions): Promise<Part> {
  const outcome = await addOrClone(run, path, options)
  const root = 'root' in outcome ? outcome.root : await addClone(run, path, outcome)
  run.files++
  return root
}

/** A clone stays unchanged, whatever happens to the original. */
async function addClone(run: AddRun, path: string, { clone, sizeBytes, origin }: ClonedFile): Promise<Part> {
  const descriptor = await openToRead(clone.path)
  try {
    return await addOpenFile(run, { descriptor, path, clone, sizeBytes, origin })
  } finally {
    await closeFile(descriptor, path)
  }
}

/** A file that has been cloned, and whose content remains to be added. */
interface ClonedFile {
  clone: Clone
  sizeBytes: number
  origin: Origin | undefined
}

/** Clones the file if that is possible and useful, and otherwise adds it. Throws if it changes meanwhile. */
async function addOrClone(run: AddRun, path: string, options: AddFileOptions): Promise<{ root: Part } | ClonedFile> {
  const descriptor = await openToRead(path)

  try {
    const before = await describeOpen(descriptor, path)
    if (!before.isFile())
      throw new FilesError('SPECIAL_FILE', `'${path}' is not a file, a directory or a symbolic link`)

    const sizeBytes = before.size
    const use = options.copies?.(path, before) ? undefined : useOfOrigin(run.profile, options)
    const origin = use && { path, mtimeMs: before.mtimeMs, use }
    const storesBytes = use !== 'reference' && use !== 'only'
    const clone = storesBytes ? await run.clone(path, sizeBytes) : undefined
    if (clone) {
      await requireUnchanged(path, before)
      return { clone, sizeBytes, origin }
    }

    const root = await addOpenFile(run, { descriptor, path, sizeBytes, origin })
    await requireUnchanged(path, before)
    return { root }
  } finally {
    await closeFile(descriptor, path)
  }
}

/** Checks the path instead of the open descriptor, to also detect that another file has replaced this one. */
async function requireUnchanged(path: string, before: Pick<Stats, 'size' | 'mtimeMs' | 'ino'>): Promise<void> {
  const after = await describe(path)
  const isUnchanged = after?.size === before.size && after.mtimeMs === before.mtimeMs && after.ino === before.ino
  if (!isUnchanged) throw fileChangedError(path)
}

function useOfOrigin(profile: Profile, options: AddFileOptions): Origin['use'] | undefined {
  if (options.reference) return 'reference'
  return profile.rawLeaves ? options.locations : undefined
}

interface OpenFile {
  descriptor: number
  path: string
  sizeBytes: number
  origin?: Origin | undefined
  clone?: Clone | undefined
}

async function addOpenFile(run: AddRun, { descriptor, path, sizeBytes, origin, clone }: OpenFile): Promise<Part> {
  const layout = new FileLayout(run.profile)
  const attributes = await run.attributesOf(path)
  // A file of one chunk has no inner node, so its leaf carries the attributes.
  const leafAttributes = sizeBytes <= run.profile.chunkBytes ? attributes : undefined

  for await (const { bytes, offset, memory } of readChunks(run, descriptor, path, sizeBytes)) {
    const leaf = await run.putLeaf(bytes, offset, path, { origin, clone, more: leafAttributes, memory })
    await run.putAll(layout.add(leaf))
  }

  const { root, done } = layout.finish(attributes)
  await run.putAll(done)
  return root
}
