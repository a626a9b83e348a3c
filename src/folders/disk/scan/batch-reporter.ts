// Reports one batch of changed paths: reads them, classifies them, shares the user's edits, and updates the index.
// The caller must hold the `turns` lock, so that no remote change is applied meanwhile.

import type { Abortable } from '../../../base/abort.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { codecs } from '../../../core/block.ts'
import type { Inspected } from '../fs/inspected.ts'
import { mayChangeUnseen, suspectsAmong } from '../holds/bit-rot.ts'
import { recreatedAmong } from '../moves/local/detect-recreated.ts'
import { replacedAmong } from '../moves/local/detect-replaced.ts'
import type { DiskParts } from '../parts.ts'
import type { Batch, Recheck } from './batch.ts'
import { BatchClassifier } from './batch-classifier.ts'
import { BatchIndexer } from './batch-indexer.ts'
import type { BatchSharer } from './batch-sharer.ts'
import type { Origins } from './origins.ts'
import { readChanged } from './read-items.ts'
import type { Read } from './reading.ts'

interface ReporterDeps extends DiskParts {
  origins: Origins
  onDamaged: (path: string) => void
}

export class BatchReporter {
  readonly #deps: ReporterDeps
  readonly #again: Map<string, Recheck>
  readonly #sharer: BatchSharer
  readonly #indexer: BatchIndexer
  readonly #classifier: BatchClassifier

  constructor(deps: ReporterDeps, sharer: BatchSharer, again: Map<string, Recheck>) {
    this.#deps = deps
    this.#again = again
    this.#sharer = sharer
    this.#indexer = new BatchIndexer(deps, again)
    this.#classifier = new BatchClassifier(deps, this.#indexer)
  }

  async report(changed: Inspected[], statAtMs: number, { signal }: Abortable): Promise<void> {
    const { store, index, mode, inspector, onDamaged } = this.#deps
    using lease = store.lease('changes in a folder', { isHeldNext: true })
    await using writer = store.writer(lease)

    const inUse = await mayChangeUnseen(inspector, changed, statAtMs)
    const blockWriter = mode === 'receive' ? discardingWriter : writer
    const { read, busy } = await readChanged(this.#deps, changed, { writer: blockWriter, signal })
    for (const path of busy) this.#again.set(path, 'busy')
    if (read.some(hasNodes)) await writer.flush({ signal })

    const { hasWanted } = index
    const renamed = await this.#deps.origins.renames.claim(read, (path) => this.#deps.entryEvents.renamedFrom(path))
    const suspects = await suspectsAmong(inspector, read, renamed)
    const replaced = this.#amongSelected(replacedAmong(read, renamed))
    const recreated = this.#amongSelected(await recreatedAmong(this.#deps, read))
    const batch: Batch = { read, statAtMs, inUse, hasWanted, renamed, suspects, replaced, recreated }

    const classified = await this.#classifier.classify(batch)
    const batchEdits = await this.#sharer.editsOf(batch, classified)
    await this.#indexer.flushFreshFiles(classified, batchEdits)
    await this.#sharer.share(
      { edits: batchEdits.edits, changesFor: (tags) => this.#indexer.changesOf(batch, classified, batchEdits, tags) },
      { unflushed: writer, signal },
    )
    for (const path of classified.damaged) onDamaged(path)
  }

  /**
   * The replaced paths that need new versions. A partly selected directory does not, since its unselected
   * contents have not been replaced.
   */
  #amongSelected(replaced: ReadonlySet<string>): Set<string> {
    const { mode, exclusions } = this.#deps
    const all = mode === 'receive' ? [] : [...replaced]
    return new Set(all.filter((path) => exclusions.tracked.relation(path) === 'selected'))
  }
}

/** True if a file has DAG nodes, which are read from the store before the edit and so must be flushed first. */
function hasNodes({ item }: Read): boolean {
  return item !== undefined && item.type !== 'folder' && item.cid.code !== codecs.raw
}
