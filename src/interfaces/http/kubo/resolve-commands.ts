// The commands of Kubo's RPC that resolve a name or a path, without reading what it leads to.
import { withDeadline } from '../../../base/abort.ts'
import { parseIpnsRef } from '../../../core/ipns-name.ts'
import { limits } from '../../../core/limits.ts'
import { throughDnslink } from '../../../peer/home/dnslinks.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { placeAt, rootTextOf } from '../../../peer/kubo/paths.ts'
import { invalid } from '../foreign-call.ts'
import type { Call, Command } from './command.ts'

const lookupOptions = 'recursive|r dht-record-count|dhtrc dht-timeout|dhtt'

export const resolveCommands: Record<string, Command> = {
  resolve: { args: [1, 1], options: lookupOptions, one: resolve },
  'name/resolve': {
    args: [0, 1],
    options: `${lookupOptions} nocache|n stream|s`,
    async *many(call) {
      const [name = call.deps.needOnline().host.network.self] = call.args
      yield { Path: await resolveName(call, name.startsWith('/ipns/') ? name : `/ipns/${name}`) }
    },
  },
  'dag/resolve': {
    args: [1, 1],
    // kubo-rpc-client repeats the end of the argument as `path`.
    options: 'path',
    async one(call) {
      const { cid, rest } = await placeAt(call, call.args[0]!)
      return { Cid: { '/': cid.toString() }, RemPath: rest.map((name) => `/${name}`).join('') }
    },
  },
}

async function resolve(call: Call): Promise<object> {
  const { options, args } = call
  const given = args[0]!
  const isName = given.startsWith('/ipns/')

  const path = isName ? await resolveName(call, given) : given
  if (isName && options.flag('recursive') === false) return { Path: path }

  // Unless a base is asked for, the result has that of the given CID.
  const { cid, rest } = await placeAt(call, path)
  const text = options.cidText(cid, isName ? undefined : rootTextOf(given))
  return { Path: ['/ipfs', text, ...rest].join('/') }
}

function resolveName(call: Call, path: string): Promise<string> {
  const { deps, options, signal } = call
  // Only validated: a lookup always asks all the servers that should have the record.
  options.integer('dht-record-count')

  const timeoutMs = options.durationMs('dht-timeout')
  if (!timeoutMs) return followNames(call, path)
  const follow = (signal: AbortSignal): Promise<string> => followNames({ ...call, signal }, path)
  return withDeadline(deps.clock, timeoutMs, 'looking for the name', follow, { signal })
}

/** A name may point to another name. Follows the first one always, and further ones unless `recursive` is false. */
async function followNames(call: Call, start: string): Promise<string> {
  const isRecursive = call.options.flag('recursive') ?? true

  let path = start
  for (let hops = 0; hops <= limits.ipnsDepthMax; hops++) {
    path = await followName(call, path)
    if (!isRecursive || !path.startsWith('/ipns/')) return path
  }
  throw new NodeError('REF_NOT_FOUND', 'the name leads through too many other names')
}

async function followName({ deps, isOffline, signal }: Call, path: string): Promise<string> {
  const linked = throughDnslink(path, deps.peer.reading.dnslinks)
  if (linked !== path) return linked.startsWith('/') ? linked : `/ipfs/${linked}`

  const ref = parseIpnsRef(path)!
  if (isOffline) throw invalid('an IPNS name cannot be resolved offline')

  const { value } = await deps.peer.names.resolve(ref.peer, { signal })
  return [value, ...ref.path].join('/')
}
