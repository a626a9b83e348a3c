// The commands of Kubo's RPC that manage IPNS keys and publish under them. Their answers, and the errors that clients
// look for, are Kubo's. rights.ts decides who may call them, and no command returns a secret key.
import { base32 } from 'multiformats/bases/base32'
import { base36 } from 'multiformats/bases/base36'
import { base58btc } from 'multiformats/bases/base58'
import { CID, type MultibaseEncoder } from 'multiformats/cid'
import type { IpnsKeyInfo } from '../../../api/ipns.ts'
import { codeOf } from '../../../base/errors.ts'
import { type IpnsKeyKind, ipnsKeyBytesMax } from '../../../core/ipns-key.ts'
import { formatIpnsName, parseIpnsName, parseIpnsRef } from '../../../core/ipns-name.ts'
import { formatRef } from '../../../core/ref.ts'
import { rsaBits } from '../../../core/rsa-key.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { moveOwnName, ownIpnsKey } from '../../../peer/kubo/deploy/own-name.ts'
import { resolveIpfsPath } from '../../../peer/kubo/paths.ts'
import { blockAt } from '../../../peer/kubo/reads.ts'
import { bodyOf, invalid, readAll } from '../foreign-call.ts'
import { type Call, type Command, several } from './command.ts'
import { partsOf } from './multipart.ts'
import { mayUseNamedKeys, requireNamedKeys } from './rights.ts'

interface KeyOutput {
  Name: string
  Id: string
}

const bases: Record<string, MultibaseEncoder<string>> = {
  base36,
  k: base36,
  base32,
  b: base32,
  base58btc,
  z: base58btc,
}

const keyList: Command = { needs: 'name', options: 'l ipns-base', one: listKeys }

export const keyCommands: Record<string, Command> = {
  'key/list': keyList,
  'key/ls': keyList,
  'key/gen': { writes: true, needs: 'ipns', args: [1, 1], options: 'type|t size|s ipns-base', one: generate },
  'key/import': {
    writes: true,
    needs: 'token',
    args: [1, 1],
    options: 'format|f allow-any-key-type ipns-base',
    one: importKey,
  },
  'key/rm': { writes: true, needs: 'token', args: [1, several], options: 'l ipns-base', one: remove },
  'key/rename': { writes: true, needs: 'token', args: [2, 2], options: 'force|f ipns-base', one: rename },
  'name/publish': {
    writes: true,
    needs: 'name',
    args: [1, 1],
    options: 'key|k lifetime|t ttl resolve allow-offline allow-delegated quieter|Q v1compat ipns-base',
    one: publish,
  },
}

/** Returns a function that writes an IPNS name as the option `ipns-base` asks. Throws at once if that is invalid. */
function nameFormatOf({ options }: Call): (name: string) => string {
  const base = options.only('ipns-base', ...Object.keys(bases), 'b58mh')

  return (name) => {
    const peer = parseIpnsName(name)
    if (base === 'b58mh') return peer
    return CID.parse(formatIpnsName(peer), base36).toString(bases[base])
  }
}

function keyFormatOf(call: Call): (info: Pick<IpnsKeyInfo, 'key' | 'name'>) => KeyOutput {
  const formatName = nameFormatOf(call)
  return ({ key, name }) => ({ Name: key, Id: formatName(name) })
}

/** Returns a handler that gives an error the words by which Kubo's clients recognize it. */
function inKuboWords(messages: { KEY_EXISTS?: string; KEY_UNKNOWN?: string }): (error: unknown) => never {
  return (error) => {
    const code = codeOf(error)
    const isAboutKey = code === 'KEY_EXISTS' || code === 'KEY_UNKNOWN'
    if (isAboutKey && messages[code]) throw new NodeError(code, messages[code], { cause: error })
    throw error
  }
}

function refuseSelf(name: string, action: string): void {
  if (name === 'self') throw new NodeError('KEY_EXISTS', `cannot ${action} key with name 'self'`)
}

async function listKeys(call: Call): Promise<object> {
  const { deps, signal } = call
  const formatKey = keyFormatOf(call)
  if (call.caller.deploy) {
    const own = await ownIpnsKey(call)
    return { Keys: own ? [formatKey(own)] : [] }
  }

  const self = { key: 'self', name: deps.needOnline().host.network.self }

  const named = mayUseNamedKeys(call) ? await Array.fromAsync(deps.peer.ipns.list({ signal })).catch(noneOnHub) : []
  return { Keys: [self, ...named].map(formatKey) }
}

