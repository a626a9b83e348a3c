// Applies takedowns to one request of a gateway: to its name or CID before anything is looked up, to the path that it
// resolves to, and to each block that it reads. The checks throw CONTENT_DENIED.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { Resolved } from '../../../content/files/read/resolve.ts'
import { parseCid } from '../../../core/cid.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Ref } from '../../../core/ref.ts'
import type { MatchedRef } from '../../ground/reading/refs.ts'
import type { DenyGuard } from '../../node/deny/guard.ts'
import { type ContentPath, pathBelow } from '../../node/deny/roots.ts'

export class Denial {
  readonly #guard: DenyGuard
  /** The names below the first part of the requested path. */
  readonly #below: string[]
  /** The requested path, from each name and root that it leads through. */
  readonly #paths: ContentPath[] = []
  /** The DNS and IPNS names that the request leads through. */
  readonly #siteNames: string[] = []
  #resolvedNames: readonly string[] = []

  constructor(guard: DenyGuard, { kind, names }: { kind: 'ipfs' | 'ipns' | 'name'; names: readonly string[] }) {
    const [first = '', ...below] = names
    this.#guard = guard
    this.#below = below

    const root = kind === 'ipfs' ? parseCid(first) : undefined
    if (root) guard.requireBlock(root)
    if (kind === 'ipns') this.#enterName(first)
  }

  /** Returns the reader for the request. */
  enter(resolved: MatchedRef, content: BlockReader): BlockReader {
    for (const { name } of resolved.ipnsNames ?? []) this.#enterName(name)
    this.#paths.push(...this.#guard.requireRef(resolved))
    this.#resolvedNames = resolved.path

    return this.#guard.reader(content)
  }

  refuses(cid: CID): boolean {
    return this.#guard.refuses(cid)
  }

  /** With `isTree`, the reply has everything below the target. */
  async requireTarget({ cid, way }: Resolved, { isTree, signal }: Abortable & { isTree: boolean }): Promise<void> {
    this.#guard.requireWay(way, this.#resolvedNames)
    if (isTree) await this.#guard.requireTree(cid, this.#paths, { signal })
  }

  /** For what a rule in `_redirects` serves instead of the requested path. `namesInSite` lead to it from the site. */
  requireSubstitute(ref: Ref, namesInSite: readonly string[], { way }: Resolved): void {
    for (const name of this.#siteNames) this.#paths.push(...this.#guard.requireName(name, namesInSite))
    this.#paths.push(...this.#guard.requireRef(ref))
    this.#guard.requireWay(way, ref.path)
  }

  /** For a file of the directory that is served in its place. */
  requireEntry(name: string): void {
    this.#guard.requirePaths(this.#paths.map((path) => pathBelow(path, name)))
  }

  #enterName(name: string): void {
    this.#siteNames.push(name)
    this.#paths.push(...this.#guard.requireName(name, this.#below))
  }
}
