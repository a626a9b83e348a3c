// Validates the changes of a directory edit, before any of them has an effect. Pure.
import type { RequestedChange } from '../../../api/dir.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { namesIn } from '../../../content/files/add/add-entries.ts'
import type { Path } from '../../../content/files/edit/tree-edit.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { NodeError } from '../../home/errors.ts'

export type Change =
  /** A string as `source` is a path on this machine. */
  | { kind: 'put'; path: Path; source: string | AsyncIterable<Uint8Array> }
  | { kind: 'link'; path: Path; target: string }
  | { kind: 'move'; path: Path; to: Path }
  | { kind: 'makeDirectory' | 'delete'; path: Path }

/** The changed entries and their directories stay in memory until the edit ends. */
const changesMax = 100_000

/** For each kind of change, the properties of which it needs exactly one. */
const operands = { put: ['content', 'base64'], link: ['target'], makeDirectory: [], move: ['to'], delete: [] } as const

const kinds = Object.keys(operands) as Change['kind'][]

/** Throws REQUEST_INVALID, NAME_INVALID and TOO_DEEP. */
export function readChanges(requested: readonly RequestedChange[]): Change[] {
  if (requested.length > changesMax) throw invalid(`changes can have at most ${changesMax} items`)

  return requested.map((change, index) => readChange(change, `changes[${index}]`))
}

function readChange(change: RequestedChange, what: string): Change {
  const kind = kindOf(change, what)
  const path = change[kind]!
  const where = `${what}.${kind}`

  switch (kind) {
    case 'put':
      return { kind, path: readPath(path, where), source: contentOf(change, what) }
    case 'link':
      return { kind, path: readPath(path, where), target: change.target! }
    case 'move':
      return { kind, path: readPath(withoutLastSlash(path), where), to: readPath(change.to!, `${what}.to`) }
    default:
      return { kind, path: readPath(withoutLastSlash(path), where) }
  }
}

function kindOf(change: RequestedChange, what: string): Change['kind'] {
  const given = Object.entries(change).flatMap(([name, value]) => (value === undefined ? [] : [name]))

  const [kind, secondKind] = kinds.filter((name) => given.includes(name))
  if (!kind || secondKind) throw invalid(`${what} must have exactly one of ${kinds.join(', ')}`)

  const expected: readonly string[] = operands[kind]
  const others = given.filter((name) => name !== kind)
  const unexpected = others.find((name) => !expected.includes(name))
  if (unexpected !== undefined) throw invalid(`${what} has '${unexpected}', which does not go with '${kind}'`)
  if (others.length > 1) throw invalid(`${what} cannot have both '${others[0]}' and '${others[1]}'`)
  if (others.length === 0 && expected.length > 0) throw invalid(`${what} has '${kind}', and so needs '${expected[0]}'`)

  return kind
}

function contentOf({ content, base64 }: RequestedChange, what: string): AsyncIterable<Uint8Array> {
  if (typeof content === 'object') return content
  if (content !== undefined) return once(Buffer.from(content))

  // Node.js skips invalid characters, which would silently store other bytes.
  const bytes = Buffer.from(base64!, 'base64')
  const isExact = bytes.toString('base64') === base64!.padEnd(4 * Math.ceil(base64!.length / 4), '=')
  if (!isExact) throw invalid(`${what}.base64 is not valid Base64`)

  return once(bytes)
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes
}

/** `what` names the argument. Throws NAME_INVALID and TOO_DEEP. */
export function readPath(path: string, what: string): Path {
  if (/^\.?\/?$/.test(path))
    throw new FilesError('NAME_INVALID', `${what} must name an entry inside the directory, not the directory itself`)
  if (path.endsWith('/'))
    throw new FilesError('NAME_INVALID', `${what} must end with the entry's name, not with a slash`)

  try {
    return namesIn(path)
  } catch (cause) {
    throw new FilesError((cause as FilesError).code, `${what}: ${sentenceOf(cause)}`, { cause })
  }
}

function withoutLastSlash(path: string): string {
  return path.replace(/\/$/, '')
}

function invalid(why: string): NodeError {
  return new NodeError('REQUEST_INVALID', why)
}
