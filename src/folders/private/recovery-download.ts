// Downloads a private folder from its holders, decrypts its blocks into the store, and reports which states arrived.
// `isLocked`, `lockedText` and the `hasLocked…` flags of the records mean that this recovery lacks the key to some
// data. recovered-states.ts explains the other terms.
import type { CID } from 'multiformats/cid'
import { StoreError } from '../../content/store/errors.ts'
import { Block } from '../../core/block.ts'
import { keyIdIn, plainCid } from '../../core/sealed.ts'
import { FoldersError, invalid } from '../errors.ts'
import type { AllFolders } from '../registry/all-folders.ts'
import type { PrivateFolder } from './private-folder.ts'
import { type Delivered, RecoveredStates } from './recovered-states.ts'
import type { NextFrame, RecoveryFrame } from './recovery-stream.ts'
import type { Recovered, Source } from './recovery-types.ts'

export const lockedText = 'the machines that store the folder have newer changes that this key does not open'

export type Lease = Parameters<PrivateFolder['store']['writer']>[0]
type Opened = { digest: Uint8Array; plain: Uint8Array }
type BlockFrame = Extract<RecoveryFrame, { kind: 'block' }>

type Downloaded = Omit<Recovered, 'folder' | 'substituted'> & { roots: CID[]; ungrouped: CID[] }

export class Download {
  readonly #source: Source
  readonly #store: PrivateFolder['store']
  readonly #states: RecoveredStates
  #doneBytes = 0
  /** Blocks that failed authentication. */
  #alteredCount = 0
  /** Blocks that were encrypted with a key that this recovery lacks. */
  #undecryptableCount = 0

  constructor(folders: AllFolders, source: Source, { store }: PrivateFolder) {
    this.#states = new RecoveredStates(folders.private.deps, source, store)
    this.#source = source
    this.#store = store
  }

  /**
   * Downloads from one holder after another until nothing is missing. `roots` lists the state with the most writes
   * first. The `ungrouped` states can only be merged into the folder, not be its first state, since such a state
   * may lack its UnixFS directories.
   */
  async run(lease: Lease): Promise<Downloaded> {
    const { holders, signal } = this.#source
    let delivered: Delivered | undefined
    let failure: unknown

    for (const holder of holders) {
      const alteredBefore = this.#alteredCount
      try {
        await holder((next) => this.#receive(next, lease))
      } catch (error) {
        if (signal?.aborted || error instanceof StoreError) throw error
        failure ??= error
        continue
      }

      // A recovery by time ends with the first holder that has a locked state of that time.
      if (this.#source.atMs !== undefined) {
        const locked = await this.#states.lockedAt(this.#source.atMs)
        const roots = locked.map(({ root }) => root)
        if (roots.length > 0) return { roots, ungrouped: [], behind: [], altered: this.#alteredCount, isLocked: false }
        failure = this.#states.noLockedStateError()
        continue
      }

      // Otherwise the blocks of all holders add up, until nothing is missing.
      delivered = await this.#states.delivered()
      const wasHolderIntact = this.#states.absentCount === 0 && this.#alteredCount === alteredBefore
      if (hasState(delivered) && delivered.behind.length === 0 && wasHolderIntact) break
    }

    if (!delivered) throw failure
    return this.#conclude(delivered)
  }

  /** Throws if no state has arrived, unless the folder is known to be empty. */
  #conclude(result: Delivered): Downloaded {
    const { records } = this.#source
    const hasNoState = !hasState(result)
    if (hasNoState && this.#states.hasLockedStates) throw this.#states.noLockedStateError()

    // Heads are republished even without changes, so an undecryptable head alone does not prove that data is missing.
    const lacksKey =
      this.#undecryptableCount > 0 ||
      records.ungrouped.some(({ root }) => !root) ||
      records.hasLockedSettings ||
      (records.hasLockedHead && this.#states.absentCount > 0)
    const hasNoBlocks = this.#doneBytes === 0 && this.#states.absentCount === 0 && this.#alteredCount === 0
    const isEmpty = records.isDefined && !records.hasFiles && hasNoBlocks

    if (hasNoState && lacksKey) throw new FoldersError('RECOVERY_INCOMPLETE', `nothing was recovered: ${lockedText}`)
    if (hasNoState && !isEmpty)
      throw invalid('no complete list of files; try the address of another machine that stores the folder')

    const ungrouped = result.ungrouped.map(({ root }) => root)
    const roots = result.grouped.map(({ root }) => root).filter((root) => !ungrouped.includes(root))
    return { roots, ungrouped, behind: result.behind, altered: this.#alteredCount, isLocked: lacksKey }
  }

  /** Stores the blocks of one holder's stream, and notes its keys and records. */
  async #receive(next: NextFrame, lease: Lease): Promise<void> {
    const { id, ring, records, signal } = this.#source
    await using writer = this.#store.writer(lease)
    for (;;) {
      const frame = await next()
      if (frame.kind === 'refused')
        throw new FoldersError('RECOVERY_REFUSED', 'the machine that stores the folder no longer accepts this key')
      if (frame.kind === 'end') {
        this.#states.absentCount = frame.absent
        return await writer.flush({ signal })
      }

      if (frame.kind === 'envelope') ring.take(id, frame.sealed)
      records.take(frame)
      if (frame.kind !== 'block') continue

      const opened = this.#decrypt(frame.sealed)
      if (!opened) continue
      await writer.put(Block.known(plainCid(opened.digest), opened.plain), { signal })
      this.#noteStored(frame, opened)
    }
  }

  /** Undefined if the block cannot be decrypted, which is then counted. */
  #decrypt(sealed: Uint8Array): Opened | undefined {
    const { id, ring, rejected } = this.#source
    const key = ring.keyFor(id, sealed)
    const opened = key?.open(sealed)
    if (opened) return opened

    const keyId = keyIdIn(sealed)
    if (key) this.#alteredCount++
    else if (keyId && !rejected?.has(keyId)) this.#undecryptableCount++
    return undefined
  }

  /** Remembers a block if it may be a state, and reports the progress. */
  #noteStored(frame: BlockFrame, { digest, plain }: Opened): void {
    this.#states.noteBlock(frame, digest)

    const { name, onProgress } = this.#source
    this.#doneBytes += plain.byteLength
    onProgress?.({ phase: 'fetching', done: this.#doneBytes, unit: 'bytes', note: name })
  }
}

function hasState({ grouped, ungrouped }: Delivered): boolean {
  return grouped.length > 0 || ungrouped.length > 0
}
