// The part of the public surface that the type checker knows: the library's exports with all their methods, arguments and
// results, and the documents that commands print with `--json`.
import { basename, join } from 'node:path'
import type { Node } from 'typescript/ast'
import { isCallExpression, isPropertyAccessExpression } from 'typescript/ast/is'
import { API, type Checker, SignatureKind, SymbolFlags, type Type } from 'typescript/sync'
import type { Facts } from './facts.ts'

const containers = new Set(['Array', 'ReadonlyArray', 'AsyncIterable', 'AsyncGenerator'])
const argumentsMax = 5
/** Files that print documents. `config` prints the settings, which are recorded by their keys. */
const printers = /\/src\/cli\/(?!commands\/config\.ts)/
/** Members of a peer that only wire it to its own servers and workers. */
const wiring =
  /^export (createPeer\(\)|serve\w+\(…\)1)\.(reading|thumbnails|opening|page|served|uploads|rpc|devices|keys\.(by\w+|\w+Device|onChange)|mounts\.(all|flush|infos|requireNone)|(links|overview)\.(answer|find|isExposed|name|onWork|receive|shownBy|status|step|whileOpen))$/

const alternatives = (type: Type) => (type.isUnionType() ? type.getTypes() : [type])

export function addTypedSurface(facts: Facts, root: string): void {
  const api = new API({ cwd: root })
  try {
    const { program, checker } = api
      .createSnapshot({ openProjects: [join(root, 'src/tsconfig.json')] })
      .getProjects()[0]!
    const describe = (subject: string, type: Type, isInput = false) =>
      walk({ facts, checker, subject, field: '', isInput, parents: [] }, type)
    const index = checker.getSymbolAtLocation(program.getSourceFile(join(root, 'src/index.ts'))!)!
    for (const exported of checker.getExportsOfModule(index)) {
      const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      if (symbol.flags & SymbolFlags.Value) describe(`export ${exported.name}`, checker.getTypeOfSymbol(symbol)!)
      else describe(`type ${exported.name}`, checker.getDeclaredTypeOfSymbol(symbol), exported.name.endsWith('Options'))
    }
    for (const path of program.getSourceFileNames().filter((name) => printers.test(name))) {
      const types = printedDocuments(program.getSourceFile(path)!).flatMap((node) =>
        alternatives(checker.getTypeAtLocation(node)!),
      )
      for (const [at, type] of types.entries()) describe(`json ${basename(path)}#${at + 1}`, type)
    }
  } finally {
    api.close()
  }
}

/** The first argument of each `output.result(…)`. */
function printedDocuments(node: Node, found: Node[] = []): Node[] {
  if (isCallExpression(node) && isPropertyAccessExpression(node.expression) && node.expression.name.text === 'result')
    found.push(...node.arguments.slice(0, 1))
  node.forEachChild((child) => void printedDocuments(child, found))
  return found
}

interface Position {
  facts: Facts
  checker: Checker
  subject: string
  field: string
  isInput: boolean
  parents: Type[]
}

/** An input that may be left out is marked `?`, an output that is always present `!`: callers rely on both. */
function walk(at: Position, type: Type): void {
  const all = alternatives(type)
  const present = all.filter((each) => !(each.isIntrinsicType() && /^(undefined|null|void)$/.test(each.intrinsicName)))
  if (at.isInput === present.length < all.length) at.facts.add(at.subject, at.field, at.isInput ? '?' : '!')
  for (const each of present) {
    const primitive = primitiveOf(each)
    if (primitive) at.facts.add(at.subject, at.field, primitive)
    else if (!at.parents.includes(each)) walkObject({ ...at, parents: [...at.parents, each] }, each)
  }
}

function primitiveOf(type: Type): string | undefined {
  if (type.isBooleanLiteralType()) return 'boolean'
  if (type.isLiteralType()) return JSON.stringify(type.value)
  if (type.isIntersectionType()) return type.getTypes().map(primitiveOf).find(Boolean)
  return type.isIntrinsicType() ? type.intrinsicName : undefined
}

function walkObject(at: Position, type: Type): void {
  const { facts, checker, subject, field } = at
  const symbol = type.getSymbol()
  const name = symbol?.name ?? '__'
  if (type.isTypeReference() && (name === 'Promise' || containers.has(name) || checker.isTupleType(type))) {
    const suffix = name === 'Promise' ? '' : name.startsWith('Async') ? '*' : '[]'
    for (const item of checker.getTypeArguments(type).slice(0, 1)) walk({ ...at, field: field + suffix }, item)
    return
  }
  if (!name.startsWith('__') && symbol?.declarations[0]?.path.includes('/node_modules/')) {
    facts.add(subject, field, name)
    return
  }
  walkSignatures(at, type)
  for (const { valueType } of checker.getIndexInfosOfType(type)) walk({ ...at, field: `${field}{}` }, valueType)
  for (const property of checker.getPropertiesOfType(type)) {
    if (property.name.includes('#') || wiring.test(`${subject}${field}.${property.name}`)) continue
    const key = property.name.replace(/^__(@\w+)@\d+$/, '$1')
    // Nearly every method takes this callback; its argument is recorded once, as the type Progress.
    if (key === 'onProgress') facts.add(subject, `${field}.${key}`, '?')
    else walk({ ...at, field: `${field}.${key}` }, checker.getTypeOfSymbol(property)!)
  }
}

function walkSignatures(at: Position, type: Type): void {
  const { checker, subject, field, isInput } = at
  for (const signature of checker.getSignaturesOfType(type, SignatureKind.Call)) {
    for (let index = 0; index < argumentsMax; index++) {
      const parameter = checker.getParameterType(signature, index)
      if (!parameter || primitiveOf(parameter) === 'any') break
      walk({ ...at, subject: `${subject}${field}(…)`, field: `${index + 1}`, isInput: !isInput }, parameter)
    }
    walk({ ...at, subject: `${subject}${field}()`, field: '' }, checker.getReturnTypeOfSignature(signature)!)
  }
}
