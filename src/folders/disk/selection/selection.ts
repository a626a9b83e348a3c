// Which paths of a folder belong to a list of selected subpaths. Pure.
import { extname } from 'node:path'
import { limits } from '../../../core/limits.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { originalOf } from '../../map/conflict-names.ts'

/** The selected paths; undefined selects the whole folder. */
export type Subpaths = readonly string[] | undefined

/** A path's relation to the selection. An `ancestor` is above a selected path, and may contain unselected ones too. */
export type Relation = 'selected' | 'ancestor' | 'unselected'

interface TreeNode {
  isSelected: boolean
  children: Map<string, TreeNode>
}

/** The most bytes in one UTF-8 character. A name that was truncated is fewer bytes than this below the limit. */
const characterBytesMax = 4

export class Selection {
  subpaths: Subpaths
  readonly #top: TreeNode

  constructor(subpaths: Subpaths) {
    this.subpaths = subpaths
    this.#top = { isSelected: subpaths === undefined, children: new Map() }
    // The ignore files are always selected, because their rules apply on every machine.
    this.#mark([...(subpaths ?? []), ...ruleFileNames])
  }

  /**
   * The subpaths plus `added`, sorted and without nested ones: `a/b` and `c` with `a` gives `a` and `c`. It must not be
   * called on a selection of the whole folder.
   */
  with(added: readonly string[]): string[] {
    const paths = [...new Set([...this.subpaths!, ...added])]
    const combined = new Selection(paths)
    return paths.filter((path) => combined.#isOutermost(path)).sort()
  }

  add(added: readonly string[]): void {
    if (this.subpaths !== undefined) this.subpaths = this.with(added)
    this.#mark(added)
  }

  /** True if a selected path has no selected ancestor. `#follow` would stop at that ancestor, before the last name. */
  #isOutermost(path: string): boolean {
    const lastDepth = namesOf(path).length - 1
    return this.#follow(path).depth === lastDepth
  }

  #mark(paths: readonly string[]): void {
    for (const path of paths) {
      let node = this.#top
      for (const name of namesOf(path)) {
        if (!node.children.has(name)) node.children.set(name, { isSelected: false, children: new Map() })
        node = node.children.get(name)!
      }
      node.isSelected = true
    }
  }

  /** If `a/b` is selected, the conflict copies of `a/b` and of `a` count as selected too. */
  relation(path: string): Relation {
    return this.#top.isSelected ? 'selected' : this.#follow(path).relation
  }

  has(path: string): boolean {
    return this.relation(path) !== 'unselected'
  }

  /** The topmost unselected path at or above a path; undefined if there is none. */
  unselectedRoot(path: string): string | undefined {
    if (this.#top.isSelected) return undefined
    const { relation, depth } = this.#follow(path)
    return relation === 'unselected' ? path.split('/', depth + 1).join('/') : undefined
  }

  /** True if every path that the other selects is selected here. */
  includes({ subpaths }: Selection): boolean {
    if (subpaths === undefined) return this.#top.isSelected
    return subpaths.every((path) => this.relation(path) === 'selected')
  }

  union(other: Selection): Selection {
    if (other.includes(this)) return other
    if (this.includes(other)) return this

    const subpaths = new Set([...this.subpaths!, ...other.subpaths!])
    return new Selection([...subpaths])
  }

  /**
   * Follows a path down the tree, and stops at the first name that is selected or is not in the tree. `depth` is the
   * position of that name, from 0.
   */
  #follow(path: string): { relation: Relation; depth: number } {
    const names = namesOf(path)
    let node = this.#top

    for (const [depth, name] of names.entries()) {
      const child = node.children.get(name)
      if (child?.isSelected) return { relation: 'selected', depth }
      if (!child) {
        const isCopy = depth === names.length - 1 && isCopyOfAny(name, node.children)
        return { relation: isCopy ? 'selected' : 'unselected', depth }
      }
      node = child
    }

    return { relation: 'ancestor', depth: names.length }
  }
}

/** Splits a path into NFC names, since shells and file systems differ in the Unicode form that they use. */
function namesOf(path: string): string[] {
  return path === '' ? [] : path.normalize().split('/')
}

function isCopyOfAny(name: string, originals: ReadonlyMap<string, unknown>): boolean {
  const original = originalOf(name)
  if (original === undefined) return false
  if (originals.has(original) || isCopyOfAny(original, originals)) return true

  // The original's name may have been truncated to make room for the suffix of the copy.
  const mayBeTruncated = Buffer.byteLength(name) > limits.nameBytesMax - characterBytesMax
  if (!mayBeTruncated) return false

  const stem = original.slice(0, original.length - extname(original).length)
  return originals.keys().some((other) => other.startsWith(stem))
}