function noneOnHub(error: unknown): IpnsKeyInfo[] {
  if (codeOf(error) !== 'NO_MEMBER') throw error
  return []
}

async function generate(call: Call): Promise<object> {
  const { deps, args, options, signal } = call
  const name = args[0]!
  const formatKey = keyFormatOf(call)
  refuseSelf(name, 'create')

  // As in Kubo, the size of an Ed25519 key is ignored.
  let kind: IpnsKeyKind = { type: 'ed25519' }
  const type = options.text('type')?.toLowerCase() ?? 'ed25519'
  if (type === 'rsa') kind = { type, bits: rsaBitsOf(call) }
  else if (type !== 'ed25519') throw invalid('unrecognized key type; use ed25519 or rsa')

  const reword = inKuboWords({ KEY_EXISTS: `key with name '${name}' already exists` })
  return formatKey(await deps.ipnsKeys.create(name, kind, { signal }).catch(reword))
}

/** Kubo's Go client sends -1 for the default. */
function rsaBitsOf({ options }: Call): number {
  if (options.text('size') === '-1') return rsaBits.least
  return options.integer('size', rsaBits.least, rsaBits.most) ?? rsaBits.least
}

async function importKey(call: Call): Promise<object> {
  const { deps, request, args, options, signal } = call
  const name = args[0]!
  const formatKey = keyFormatOf(call)
  options.only('format', 'libp2p-protobuf-cleartext', 'pem-pkcs8-cleartext')
  refuseSelf(name, 'import')

  const files: Uint8Array[] = []
  for await (const { content } of partsOf(request.headers['content-type'], bodyOf(request), { asKubo: true })) {
    if (files.length > 0) throw invalid('expected one key')
    files.push(await readAll(content, ipnsKeyBytesMax, 'a key'))
  }
  if (!files[0]) throw invalid('expected a file argument')

  return formatKey(await deps.peer.ipns.import(name, files[0], { signal }))
}

async function remove(call: Call): Promise<object> {
  const { deps, args, signal } = call
  const formatKey = keyFormatOf(call)
  for (const name of args) refuseSelf(name, 'remove')

  const removed: KeyOutput[] = []
  for (const name of args) {
    const reword = inKuboWords({ KEY_UNKNOWN: `no key named ${name} was found` })
    removed.push(formatKey(await deps.peer.ipns.remove(name, { signal }).catch(reword)))
  }
  return { Keys: removed }
}

async function rename(call: Call): Promise<object> {
  const { deps, args, options, signal } = call
  const [oldName = '', newName = ''] = args
  const formatName = nameFormatOf(call)
  const force = options.flag('force') ?? false
  refuseSelf(oldName, 'rename')
  refuseSelf(newName, 'overwrite')

  const reword = inKuboWords({
    KEY_EXISTS: 'key by that name already exists, refusing to overwrite',
    KEY_UNKNOWN: `no key named ${oldName} was found`,
  })
  const { key, hasReplaced } = await deps.ipnsKeys.rename(oldName, newName, { force, signal }).catch(reword)
  return { Was: oldName, Now: key.key, Id: formatName(key.name), Overwrite: hasReplaced }
}

async function publish(call: Call): Promise<object> {
  const { deps, options, args, signal } = call
  const { self } = deps.needOnline().host.network
  const formatName = nameFormatOf(call)
  const path = args[0]!

  const givenKey = options.text('key') || 'self'
  const isSelf = ['self', self, formatIpnsName(self)].includes(givenKey)
  if (!isSelf && !call.caller.deploy) requireNamedKeys(call)

  options.onlyFlag('v1compat', true)
  const ttlMs = options.durationMs('ttl')
  const lifetimeMs = options.durationMs('lifetime')

  // `parseIpnsRef` also validates the name.
  const isName = path.startsWith('/ipns/') && parseIpnsRef(path)
  const ref = isName ? path : formatRef(await resolveIpfsPath(call, path))
  const mustResolve = options.flag('resolve') ?? true
  if (mustResolve) await blockAt(call, path)

  const terms = { key: isSelf ? 'self' : givenKey, lifetimeMs, ttlMs }
  const moving = call.caller.deploy ? moveOwnName(call, ref, terms) : deps.peer.names.publish(ref, { ...terms, signal })
  const { name, value } = await moving.catch(inKuboWords({ KEY_UNKNOWN: 'no key by the given name was found' }))
  return { Name: formatName(name), Value: value }
}
