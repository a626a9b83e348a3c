// The operations and arguments that the remote API offers. Everything else is refused, so a new operation or option
// stays local until it is listed here.
import { listOperations, type NamedOperation, type Operation, positional } from '../../../api/operation.ts'
import { operations } from '../../../api/operations.ts'
import { bytes, type Fields } from '../../../api/schema.ts'
import type { KeyOptions } from '../../../peer/ground/reading/reading.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import type { Caller } from '../../../peer/kubo/deps.ts'

const pinOptions = ['copies', 'wait', 'expiresMs', 'offload', 'label', 'replaces', 'maxSize']
const namingOptions = ['name', 'ifVersion']
const nameWriteOptions = ['w', 'strict', 'ifVersion']

/**
 * The allowed arguments of each route. The argument that carries content is not listed: it is allowed as the request
 * body, but not as a string, which could be a path on this machine.
 */
const allowed: Readonly<Record<string, readonly string[]>> = {
  add: ['expiresWith', ...pinOptions, 'profile', 'pin', 'onlyHash'],
  cat: ['ref', 'offset', 'length'],
  ls: ['ref', 'recursive'],
  diff: ['old', 'new'],
  stat: ['ref'],
  find: ['ref'],
  export: ['ref'],
  import: [...pinOptions, 'pin'],
  'dag/put': [...pinOptions, ...namingOptions, 'pin'],
  'dag/put-all': [...pinOptions, ...namingOptions, 'pin'],
  'dag/get': ['ref'],
  'dir/edit': ['ref', 'changes', ...pinOptions, ...namingOptions, 'profile'],
  'dir/put': ['ref', 'to', ...pinOptions, ...namingOptions, 'profile'],
  'pin/add': ['ref', ...pinOptions],
  'pin/set': ['ref', 'copies', 'all'],
  'pin/rm': ['ref', 'force'],
  'pin/restore': ['ref'],
  'pin/ls': ['partial', 'removed'],
  status: ['ref'],
  'name/get': ['name', 'r', 'strict'],
  'name/set': ['name', 'value', ...nameWriteOptions, 'merge', 'pin', 'copies', 'wait', 'maxSize'],
  'name/rm': ['name', ...nameWriteOptions],
  'name/ls': ['prefix', 'r', 'partial', 'after', 'limit'],
  'name/watch': ['prefix', 'initial'],
  'name/history': ['name', 'r'],
  'name/policies': [],
  // Only for a deploy key (deploying.ts).
  'name/publish': ['ref', 'key', 'lifetimeMs', 'ttlMs'],
  'name/resolve': ['name'],
  'ipns/watch': ['name'],
}

export const remoteRoutes: readonly NamedOperation[] = listOperations(operations).filter(({ operation }) =>
  Object.hasOwn(allowed, operation.path),
)

/** A route with only its allowed arguments, for the OpenAPI document. */
export function narrowed({ name, operation }: NamedOperation): NamedOperation {
  const { path, body } = operation
  const options = Object.entries(operation.options as Fields).filter(([option]) => allowed[path]!.includes(option))
  const positionalArgs = positional({
    ...operation.positional.fields,
    ...(body !== undefined && { [body]: bytes('the request body') }),
  })

  return { name, operation: { ...operation, positional: positionalArgs, options: Object.fromEntries(options) } }
}

/** The arguments with which an operation runs for an access key. Throws ACCESS_DENIED. */
export function argumentsForKey(
  { path, body, allows }: Operation,
  args: Record<string, unknown>,
  { isReadOnly, reachesFolder }: Pick<Caller, 'isReadOnly' | 'reachesFolder'>,
): Record<string, unknown> & KeyOptions {
  if (isReadOnly && allows !== 'read') throw new NodeError('ACCESS_DENIED', 'this access key is read-only')
  if (path === 'status' && args.ref === undefined) throw notOffered("'status' without the REF of a pin")

  for (const [name, value] of Object.entries(args)) {
    const isBody = name === body && typeof value !== 'string'
    if (!isBody && !allowed[path]!.includes(name)) throw notOffered(`the argument '${name}' of '${path}'`)
  }

  return { ...args, isByKey: true, reachesFolder }
}

export function notOffered(what: string): NodeError {
  return new NodeError(
    'ACCESS_DENIED',
    `the remote API does not offer ${what}; /api/v1/openapi.json lists what it does`,
  )
}
