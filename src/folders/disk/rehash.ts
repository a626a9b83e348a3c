// Reads files that look unchanged and compares their hashes. This finds what `stat` cannot show, such as writes through a memory map.
// It works in slices with long pauses, so that disks can sleep, and continues after a restart where it stopped.
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Turns } from '../../base/turns.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { discardingWriter } from '../../files/add/add.ts'
import { AddRun } from '../../files/add/add-file.ts'
import { defaultProfile } from '../../files/unixfs/profiles.ts'
import type { Databases } from './databases.ts'
import { isUntouched } from './decide.ts'
import type { Known, Memory } from './known.ts'
import { isHidden, type Looking } from './looking.ts'
import type { Root } from './root.ts'
import type { UserFiles } from './user-files.ts'
import { groupsOf } from './walk.ts'

interface RehashDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  databases: Databases
  turns: Turns
  clock: Clock
  /** Is told of each file that has to be taken in again. */
  onChanged: (path: string) => void
}

const filesAtOnce = 200

export class Rehash {
  readonly #deps: RehashDeps

  constructor(deps: RehashDeps) {
    this.#deps = deps
  }

  /** The next slice of the current pass. */
  async slice(options: Abortable): Promise<void> {
    const { memory, clock } = this.#deps
    await this.#check(memory.rehash.after, clock.monotonicMs() + times.folderRehashSliceMs, options)
  }

  /** A whole pass from the start. */
  async all(options: Abortable): Promise<void> {
    await this.#check(undefined, Number.POSITIVE_INFINITY, options)
  }

  /** Records how far it has come. */
  async #check(after: string | undefined, untilMs: number, { signal }: Abortable): Promise<void> {
    const { files, memory, root, looking, databases, clock } = this.#deps
    const rows = memory.all(after).filter(({ item }) => item.type === 'file')
    for (const group of groupsOf(rows, filesAtOnce)) {
      const run = new AddRun(discardingWriter, { profile: defaultProfile, signal })
      const untouched = (await looking.at(group.map(({ path }) => path))).flatMap((each) =>
        !isHidden(each) && each.known && each.now && !each.isJournal && isUntouched(each.known.seen, each.now)
          ? [each.known]
          : [],
      )
      const small = untouched.filter(
        ({ seen }) => seen.sizeBytes <= limits.inlineBytesMax && seen.journal === undefined,
      )
      const parts = await files.addAll(
        run,
        small.map(({ path }) => root.at(path)),
      )
      const changed: Known[] = []
      let stoppedAt: string | undefined
      for (const known of untouched) {
        const { path, item, seen } = known
        // A file that cannot be read is taken in again as well, which reports the reason.
        const part = parts[small.indexOf(known)] ?? (await databases.add(run, path, seen).catch(() => undefined))
        signal?.throwIfAborted()
        if (item.type === 'file' && !part?.cid.equals(item.cid)) changed.push(known)
        if (clock.monotonicMs() < untilMs) continue
        stoppedAt = path
        break
      }
      if (changed.length > 0) await this.#distrust(changed)
      if (stoppedAt !== undefined) return await memory.write([{ rehash: { ...memory.rehash, after: stoppedAt } }])
    }
    await memory.sweepUnstored()
    await memory.write([{ rehash: { after: undefined, doneAtMs: clock.nowMs() } }])
  }

  /** Together, so that two files that were swapped are recognized as each other. */
  async #distrust(changed: readonly Known[]): Promise<void> {
    const { memory, turns, onChanged } = this.#deps
    await turns.run(async () => {
      const current = changed.flatMap(({ path, tag }) =>
        memory.get(path)?.tag === tag ? (memory.get(path) ?? []) : [],
      )
      await memory.write(current.map((known) => ({ known: { ...known, seen: { ...known.seen, changedMs: 0 } } })))
    })
    for (const { path } of changed) onChanged(path)
  }
}
