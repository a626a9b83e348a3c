// Walks DAGs as a stranger could, and reports where the rules stop that. It reads no file data. A rule for a path stops
// at files only, because an exception may lie below a directory.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { missingBlock } from '../../../base/failures.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { contentOf, linksIn, shardsIn } from '../../../content/files/read/list.ts'
import { linksOf } from '../../../content/files/unixfs/links.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isLeaf, keyOfNode } from '../../../core/walk.ts'
import { denyLimits } from './limits.ts'
import { type ContentPath, pathBelow, rootOfCid } from './roots.ts'
import type { DenyRules } from './rules.ts'

export interface SurveyDeps {
  /** A block that it cannot read counts as one without links. */
  reader: BlockReader
  rules: Pick<DenyRules, 'verdictOnBlock' | 'deniesPath' | 'mayMatchBelow' | 'namesPathsBelow'>
  clock: Clock
}

interface Visitor extends Abortable {
  /** Nothing below this block is visited. */
  onDenied(cid: CID): void
  onServed?(cid: CID): void
  /**
   * True for a node whose children need no visit. It is asked unless a rule names a path to them openly. `hasPaths`: a
   * double hash, or a rule for any root, may still name one.
   */
  skips?(node: CID, hasPaths: boolean): boolean
}

interface Step {
  cid: CID
  /** The paths to it that a rule may name. */
  paths: readonly ContentPath[]
}

export class Survey {
  readonly #deps: SurveyDeps
  readonly #visitor: Visitor
  readonly #breaks: Breaks
  /** The nodes that were expanded without `paths`, or to whose children none apply. */
  readonly #expanded = new Set<string>()
  #pathsLeft = 0

  constructor(deps: SurveyDeps, visitor: Visitor) {
    this.#deps = deps
    this.#visitor = visitor
    this.#breaks = new Breaks(deps.clock)
  }

  /** Skips what an earlier call has visited. */
  async visit(root: CID, paths: readonly ContentPath[] = []): Promise<void> {
    const pending: Step[] = [{ cid: root, paths }]
    this.#pathsLeft = denyLimits.pathsMax

    for (let step = pending.pop(); step; step = pending.pop()) {
      await this.#breaks.due(this.#visitor)
      for (const next of await this.#stepsAfter(step)) pending.push(next)
    }
  }

  async #stepsAfter(step: Step): Promise<Step[]> {
    const { rules } = this.#deps
    const { cid } = step
    const paths = this.#pathsLeft > 0 ? step.paths : []
    this.#pathsLeft -= paths.length

    if (rules.verdictOnBlock(cid) === 'denied') return this.#stopAt(cid)
    if (paths.length === 0 && this.#expanded.has(keyOfNode(cid))) return []

    const node = await readNode(this.#deps.reader, cid, this.#visitor)
    if (!node?.isDirectory && paths.some((path) => rules.deniesPath(path))) return this.#stopAt(cid)

    this.#visitor.onServed?.(cid)
    if (!node) return []

    const isNamed = paths.some(({ root }) => rules.namesPathsBelow(root))
    if (!isNamed && this.#visitor.skips?.(cid, node.isDirectory && paths.length > 0)) return []

    if (paths.length === 0 || !node.isDirectory) {
      if (this.#expanded.has(keyOfNode(cid))) return []
      this.#expanded.add(keyOfNode(cid))
    }

    const named = node.isDirectory ? await this.#namedSteps(node.block, paths) : undefined
    return named ?? node.links.map((link) => ({ cid: link, paths: [] }))
  }

  /** Undefined if the names of a directory's entries do not matter, or cannot be read. */
  async #namedSteps(directory: Block, inherited: readonly ContentPath[]): Promise<Step[] | undefined> {
    const { reader, rules } = this.#deps
    const { signal } = this.#visitor
    const root = rootOfCid(directory.cid)
    const paths = rules.mayMatchBelow(root) ? [...inherited, { root, path: '' }] : inherited
    if (paths.length === 0) return undefined

    try {
      for await (const { cid } of shardsIn(reader, directory, { signal })) this.#visitor.onServed?.(cid)

      return await Array.fromAsync(linksIn(reader, directory, { signal }), ({ name, cid }) => ({
        cid,
        paths: paths.map((path) => pathBelow(path, name)),
      }))
    } catch {
      signal?.throwIfAborted()
      return undefined
    }
  }

  #stopAt(cid: CID): Step[] {
    this.#visitor.onDenied(cid)
    return []
  }
}

interface Node {
  block: Block
  links: CID[]
  isDirectory: boolean
}

/** Undefined for a leaf, and for a block that cannot be read or decoded. */
export async function readNode(reader: BlockReader, cid: CID, { signal }: Abortable): Promise<Node | undefined> {
  const block = isLeaf(reader, cid) ? undefined : await reader.get(cid, { signal }).catch(missingBlock)
  signal?.throwIfAborted()
  if (!block) return undefined

  let links: CID[] = []
  try {
    links = linksOf(block)
    return { block, links, isDirectory: contentOf(unixfsOf(block)).type === 'directory' }
  } catch (error) {
    if (error instanceof FilesError) return { block, links, isDirectory: false }
    throw error
  }
}
