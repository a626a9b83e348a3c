// The peer as one request of a paired device sees it: the operations of the allowlist, checked against the device's
// grant (what its access key allows), and a few lists that are filtered to its folders. Every other operation is
// refused.

import { isAbsolute } from 'node:path'
import { listOperations, type Operation } from '../../../api/operation.ts'
import { operations, type Peer } from '../../../api/operations.ts'
import { abortable } from '../../../base/abort.ts'
import { abandoned } from '../../../base/failures.ts'
import type { ChangeOptions } from '../../../folders/ignore/protection.ts'
import { typedIdOf } from '../../../folders/registry/namesakes.ts'
import { NodeError } from '../../home/errors.ts'
import { folderRules, type Rule } from './allowlist.ts'
import { type Access, openFolder } from './device-access.ts'
import { deviceError } from './errors.ts'
import { type Args, filteredOperations } from './filtered-operations.ts'

/** A call of a method of `Peer`. The examples are for `folders.read('photos', 'a.jpg', { offset: 5 })`. */
interface Call {
  operation: Operation
  /** `['folders', 'read']` */
  methodPath: readonly string[]
  /** `{ name: 'photos', path: 'a.jpg' }` */
  positional: Args
  /** `{ offset: 5 }` */
  options: Args
  /** The caller's `signal`, which is not among the `options`. */
  signal: AbortSignal | undefined
}

type Method = Pick<Call, 'operation' | 'methodPath'>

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

    group[methodName] = (...values: unknown[]) => {
      const results = perform(access, { methodPath, operation }, values)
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
async function* perform(deviceAccess: Access, method: Method, values: unknown[]): AsyncGenerator {
  const { operation } = method
  const call = parseCall(method, values)

  const signals = call.signal ? [deviceAccess.signal, call.signal] : [deviceAccess.signal]
  const signal = AbortSignal.any(signals)
  const access = { ...deviceAccess, signal }

  try {
    if (!isForDevices(operation)) throw notForDevices(`'${operation.path}'`)

    const filteredOperation = filteredOperations[operation.path]
    if (!filteredOperation) return yield* performOnFolder(access, call)

    const args = argumentsByName(call)
    requireArguments(args, filteredOperation.args)
    return yield* filteredOperation.run(access, args)
  } catch (error) {
    throw deviceError(signal.aborted ? signal.reason : error, access.log)
  }
}

/** `values` has every positional argument, then the options. Drops `onProgress`, since progress can name local paths. */
function parseCall({ operation, methodPath }: Method, values: unknown[]): Call {
  const names = Object.keys(operation.positional.fields)
  const positional = Object.fromEntries(names.map((name, index) => [name, values[index]]))
  const { signal, onProgress: _progress, ...options } = (values[names.length] ?? {}) as Args

  return { operation, methodPath, positional, options, signal: signal as AbortSignal | undefined }
}

function argumentsByName({ options, positional }: Call): Args {
  return { ...options, ...positional }
}

/** Runs an operation on the folder that its argument `name` names, under its rule in the allowlist. */
async function* performOnFolder(access: Access, call: Call): AsyncGenerator {
  const { operation } = call
  const args = argumentsByName(call)
  const rule = folderRules[operation.path] as Rule
  requireArguments(args, ['name', ...rule.args])
  requireRelative(args)

  const folder = await openFolder(access, args.name, rule.use)
  // Pass the folder's ID: the error for an ambiguous name would list folders that the device must not learn of.
  if (operation.path === 'folder/restore') call.positional.name = typedIdOf(folder.options.id)

  const answer = callRealPeer(access, call)

  // `for await` also awaits the promise of a single result.
  const results = operation.gives === 'one' ? [answer] : (answer as AsyncIterable<unknown>)
  // Each rule's `show` expects the result type of its own operation, which is not known here.
  for await (const result of results) yield rule.show ? rule.show(result as never) : result
}

/** Makes a call that has passed the checks. */
function callRealPeer({ peer, signal }: Access, { operation, methodPath, positional, options }: Call): unknown {
  const uploadName = operation.body
  const values = Object.entries(positional).map(([name, value]) =>
    name === uploadName ? untilAborted(value, signal) : value,
  )
  const deviceOptions: ChangeOptions = { ...options, signal, protectsRules: true }

  let group: object = peer
  for (const key of methodPath.slice(0, -1)) group = Reflect.get(group, key)
  const method = Reflect.get(group, methodPath.at(-1)!)

  return Reflect.apply(method, group, [...values, deviceOptions])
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
