// Checks that no error is discarded without a reason.
import { type Finding, folderOf, isNode, lineOf, nameOf, nodesOf, type Source, type SyntaxNode } from './source.ts'

const advice = "use 'logged' or another handler of src/base/failures.ts, or say in a comment why that is harmless"

/** A handler that does nothing needs a comment: inside it, or directly above its line or its statement. */
export function discardedErrors(sources: Source[]): Finding[] {
  return sources.filter(({ path }) => folderOf(path) !== undefined).flatMap(discardedIn)
}

function discardedIn(source: Source): Finding[] {
  const found: Finding[] = []
  for (const { node } of nodesOf(source.program)) {
    const handler = handlerOf(node)
    if (!handler) continue

    const statement = statementAround(source, node)
    const isResultUnused = statement.expression === node || (statement.expression as SyntaxNode)?.argument === node
    const discards = doesNothing(handler) || (isResultUnused && onlyChecksSignal(source, handler))
    if (discards && !isExplained(source, handler, statement))
      found.push(`${source.path}:${lineOf(source, handler.start)}: an error is discarded; ${advice}`)
  }
  return found
}

function handlerOf(node: SyntaxNode): SyntaxNode | undefined {
  if (node.type === 'CatchClause') return node
  if (node.type !== 'CallExpression') return undefined

  const method = nameOf((node.callee as SyntaxNode).property)
  const [first, second] = node.arguments as SyntaxNode[]
  if (method === 'catch') return first
  return method === 'then' ? second : undefined
}

function doesNothing(handler: SyntaxNode): boolean {
  if (handler.type === 'Identifier') return /^(ignored?|noop|nothing|swallow)(Errors?)?$/.test(nameOf(handler)!)

  const { body } = handler
  if (!isNode(body)) return false
  if (body.type === 'BlockStatement') return (body.body as SyntaxNode[]).length === 0
  if (body.operator === 'void') return (body.argument as SyntaxNode).type === 'Literal'
  return body.name === 'undefined' || body.raw === 'null'
}

function onlyChecksSignal({ text }: Source, { body }: SyntaxNode): boolean {
  return isNode(body) && /^(void )?[\w.#?]+\.throwIfAborted\(\)$/.test(text.slice(body.start, body.end))
}

function statementAround({ program }: Source, { start, end }: SyntaxNode): SyntaxNode {
  const isAround = (node: SyntaxNode): boolean =>
    node.start <= start && end <= node.end && /(Statement|Declaration|Definition)$/.test(node.type)
  return nodesOf(program).findLast(({ node }) => isAround(node))!.node
}

function isExplained(source: Source, handler: SyntaxNode, statement: SyntaxNode): boolean {
  const linesAbove = [handler, statement].map(({ start }) => lineOf(source, start) - 1)
  return source.comments.some(({ start, isLine }) => {
    const isInside = handler.start < start && start < handler.end
    return isInside || (isLine && linesAbove.includes(lineOf(source, start)))
  })
}
