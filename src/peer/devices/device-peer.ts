// The peer as one request of a paired device sees it: the operations of the allowlist, checked against the device's
// grant (what its access key allows), and a few lists that are filtered to its folders. Every other operation is
// refused.

import { isAbsolute } from 'node:path'
import type { PeerEvent } from '../../api/events.ts'
import type { FolderInfo, ListedFolder } from '../../api/folders.ts'
import { listOperations, type Operation } from '../../api/operation.ts'
import { operations, type Peer } from '../../api/operations.ts'
import type { Match } from '../../api/overview.ts'
import type { Status } from '../../api/peer.ts'
import { abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { abandoned } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { folderName } from '../../core/input/names.ts'
import type { ChangeOptions } from '../../folders/ignore/protection.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { typedIdOf } from '../../folders/registry/namesakes.ts'
import type { Grant } from '../access-keys/record.ts'
import { covers, type Use } from '../buckets/folders.ts'
import { NodeError } from '../home/errors.ts'
import { version } from '../home/version.ts'
import type { LocalPeer } from '../operations/local-peer.ts'
import { finder, matchesInFolder } from '../operations/overview/search.ts'
import { folderRules, type Rule, shownStatus } from './allowlist.ts'
import { deviceError } from './errors.ts'

type Args = Record<string, unknown>

interface Access {
  peer: LocalPeer
  grant: Grant
  log: Log
  /** Aborts when the device is revoked. */
  signal: AbortSignal
}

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

type Handler = (access: Access, args: Args) => AsyncIterable<unknown>

/** Operations that are not about one folder, with the arguments that they accept. */
const filteredOperations: Readonly<Record<string, { args: readonly string[]; run: Handler }>> = {
  status: { args: [], run: status },
  events: { args: ['since'], run: events },
  search: { args: ['words', 'most'], run: search },
  'folder/ls': { args: ['partial'], run: list },
  'folder/status': { args: ['name'], run: statuses },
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
    let group = methods
    for (const key of methodPath.slice(0, -1)) {
      group[key] ??= {}
      group = group[key] as Args
    }

    group[methodPath.at(-1)!] = (...callArgs: unknown[]) => {
      const results = perform(access, { methodPath, operation }, callArgs)
      return operation.gives === 'one' ? Array.fromAsync(results).then(([result]) => result) : results
    }
  }

  return methods as unknown as Peer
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

/** Opens a folder if the device's grant allows it. The refusal does not reveal whether the folder exists. */
async function openFolder({ peer, grant, signal }: Access, name: unknown, use: Use): Promise<OpenFolder> {
  const denied = new NodeError('ACCESS_DENIED', `this device has no access to a folder '${name}'`)

  // Accept only a bare folder name. Operations also resolve `./name/` and a folder's directory, so they could otherwise
  // use a different folder than the one checked here.
  if (typeof name !== 'string' || isAbsolute(name) || folderName(name) !== name) throw denied

  return await peer.served.run({ signal }, async (signal) => {
    const folder = await peer.served.open(grant, name, 'read', { signal }).catch((error: unknown) => {
      const revealsFolder = ['ROLE_REFUSED', 'FOLDER_EXISTS', 'FOLDER_UNKNOWN'].includes(codeOf(error) ?? '')
      throw revealsFolder ? denied : error
    })
    if (use === 'read') return folder

    if (grant.isReadOnly) throw new NodeError('ACCESS_DENIED', 'this device is paired read-only')
    return await peer.served.open(grant, name, 'write', { signal })
  })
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

async function* status({ peer }: Access): AsyncGenerator<Pick<Status, 'name' | 'version'>> {
  yield { name: peer.settings.name, version }
}

async function* list({ peer, grant, signal }: Access, { partial }: Args): AsyncGenerator<ListedFolder> {
  const all = peer.folders.list({ partial: partial === true, signal })
  for await (const { name, id, files, size, private: isPrivate } of all) {
    const isCovered = isPrivate ? covers(grant, id!) : await peer.served.coversPlain(grant, name, { signal })
    if (isCovered) yield { name, path: null, files, size, private: isPrivate }
  }
}

async function* statuses(access: Access, { name }: Args): AsyncGenerator<FolderInfo> {
  if (name !== undefined) await openFolder(access, name, 'read')
  const all = await Array.fromAsync(access.peer.folders.status(name as string | undefined, { signal: access.signal }))
  yield* ownStatuses(access, all)
}

function ownStatuses({ peer, grant }: Access, all: FolderInfo[]): FolderInfo[] {
  return all.filter((folder) => peer.served.coversOpen(grant, folder)).map(shownStatus)
}

/** Yields every `status` event, as a sign of life, and a `folders` event only if the device's folders have changed. */
async function* events(access: Access): AsyncGenerator<Pick<PeerEvent, 'id' | 'topic'> & { value: unknown }> {
  let lastSentText = ''
  for await (const event of access.peer.events({ signal: access.signal })) {
    if (event.topic === 'status') {
      for await (const value of status(access)) yield { id: '', topic: 'status', value }
    }
    if (event.topic !== 'folders') continue

    const value = ownStatuses(access, event.value)
    const text = JSON.stringify(value)
    if (text !== lastSentText) yield { id: '', topic: 'folders', value }
    lastSentText = text
  }
}

async function* search(access: Access, { words, most = 200 }: Args): AsyncGenerator<Match> {
  const { peer, grant } = access
  const matches = finder(String(words))

  yield* await peer.served.run(access, async (signal) => {
    const found: Match[] = []
    for (const name of await peer.served.names(grant, { signal })) {
      // Only an abort fails the search. Of a folder that cannot be opened, just the name is searched.
      const folder = await openFolder(access, name, 'read').catch(() => signal.throwIfAborted())
      const shared = folder?.state
      const top = shared?.state.top

      if (matches(name))
        found.push({ kind: 'folder', name, ref: name, folder: name, path: '', size: top?.bytes ?? null })
      if (!shared || !top) continue

      for await (const match of matchesInFolder(shared.reader, { name, root: top.unixfsRoot }, matches, { signal })) {
        found.push(match)
        if (found.length >= Number(most)) return found.slice(0, Number(most))
      }
    }

    return found.slice(0, Number(most))
  })
}
