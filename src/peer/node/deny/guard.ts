// The checks with which every gateway, link and ticket applies the rules to a request. All throw CONTENT_DENIED.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import type { Ref } from '../../../core/ref.ts'
import { keyOfNode } from '../../../core/walk.ts'
import { NodeError } from '../../home/errors.ts'
import type { DeniedBlocks } from '../served/denied-blocks.ts'
import { denyLimits } from './limits.ts'
import { type GivenRef, pathsOfRef } from './places.ts'
import { type ContentPath, type PathRoot, pathBelow, rootOfCid, rootOfName } from './roots.ts'
import type { DenyRules } from './rules.ts'
import { Survey, type SurveyDeps } from './survey.ts'

interface GuardDeps extends Pick<SurveyDeps, 'clock'> {
  readable: BlockStore
  rules: DenyRules
  /** Set where strangers choose the CID, and so could ask for the parts of denied content. */
  withheld?: DeniedBlocks
}

/** It does not say which rule applies, since a double hash is meant to hide that. */
export function contentDenied(): NodeError {
  return new NodeError('CONTENT_DENIED', 'this content, or a part of it, has been taken down and is not served')
}

export class DenyGuard {
  readonly #deps: GuardDeps
  /** The trees in which `requireTree` has found nothing. */
  #cleanTrees = new Lru<string, true>(denyLimits.verdictsMax)
  /** Requests begin with few directories, whose encodings for double hashes cost more than the lookups. */
  readonly #roots = new Lru<string, PathRoot>(denyLimits.rootsMax)

  constructor(deps: GuardDeps) {
    this.#deps = deps
  }

  /** Call it when the rules change. */
  forget(): void {
    this.#cleanTrees = new Lru(denyLimits.verdictsMax)
  }

  readonly refuses = (cid: CID): boolean => {
    const { rules, withheld, readable } = this.#deps
    if (withheld?.has(cid)) return true
    if (rules.verdictOnBlock(cid) !== 'denied') return false

    if (readable.has(cid)) withheld?.notice(cid)
    return true
  }

  readonly requireBlock = (cid: CID): CID => {
    if (this.refuses(cid)) throw contentDenied()
    return cid
  }

  /** For an IPNS or DNS name, before it is resolved. Returns what `requireTree` needs. */
  requireName(name: string, names: readonly string[] = []): ContentPath[] {
    const root = this.#deps.rules.isEmpty ? undefined : rootOfName(name)
    if (!root) return []

    // A denied name is not resolved, whatever follows it.
    const asked = { root, path: pathOf(names) }
    this.requirePaths([{ root, path: '' }, asked])
    return [asked]
  }

  /** For a path below what was given out by a folder, name, label or IPNS name. Returns what `requireTree` needs. */
  requireGiven(given: GivenRef, names: readonly string[] = []): ContentPath[] {
    const { rules } = this.#deps
    if (rules.isEmpty) return []

    const paths = pathsOfRef(given).map((path) => names.filter(Boolean).reduce(pathBelow, path))
    this.requirePaths(
      paths.flatMap(({ root, path }) => [
        { root, path: '' },
        { root, path },
      ]),
    )
    return paths.filter(({ root }) => rules.mayMatchBelow(root))
  }

  /** Before the path is resolved, so that denied content is not fetched. Returns what `requireTree` needs. */
  requireRef({ root, path }: Ref): ContentPath[] {
    if (this.#deps.rules.isEmpty) return []

    this.requireBlock(root)
    const asked = { root: path.length > 0 ? this.#rootOf(root) : rootOfCid(root), path: pathOf(path) }
    if (asked.path !== '') this.requirePaths([asked])
    return [asked]
  }

  /** After a path is resolved. `way` has the CIDs along it. */
  requireWay(way: readonly CID[], names: readonly string[]): void {
    // In structured data, several names can lead from one block to the next.
    const hasOneNameEach = way.length === names.length + 1
    for (const [at, root] of way.entries()) {
      if (at > 0) this.requireRef({ root, path: hasOneNameEach ? names.slice(at) : [] })
    }
  }

  /**
   * For an archive or a whole download, which would otherwise break off at the denied part. By default it sees only the
   * stored blocks, so the download must check its blocks too.
   */
  async requireTree(
    root: CID,
    paths: readonly ContentPath[],
    { reader = this.#deps.readable, signal }: Abortable & { reader?: BlockReader },
  ): Promise<void> {
    const { rules, withheld, clock } = this.#deps
    const isCoveredBySet = paths.every((path) => path.root.key.startsWith('ipfs'))
    if (rules.isEmpty || (withheld?.isClear && isCoveredBySet)) return

    const cleanTrees = this.#cleanTrees
    const key = JSON.stringify([root.toString(), paths.map((path) => [path.root.key, path.path])])
    if (cleanTrees.get(key)) return

    const onDenied = (): never => {
      throw contentDenied()
    }
    await new Survey({ reader, rules, clock }, { onDenied, signal }).visit(root, paths)
    cleanTrees.set(key, true)
  }

  /** Checks each block as it is read, so that a takedown also ends a running download. */
  reader(content: BlockReader): BlockReader {
    return { get: async (cid, options) => await content.get(this.requireBlock(cid), options) }
  }

  requirePaths(paths: readonly ContentPath[]): void {
    if (paths.some((path) => this.#deps.rules.deniesPath(path))) throw contentDenied()
  }

  #rootOf(cid: CID): PathRoot {
    const key = keyOfNode(cid)
    // The CID may point into the bytes of a block, which the cache must not keep.
    const root = this.#roots.get(key) ?? rootOfCid(CID.decode(Uint8Array.from(cid.bytes)))
    this.#roots.set(key, root)
    return root
  }
}

function pathOf(names: readonly string[]): string {
  return names.filter(Boolean).join('/')
}
