// Reads files that look unchanged and compares their hashes. This finds what `stat` cannot show: bit rot and writes through a memory map.
// It works in slices with long pauses, so that disks can sleep, and continues after a restart where it stopped.
import { relative, sep } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { batchAt } from '../../../core/activities.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { AddRun } from '../../../content/files/add/add-file.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { isSameLook, isUntouched } from '../decide.ts'
import type { Known } from '../index/file-index.ts'
import { type Hidden, isHidden, type Looked } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import { mayChangeUnseen, unverified } from '../holds/bit-rot.ts'
import { groupsOf } from './walk.ts'

interface RehashDeps extends Shared {
  /** Is told of each file that has to be taken in again. */
  onChanged: (path: string) => void
}

const filesAtOnce = 200

export class Rehash {
  readonly #deps: RehashDeps
  /** A batch was missed before this start. A machine that is never on at the time of one must rehash too. */
  isOverdue: boolean
  /** When a pass ended that fitted into one slice. Storing each would cost every folder a write in every batch. */
  #unstoredAtMs: number | undefined

  constructor(deps: RehashDeps) {
    this.#deps = deps
    const { memory } = deps
    const isEmpty = memory.all().take(1).toArray().length === 0
    this.isOverdue = !isEmpty && !this.isDoneForBatch
  }

  /** When the last pass ended. After a crash it may be an earlier one. */
  get doneAtMs(): number | undefined {
    return this.#unstoredAtMs ?? this.#deps.memory.rehash.doneAtMs
  }

  /** A pass has ended since the last batch of checks began. */
  get isDoneForBatch(): boolean {
    return batchAt(this.doneAtMs ?? 0) === batchAt(this.#deps.clock.nowMs())
  }

  async close(): Promise<void> {
    const { memory } = this.#deps
    if (this.#unstoredAtMs !== undefined && memory.opening) await this.#store(memory.rehash.after)
  }

  async #store(after: string | undefined): Promise<void> {
    await this.#deps.memory.write([{ rehash: { after, doneAtMs: this.doneAtMs } }])
    this.#unstoredAtMs = undefined
  }

  /** The next slice of the current pass. */
  async slice(options: Abortable): Promise<void> {
    const { memory, clock } = this.#deps
    await this.#check(memory.rehash.after, clock.monotonicMs() + times.folderRehashSliceMs, options)
    this.isOverdue = false
  }

  /** A whole pass from the start. */
  async all(options: Abortable): Promise<void> {
    await this.#check(undefined, Number.POSITIVE_INFINITY, options)
  }

  /** The store has lost a block. A file that shares its bytes with the store may be damaged too. */
  async checkFilesAt(places: readonly string[]): Promise<void> {
    const { memory, root } = this.#deps
    const paths = places.map((place) => relative(root.path, place).replaceAll(sep, '/'))
    const verified = paths.flatMap((path) => memory.get(path) ?? []).filter(({ seen }) => seen.changedMs > 0)
    const looked = verified.length > 0 ? await this.#deps.looking.at(verified.map(({ path }) => path)) : []
    const isAsBefore = (each: Looked | Hidden, { seen }: Known): boolean =>
      !isHidden(each) && isSameLook(seen, each.now)
    await this.#distrust(verified.filter((known, at) => isAsBefore(looked[at]!, known)))
  }

  /** Records how far it has come. */
  async #check(after: string | undefined, untilMs: number, { signal }: Abortable): Promise<void> {
    const { files, memory, root, looking, databases, clock } = this.#deps
    const rows = memory.all(after).filter(({ item }) => item.type === 'file')
    for (const group of groupsOf(rows, filesAtOnce)) {
      const run = new AddRun(discardingWriter, { profile: defaultProfile, signal })
      const looked = (await looking.at(group.map(({ path }) => path))).flatMap((each) =>
        !isHidden(each) && each.known && each.now && !each.isJournal && isUntouched(each.known.seen, each.now)
          ? [each]
          : [],
      )
      const untouched = looked.map(({ known }) => known!)
      const closed = await this.#closedAmong(looked)
      const small = untouched.filter(
        ({ seen }) => seen.sizeBytes <= limits.inlineBytesMax && seen.journal === undefined,
      )
      const parts = await files.addAll(
        run,
        small.map(({ path }) => root.at(path)),
      )
      const [changed, settled]: [Known[], Known[]] = [[], []]
      let stoppedAt: string | undefined
      for (const known of untouched) {
        const { path, item, seen } = known
        // A file that cannot be read is taken in again as well, which reports the reason.
        const part = parts[small.indexOf(known)] ?? (await databases.add(run, path, seen).catch(() => undefined))
        signal?.throwIfAborted()
        if (item.type === 'file' && !part?.cid.equals(item.cid)) changed.push(known)
        else if (closed.has(path)) settled.push(known)
        if (clock.monotonicMs() < untilMs) continue
        stoppedAt = path
        break
      }
      await this.#update(settled, (known) => ({ ...known, mayChangeUnseen: undefined }))
      await this.#distrust(changed)
      if (stoppedAt !== undefined) return await this.#store(stoppedAt)
    }
    await memory.sweepUnstored()
    this.#unstoredAtMs = clock.nowMs()
    if (memory.rehash.after !== undefined) await this.#store(undefined)
  }

  /** Files that could change unseen when they were last read, and no longer can. */
  async #closedAmong(looked: readonly Looked[]): Promise<Set<string>> {
    const { looking, clock } = this.#deps
    const marked = looked.filter(({ known }) => known!.mayChangeUnseen)
    return new Set(marked.map(({ path }) => path)).difference(await mayChangeUnseen(looking, marked, clock.nowMs()))
  }

  /** Together, so that two files that were swapped are recognized as each other. */
  async #distrust(changed: readonly Known[]): Promise<void> {
    await this.#update(changed, (known) => ({ ...known, seen: unverified(known.seen) }))
    for (const { path } of changed) this.#deps.onChanged(path)
  }

  /** Leaves out those that have been read again meanwhile. */
  async #update(all: readonly Known[], change: (known: Known) => Known): Promise<void> {
    const { memory, turns } = this.#deps
    if (all.length === 0) return
    await turns.run(async () => {
      const current = all.flatMap(({ path, tag, seen }) => {
        const known = memory.get(path)
        return known && known.tag === tag && isUntouched(known.seen, seen) ? [known] : []
      })
      await memory.write(current.map((known) => ({ known: change(known) })))
    })
  }
}
