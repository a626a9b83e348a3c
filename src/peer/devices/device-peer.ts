// The peer as one request of a paired device sees it: the operations of the allowlist, checked against the device's
// grant (what its access key allows), and a few lists that are filtered to its folders. Every other operation is
// refused.

import { isAbsolute } from 'node:path'
import { listOperations, type Operation } from '../../api/operation.ts'
import { operations, type Peer } from '../../api/operations.ts'
import { abortable } from '../../base/abort.ts'
import { abandoned } from '../../base/failures.ts'
import type { ChangeOptions } from '../../folders/ignore/protection.ts'
import { typedIdOf } from '../../folders/registry/namesakes.ts'
import { NodeError } from '../home/errors.ts'
import type { LocalPeer } from '../operations/local-peer.ts'
import { folderRules, type Rule } from './allowlist.ts'
import { type Access, openFolder } from './device-access.ts'
import { deviceError } from './errors.ts'
import { type Args, filteredOperations } from './filtered-operations.ts'

interface Method {
  /** Where the method is in `Peer`, such as `['folders', 'read']`. */
  methodPath: readonly string[]
  operation: Operation
}

/** The arguments of one call. For `read('photos', 'a.jpg', { offset: 5 })`, `options` is `{ offset: 5 }`. */
interface NamedArguments {
  options: Args
  /** The options, and the positional arguments by their names: `{ offset: 5, name: 'photos', path: 'a.jpg' }`. */
  args: Args
}

const allOperations = listOperations(operations)

/** Whether a device can use an operation at all. */
export function isForDevices({ path }: Operation): boolean {
  return Object.hasOwn(filteredOperations, path) || Object.hasOwn(folderRules, path)
}

export function notForDevices(what: string): NodeError {
  return new NodeError('ACCESS_DENIED', `a paired device cannot use ${what}`)
}

/** Builds an object with the nested methods of `Peer`, each of which calls `perform`. */
export function devicePeer(access: Access): Peer {
  const methods: Args = {}
  for (const { name: methodPath, operation } of allOperations) {
    const group = createGroupAt(methods, methodPath.slice(0, -1))
    const methodName = methodPath.at(-1)!

    group[methodName] = (...callArgs: unknown[]) => {
      const results = perform(access, { methodPath, operation }, callArgs)
      return operation.gives === 'one' ? Array.fromAsync(results).then(([result]) => result) : results
    }
  }

  return methods as unknown as Peer
}

/** The nested object at a path such as `['folders']`. Missing objects are created. */
function createGroupAt(root: Args, path: readonly string[]): Args {
  let group = root
  for (const key of path) {
    group[key] ??= {}
    group = group[key] as Args
  }
  return group
}

/** Checks and runs one operation for a device. */
async function* perform(deviceAccess: Access, method: Method, callArgs: unknown[]): AsyncGenerator {
  const { operation } = method
  const { args, options, callerSignal } = nameArguments(operation, callArgs)

  const signals = callerSignal ? [deviceAccess.signal, callerSignal as AbortSignal] : [deviceAccess.signal]
  const signal = AbortSignal.any(signals)
  const access = { ...deviceAccess, signal }

  try {
    if (!isForDevices(operation)) throw notForDevices(`'${operation.path}'`)

    const filteredOperation = filteredOperations[operation.path]
    if (!filteredOperation) return yield* performOnFolder(access, method, { args, options })

    requireArguments(args, filteredOperation.args)
    return yield* filteredOperation.run(access, args)
  } catch (error) {
    throw deviceError(signal.aborted ? signal.reason : error, access.log)
  }
}

/**
 * Names the arguments of a call, so that they can be checked. `callArgs` has every positional argument, then the
 * options. `onProgress` is dropped, since progress can name local paths.
 */
function nameArguments(operation: Operation, callArgs: unknown[]): NamedArguments & { callerSignal: unknown } {
  const fields = Object.keys(operation.positional.fields)
  const positionalArgs = Object.fromEntries(fields.map((field, index) => [field, callArgs[index]]))
  const { signal: callerSignal, onProgress: _progress, ...options } = (callArgs[fields.length] ?? {}) as Args

  return { args: { ...options, ...positionalArgs }, options, callerSignal }
}

/** Runs an operation on the folder `args.name`, under its rule in the allowlist. */
async function* performOnFolder(
  access: Access,
  { methodPath, operation }: Method,
  { args, options }: NamedArguments,
): AsyncGenerator {
  const { signal } = access
  const rule = folderRules[operation.path] as Rule
  requireArguments(args, ['name', ...rule.args])
  requireRelative(args)

  const folder = await openFolder(access, args.name, rule.use)
  // Pass the folder's ID: the error for an ambiguous name would list folders that the device must not learn of.
  if (operation.path === 'folder/restore') args.name = typedIdOf(folder.options.id)

  // Call the real peer, with the positional arguments back in their order. `body` names the one that is an upload.
  const positional = Object.keys(operation.positional.fields).map((field) =>
    field === operation.body ? untilAborted(args[field], signal) : args[field],
  )
  const change: ChangeOptions = { signal, protectsRules: true }
  const answer = callMethod(access.peer, methodPath, [...positional, { ...options, ...change }])

  // `for await` also awaits the promise of a single result.
  const results = operation.gives === 'one' ? [answer] : (answer as AsyncIterable<unknown>)
  // Each rule's `show` expects the result type of its own operation, which is not known here.
  for await (const result of results) yield rule.show ? rule.show(result as never) : result
}

/** Calls the method at a path such as `['folders', 'read']`. */
function callMethod(peer: LocalPeer, path: readonly string[], args: unknown[]): unknown {
  let owner: object = peer
  for (const key of path.slice(0, -1)) owner = Reflect.get(owner, key)

  return Reflect.apply(Reflect.get(owner, path.at(-1)!), owner, args)
}

function requireArguments(args: Args, allowed: readonly string[]): void {
  const other = Object.keys(args).find((key) => args[key] !== undefined && !allowed.includes(key))
  if (other !== undefined) throw notForDevices(`the argument '${other}'`)
}

/** Refuses absolute paths. Some operations accept them, which would let a device test where the folder is on disk. */
function requireRelative({ name: _name, ...args }: Args): void {
  const values = Object.values(args).flat()
  if (values.some((value) => typeof value === 'string' && isAbsolute(value)))
    throw new NodeError('REQUEST_INVALID', 'a path in a folder starts at its top, without a leading slash')
}

/** Yields an upload's bytes, and throws as soon as `signal` aborts, even while waiting for the next ones. */
async function* untilAborted(content: unknown, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const pieces = (content as AsyncIterable<Uint8Array>)[Symbol.asyncIterator]()
  try {
    while (true) {
      const next = await abortable(pieces.next(), signal)
      if (next.done) return
      yield next.value
    }
  } finally {
    pieces.return?.().catch(abandoned)
  }
}
