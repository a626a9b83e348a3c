// Finds the mutants of a source file. A mutant differs from the source in one operator or boolean literal.
import { parseSync, type Span, Visitor } from 'oxc-parser'

/** Replaces the text from `start` to `end`. */
export interface Mutant extends Span {
  replacement: string
}

/** An ordering gets two mutants: one moves its boundary, and one negates it. */
const operatorReplacements = new Map([
  ['<', ['<=', '>=']],
  ['<=', ['<', '>']],
  ['>', ['>=', '<=']],
  ['>=', ['>', '<']],
  ['===', ['!==']],
  ['!==', ['===']],
  ['&&', ['||']],
  ['||', ['&&']],
  ['+', ['-']],
  ['-', ['+']],
  ['+=', ['-=']],
  ['-=', ['+=']],
])

const methodReplacements = new Map([
  ['min', 'max'],
  ['max', 'min'],
  ['some', 'every'],
  ['every', 'some'],
])

/** Returns the mutants in the order of their positions. `code` is JavaScript. */
export function mutantsOf(code: string): Mutant[] {
  const { program, comments, errors } = parseSync('source.js', code, { sourceType: 'module' })
  if (errors[0]) throw new Error(errors[0].message)

  const mutants: Mutant[] = []
  const isInComment = (at: number): boolean => comments.some(({ start, end }) => start <= at && at < end)
  const mutateOperator = ({ left, operator }: { left: Span; operator: string }): void => {
    let start = code.indexOf(operator, left.end)
    while (isInComment(start)) start = code.indexOf(operator, start + 1)

    const end = start + operator.length
    for (const replacement of operatorReplacements.get(operator) ?? []) mutants.push({ start, end, replacement })
  }

  new Visitor({
    AssignmentExpression: mutateOperator,
    BinaryExpression: mutateOperator,
    LogicalExpression: mutateOperator,
    UnaryExpression({ operator, start }) {
      if (operator === '!') mutants.push({ start, end: start + 1, replacement: '' })
    },
    CallExpression({ callee }) {
      if (callee.type !== 'MemberExpression') return
      const { start, end } = callee.property
      const replacement = methodReplacements.get(code.slice(start, end))
      if (replacement) mutants.push({ start, end, replacement })
    },
    Literal({ value, start, end }) {
      if (typeof value === 'boolean') mutants.push({ start, end, replacement: String(!value) })
    },
  }).visit(program)

  return mutants.sort((a, b) => a.start - b.start)
}

export function applyMutant(code: string, { start, end, replacement }: Mutant): string {
  return code.slice(0, start) + replacement + code.slice(end)
}
