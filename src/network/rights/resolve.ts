// The graph of statements, and the state that follows from it. Machines that have the same statements have the same state,
// whatever the order in which they got them. Pure, apart from the map that it keeps.
//
// A statement that takes a right away applies before concurrent statements, except for higher-ranking restrictions and
// their ancestors, so a demoted machine gains nothing by backdating. Of two admins who demote each other, the
// longer-standing one stays.
import { apply, emptyState, priorityOf, type Refusal, roleIn, type State } from './state.ts'
import type { Statement } from './statement.ts'

interface Node {
  statement: Statement
  parents: Node[]
  depth: number
  priority: number[] | undefined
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
    if (typeof after === 'string') return after
    // Accept a further `found` statement only from a founder or a current admin. Before `found` introduces roles,
    // everybody is an admin, so a restricted member could otherwise sign one that omits the first from its ancestors.
    if (statement.content.kind === 'found' && !this.#isFounder(statement.author)) return 'no admin'
    const node = { statement, parents, depth, priority: priorityOf(before, statement), after }
    this.#nodes.set(statement.id, node)
    for (const parent of parents) this.#heads.delete(parent)
    this.#heads.add(node)
    this.#state = undefined
    return undefined
  }

  #isFounder(peer: Statement['author']): boolean {
    const lists = this.statements().flatMap(({ content }) => (content.kind === 'found' ? [content.admins] : []))
    return lists.length === 0 || lists.some((admins) => admins.includes(peer)) || roleIn(this.state, peer) === 'admin'
  }
}

function stateAfter(heads: readonly Node[]): State {
  if (heads.length <= 1) return heads[0]?.after ?? emptyState
  let state = emptyState
  for (const { statement, depth } of inOrder(heads)) {
    const next = apply(state, statement, depth)
    if (typeof next !== 'string') state = next
  }
  return state
}

/** The order of applying statements: parents first, and those that take a right away as early as `priority` allows. */
function inOrder(heads: readonly Node[]): Set<Node> {
  const order = new Set<Node>()
  const frameOf = (below: readonly Node[]): { all: Node[]; restrictions: Node[] } => {
    const all = ancestry(below, order)
    return { all, restrictions: all.filter(({ priority }) => priority).sort((a, b) => byPriority(b, a)) }
  }
  // An explicit stack instead of recursion, since the authors of statements control the depth.
  const stack: { all: Node[]; restrictions: Node[]; last?: Node }[] = [frameOf(heads)]
  for (let frame = stack.at(-1); frame; frame = stack.at(-1)) {
    const next = frame.restrictions.pop()
    if (next) {
      if (!order.has(next)) stack.push({ ...frameOf(next.parents), last: next })
      continue
    }
    for (const node of frame.all.sort(byDepth)) order.add(node)
    if (frame.last) order.add(frame.last)
    stack.pop()
  }
  return order
}

function ancestry(nodes: readonly Node[], except: ReadonlySet<Node>): Node[] {
  const found = new Set(nodes.filter((node) => !except.has(node)))
  for (const node of found) for (const parent of node.parents) if (!except.has(parent)) found.add(parent)
  return [...found]
}

function byDepth(a: Node, b: Node): number {
  return a.depth - b.depth || (a.statement.id < b.statement.id ? -1 : 1)
}

function byPriority(a: Node, b: Node): number {
  const [[kind = 0, seniority = 0], [otherKind = 0, otherSeniority = 0]] = [a.priority!, b.priority!]
  return kind - otherKind || seniority - otherSeniority || byDepth(a, b)
}
