// The graph of the ledger's signed statements about rights, and the state that follows from it. Each statement names as
// its parents the newest ones that its author knew. Machines that have the same statements have the same state,
// whatever the order in which they got them. Pure, apart from the map that it keeps.
//
// Two statements are concurrent if neither is an ancestor of the other. A "restriction" is a statement that takes a
// right away. Restrictions are applied as early as possible, so a demoted machine gains nothing by signing a statement
// with old parents. Concurrent restrictions are applied by priority: of two admins who demote each other, the
// longer-standing one stays.
import { apply, emptyState, type Priority, priorityOf, type Refusal, roleIn, type State } from './state.ts'
import type { Statement } from './statement.ts'

interface Node {
  statement: Statement
  parents: Node[]
  /** The length of the longest chain of ancestors. */
  depth: number
  /** Set for a restriction: a statement that takes a right away. */
  priority: Priority | undefined
  /** The state that results from this statement and its ancestors. */
  after: State
}

export class Graph {
  /** Parents come before their children. */
  readonly #nodes = new Map<string, Node>()
  readonly #heads = new Set<Node>()
  #state: State | undefined

  get size(): number {
    return this.#nodes.size
  }

  get state(): State {
    this.#state ??= stateAfter([...this.#heads])
    return this.#state
  }

  /** The statements that no other names as a parent, sorted. */
  heads(): string[] {
    return Array.from(this.#heads, ({ statement }) => statement.id).sort()
  }

  has(id: string): boolean {
    return this.#nodes.has(id)
  }

  /** Parents first. */
  statements(): Statement[] {
    return Array.from(this.#nodes.values(), ({ statement }) => statement)
  }

  /** An independent graph with the same statements. */
  copy(): Graph {
    const copy = new Graph()
    for (const [id, node] of this.#nodes) copy.#nodes.set(id, node)
    for (const head of this.#heads) copy.#heads.add(head)
    copy.#state = this.#state
    return copy
  }

  /**
   * Adds a statement if its ancestors gave its author the right to make it, and otherwise returns the reason. A
   * concurrent statement may still overrule it.
   */
  add(statement: Statement): Refusal | 'unknown parent' | undefined {
    if (this.#nodes.has(statement.id)) return undefined
    if (!statement.parents.every((id) => this.#nodes.has(id))) return 'unknown parent'

    const parents = Array.from(new Set(statement.parents), (id) => this.#nodes.get(id)!)
    const before = stateAfter(parents)
    const depth = parents.reduce((most, parent) => Math.max(most, parent.depth + 1), 0)
    const after = apply(before, statement, depth)
    // A string is the reason for a refusal.
    if (typeof after === 'string') return after

    // A `found` statement introduces roles, and until then everybody is an admin. A restricted member could use that
    // by signing a second one whose ancestors omit the first. So the author is also checked against the whole graph.
    if (statement.content.kind === 'found' && !this.#mayFound(statement.author)) return 'no admin'

    const node = { statement, parents, depth, priority: priorityOf(before, statement), after }
    this.#nodes.set(statement.id, node)
    for (const parent of parents) this.#heads.delete(parent)
    this.#heads.add(node)
    this.#state = undefined
    return undefined
  }

  /** Anybody may make the first `found` statement. A further one needs an original admin or a current one. */
  #mayFound(peer: Statement['author']): boolean {
    const foundings = this.statements()
      .map(({ content }) => content)
      .filter((content) => content.kind === 'found')
    if (foundings.length === 0) return true

    const isListed = foundings.some(({ admins }) => admins.includes(peer))
    return isListed || roleIn(this.state, peer) === 'admin'
  }
}

function stateAfter(heads: readonly Node[]): State {
  if (heads.length <= 1) return heads[0]?.after ?? emptyState

  let state = emptyState
  for (const { statement, depth } of applicationOrder(heads)) {
    const next = apply(state, statement, depth)
    // A statement that is refused in this order has been overruled, and is skipped.
    if (typeof next !== 'string') state = next
  }
  return state
}

/** One call of `place` in the description of `applicationOrder`. */
interface Frame {
  /** The statements to place. */
  ancestors: Node[]
  /** The restrictions among `ancestors` that are still to be handled. The last one has the highest priority. */
  restrictions: Node[]
  /** The restriction that this frame was started for, which is placed after `ancestors`. Undefined at the top level. */
  startedFor: Node | undefined
}

/**
 * The order of applying statements: parents first, and restrictions as early as possible. In recursive form:
 *
 *     place(statements):
 *       for each restriction among them, the highest priority first:
 *         place(its ancestors), and then append the restriction
 *       append the remaining statements by depth
 *
 * For example, let A be the parent of both B and C, and let R, a restriction, be a child of C. By depth alone, B would
 * come before R. Here the order is A, C, R, B.
 */
function applicationOrder(heads: readonly Node[]): Set<Node> {
  const order = new Set<Node>()

  // An explicit stack instead of recursion, since the authors of statements control the depth.
  const stack = [frameOf(heads, undefined, order)]
  while (stack.length > 0) {
    const frame = stack.at(-1)!
    const restriction = frame.restrictions.pop()

    if (!restriction) {
      placeRest(frame, order)
      stack.pop()
    } else if (!order.has(restriction)) {
      stack.push(frameOf(restriction.parents, restriction, order))
    }
  }
  return order
}

/** A frame for `parents` and their ancestors, as far as they are not placed yet. */
function frameOf(parents: readonly Node[], startedFor: Node | undefined, placed: ReadonlySet<Node>): Frame {
  const ancestors = ancestry(parents, placed)
  const restrictions = ancestors.filter(({ priority }) => priority)
  restrictions.sort(highestPriorityFirst).reverse()
  return { ancestors, restrictions, startedFor }
}

/** Finishes a frame whose restrictions are placed. Adding a node that is in `order` already does not move it. */
function placeRest({ ancestors, startedFor }: Frame, order: Set<Node>): void {
  for (const node of ancestors.sort(byDepth)) order.add(node)
  if (startedFor) order.add(startedFor)
}

/** The nodes and all their ancestors, without those in `except`. */
function ancestry(nodes: readonly Node[], except: ReadonlySet<Node>): Node[] {
  const found = new Set(nodes.filter((node) => !except.has(node)))
  // The loop also visits the nodes that it adds.
  for (const node of found) {
    for (const parent of node.parents) if (!except.has(parent)) found.add(parent)
  }
  return [...found]
}

function byDepth(a: Node, b: Node): number {
  if (a.depth !== b.depth) return a.depth - b.depth
  return a.statement.id < b.statement.id ? -1 : 1
}

function highestPriorityFirst(a: Node, b: Node): number {
  const first = a.priority!
  const second = b.priority!
  return first.rank - second.rank || first.seniority - second.seniority || byDepth(a, b)
}
