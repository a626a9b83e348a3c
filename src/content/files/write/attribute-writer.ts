// Decides and sets the modes and times of the files and directories that one run of `writeTo` writes or keeps. It sets
// only what the options ask for, and never changes content.
import { sep } from 'node:path'
import type { Block } from '../../../core/block.ts'
import { type Attributes, markAt, setAttributes } from '../system/disk.ts'
import { attributesOf } from '../unixfs/unixfs.ts'
import type { FolderModes } from './folder-modes.ts'
import type { PlacedFiles } from './placed.ts'

export interface AttributeOptions {
  /** Restore the permissions of files and directories, if they were recorded. */
  preserveMode?: boolean | undefined
  /** Restore their modification times, if they were recorded. */
  preserveMtime?: boolean | undefined
  /** Looks up attributes that are stored outside the blocks, by the path segments below the target. */
  attributesAt?: ((names: readonly string[]) => Promise<Attributes>) | undefined
  /** Reduces the attributes that a stranger may set. `wasThere`: this run has not created the path. */
  limitAttributes?: ((attributes: Attributes, entry: EntryFacts) => Attributes) | undefined
  /** Collects every file and link that this run writes. */
  placed?: PlacedFiles
  /** Opens the read-only directories of earlier runs. The caller restores their modes after a failure. */
  modes?: FolderModes
}

interface EntryFacts {
  isFolder: boolean
  wasThere: boolean
}

export const keptFile: EntryFacts = { isFolder: false, wasThere: true }

export class AttributeWriter {
  readonly #target: string
  readonly #options: AttributeOptions
  /** Attributes of directories. They are set last, because writing into a directory changes its time. */
  readonly #queued: { path: string; attributes: Attributes }[] = []

  constructor(target: string, options: AttributeOptions) {
    this.#target = target
    this.#options = options
  }

  /** The mode and time to set on a path, as far as the options ask for them. */
  async wantedFor(block: Block | undefined, path: string, entry: EntryFacts): Promise<Attributes> {
    const { preserveMode, preserveMtime, attributesAt, limitAttributes } = this.#options
    if (!preserveMode && !preserveMtime) return {}

    const names = path.slice(this.#target.length).split(sep).filter(Boolean)
    const storedOutside = await attributesAt?.(names)
    const { mode, mtimeMs } = storedOutside ?? (block ? attributesOf(block) : {})

    const wanted = { mode: preserveMode ? mode : undefined, mtimeMs: preserveMtime ? mtimeMs : undefined }
    return limitAttributes?.(wanted, entry) ?? wanted
  }

  /** Setting an attribute changes a file's mark, which must not pass for an edit by the user. */
  async setOnKept(path: string, attributes: Attributes): Promise<void> {
    if (isEmpty(attributes)) return

    const before = markAt(path)
    await setAttributes(path, attributes)
    const after = markAt(path)
    if (before && after) this.#options.placed?.addTouched(before.mark, after.mark)
  }

  async queueFolder(directory: Block, path: string, { wasThere }: Pick<EntryFacts, 'wasThere'>): Promise<void> {
    const attributes = await this.wantedFor(directory, path, { isFolder: true, wasThere })
    if (!isEmpty(attributes)) this.#queued.push({ path, attributes })
  }

  async setQueued(): Promise<void> {
    const { modes } = this.#options
    await modes?.restore()

    // Children before parents, because a parent's mode may deny access to its contents.
    for (const { path, attributes } of this.#queued.reverse()) {
      await setAttributes(path, attributes)
      if (attributes.mode !== undefined) await modes?.record(path, attributes.mode)
    }
  }
}

function isEmpty({ mode, mtimeMs }: Attributes): boolean {
  return mode === undefined && mtimeMs === undefined
}
