// The option `to-files` of `add`, which links what was added into the file tree. That comes after the add and
// its pins, which stay if the destination is refused, as in Kubo.
import type { CID } from 'multiformats/cid'
import { copyIntoTree } from '../../../peer/kubo/files/writes.ts'
import { invalid } from '../foreign-call.ts'
import type { Call } from './command.ts'
import { destinationOf, treePathOf } from './tree-paths.ts'

/** Garbage collection keeps each root from `add` on, until this is disposed of. */
export class AddedToTree implements Disposable {
  readonly #call: Call
  readonly #destination: string
  readonly #roots: { name: string; cid: CID }[] = []
  readonly #kept = new DisposableStack()

  constructor(call: Call, destination: string) {
    this.#call = call
    this.#destination = destination || '/'
    // Refuse a malformed path before anything is added.
    treePathOf(this.#destination)
  }

  add({ path, cid }: { path: string; cid: CID }): void {
    if (path.includes('/')) return

    this.#roots.push({ name: path, cid })
    this.#kept.use(this.#call.deps.store.whole.keep(cid))
  }

  async link(): Promise<void> {
    if (this.#roots.length > 1 && !this.#destination.endsWith('/'))
      throw invalid('to-files: MFS destination is a file: only one entry can be copied to it; end it with a slash')

    for (const { name, cid } of this.#roots) {
      const to = destinationOf(this.#destination, name)
      await copyIntoTree(this.#call, cid.toString(), to, { force: false, parents: false })
    }
  }

  [Symbol.dispose](): void {
    this.#kept.dispose()
  }
}
