// The commands of Kubo's RPC that store content. Results are sent only once everything is stored and, if requested,
// pinned. `options.only` returns an option's value, and throws unless it is one of those listed. It is often called
// just for that check.

import { codecs, sha256Code } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import {
  type Added,
  type AddSettings,
  addEntries,
  importCars,
  putBlocks,
  putNodes,
  type Uploaded,
} from '../../../peer/kubo/writes.ts'
import { bodyOf, invalid, readAll } from '../foreign-call.ts'
import { AddedToTree } from './added-to-tree.ts'
import { type Call, type Command, several } from './command.ts'
import { type AttributeRules, entryOf, permissionsOf } from './entries.ts'
import { codecIn, codecsByName, digestBytesOf, hashIn } from './formats.ts'
import { freedAfterUse, type Part, partsOf } from './multipart.ts'
import type { Options } from './options.ts'

/** Values of the older `format` option that are missing from `codecsByName` or mean another codec there. */
const formats: Record<string, number> = { v0: codecs.dagPb, protobuf: codecs.dagPb, cbor: codecs.dagCbor }

/** The largest chunk size. It leaves room in the block for the leaf's UnixFS framing. */
const chunkBytesMax = limits.blockBytesMax - 256
/** The most links in a file node. With long hashes, more could exceed the block size limit. */
const linksMax = 16_384
/** A node can be larger as JSON than as a block. */
const nodeInputBytesMax = 2 * limits.blockBytesMax
const progressBytes = 256 * 1024

/** Options that are accepted and ignored: the client applies them itself, to its input or to what it prints. */
const clientOptions =
  'recursive|r hidden|H ignore ignore-rules-path dereference-args dereference-symlinks stdin-name quiet|q quieter|Q'

export const writeCommands: Record<string, Command> = {
  add: {
    writes: true,
    // `preload` was an option of js-ipfs, which programs still pass and Kubo ignores.
    options: `${clientOptions} preload cid-version raw-leaves chunker|s hash trickle|t inline inline-limit max-file-links max-hamt-fanout
      max-directory-links wrap-with-directory|w empty-dirs|E only-hash|n pin pin-name mode mtime mtime-nsecs preserve-mode preserve-mtime progress|p
      silent to-files nocopy fscache fast-provide-root fast-provide-wait`,
    many: add,
  },
  'block/put': {
    writes: true,
    // `version` is a client option of kubo-rpc-client. Kubo ignores it: only `format=v0` gives a CIDv0.
    options: 'cid-codec format|f mhtype mhlen pin allow-big-block version',
    many: putBlock,
  },
  'block/rm': {
    writes: true,
    args: [1, several],
    options: 'force|f quiet|q',
    one() {
      throw invalid("potluck does not remove single blocks; remove the pin and run 'repo gc'")
    },
  },
  'dag/put': {
    writes: true,
    // `version` is as for `block/put`.
    options: 'store-codec input-codec hash pin allow-big-block version',
    many: putDag,
  },
  'dag/import': {
    writes: true,
    options: 'pin-roots stats silent allow-big-block fast-provide-root fast-provide-wait',
    many: importDag,
  },
}

async function* putBlock(call: Call): AsyncGenerator<object> {
  const { options } = call
  const hashCode = hashIn(options, 'mhtype')
  // A shortened digest is refused, because it would make forgery cheap.
  options.only('mhlen', '-1', `${digestBytesOf(hashCode)}`)
  const codec = codecOf(options)
  const version = options.text('format') === 'v0' ? 0 : 1
  if (version === 0) options.only('mhtype', 'sha2-256')
  const pin = options.flag('pin') ?? false

  const blocks = mapParts(call, ({ content }) => readAll(content, limits.blockBytesMax, 'a block'))
  const stored = await putBlocks(call, blocks, { codec, hashCode, version, pin })

  for (const { cid, sizeBytes } of stored) yield { Key: cid.toString(), Size: sizeBytes }
}

function codecOf(options: Options): number {
  if (!options.text('format')) return codecIn(options, 'cid-codec', 'raw')

  options.only('cid-codec', 'raw')
  const codecsByFormat = { ...codecsByName, ...formats }
  return codecsByFormat[options.only('format', ...Object.keys(codecsByFormat))]!
}

async function* putDag(call: Call): AsyncGenerator<object> {
  const { options } = call
  const from = codecIn(options, 'input-codec', 'dag-json')
  const to = codecIn(options, 'store-codec', 'dag-cbor')
  const hashCode = hashIn(options, 'hash')
  const pin = options.flag('pin') ?? false

  const nodes = mapParts(call, ({ content }) => readAll(content, nodeInputBytesMax, 'a node'))
  const stored = await putNodes(call, nodes, { from, to, hashCode, pin })

  for (const { cid } of stored) yield { Cid: { '/': cid.toString() } }
}

async function* importDag(call: Call): AsyncGenerator<object> {
  const { options } = call
  options.onlyFlag('fast-provide-wait', false)
  const pinsRoots = options.flag('pin-roots') ?? true
  const showsStats = options.flag('stats')

  const cars = mapParts(call, async ({ content }) => freedAfterUse(content))
  const { roots, blocks, sizeBytes } = await importCars(call, cars, pinsRoots)

  for (const { cid, error } of roots) yield { Root: { Cid: { '/': cid.toString() }, PinErrorMsg: error } }
  if (showsStats) yield { Stats: { BlockCount: blocks, BlockBytesCount: sizeBytes } }
}

async function* mapParts<T>({ request }: Call, map: (part: Part) => Promise<T>): AsyncGenerator<T> {
  let isEmpty = true
  for await (const part of partsOf(request.headers['content-type'], bodyOf(request), { asKubo: true })) {
    isEmpty = false
    yield await map(part)
  }
  if (isEmpty) throw invalid('expected a file argument')
}

async function* add(call: Call): AsyncGenerator<object> {
  const { options } = call
  for (const name of ['nocopy', 'fscache', 'fast-provide-wait']) options.onlyFlag(name, false)

  using toTree = addedToTreeOf(call)

  const rules = attributeRulesOf(options)
  const onlyHash = options.flag('only-hash') ?? false
  const pin = options.flag('pin') ?? true
  const label = options.text('pin-name')
  if (label !== undefined && (onlyHash || !pin)) throw invalid('pin-name option requires pin to be set')

  const isSilent = options.flag('silent')
  const showsProgress = options.flag('progress')
  const results: { Name: string; Hash: string; Size: string }[] = []
  const onAdded = ({ path, cid, tsize }: Added): void => {
    toTree?.add({ path, cid })
    if (!isSilent) results.push({ Name: path, Hash: options.cidText(cid), Size: `${tsize}` })
  }

  const entries = mapParts(call, async (part) => {
    const entry = await entryOf(part, rules)
    return showsProgress && entry.type === 'file' ? { ...entry, content: withProgress(call, entry) } : entry
  })

  await addEntries(call, entries, {
    shape: shapeOf(options, rules),
    wrap: options.flag('wrap-with-directory') ?? false,
    keepsEmptyDirectories: options.flag('empty-dirs') ?? true,
    attributes: rules.fixed,
    onlyHash,
    pin,
    label,
    onAdded,
  })

  await toTree?.link()
  yield* results
}

function addedToTreeOf(call: Call): AddedToTree | undefined {
  const destination = call.options.text('to-files')
  if (destination === undefined) return undefined

  for (const name of ['only-hash', 'wrap-with-directory']) {
    if (call.options.flag(name)) throw invalid(`${name} and to-files options are not compatible`)
  }
  return new AddedToTree(call, destination)
}

async function* withProgress(call: Call, { path, content }: Uploaded & { type: 'file' }): AsyncGenerator<Uint8Array> {
  let doneBytes = 0
  let shownBytes = 0

  for await (const piece of content) {
    yield piece
    doneBytes += piece.byteLength
    if (doneBytes - shownBytes < progressBytes) continue

    shownBytes = doneBytes
    call.progress({ Name: path.join('/'), Bytes: doneBytes })
  }

  if (doneBytes > shownBytes || doneBytes === 0) call.progress({ Name: path.join('/'), Bytes: doneBytes })
}

function attributeRulesOf(options: Options): AttributeRules {
  const mode = options.integer('mode', 0, 2 ** 32 - 1)
  const seconds = options.integer('mtime', Number.MIN_SAFE_INTEGER)
  const nanoseconds = options.integer('mtime-nsecs', 0, 999_999_999) ?? 0
  if (nanoseconds && !seconds) throw invalid('option "mtime-nsecs" requires "mtime"')
  if (mode && !permissionsOf(mode)) throw invalid('option "mode" has no permission bits')

  const mtimeNs = seconds ? BigInt(seconds) * 1_000_000_000n + BigInt(nanoseconds) : undefined
  return {
    fixed: { mode: permissionsOf(mode ?? 0), mtimeNs },
    preservesMode: options.flag('preserve-mode') ?? false,
    preservesMtime: options.flag('preserve-mtime') ?? false,
  }
}

function shapeOf(options: Options, { fixed, preservesMode, preservesMtime }: AttributeRules): AddSettings['shape'] {
  const hashCode = hashIn(options, 'hash')
  const defaultVersion = hashCode === sha256Code ? 0 : 1
  const cidVersion = (options.integer('cid-version', 0, 1) ?? defaultVersion) as 0 | 1
  if (cidVersion === 0 && hashCode !== sha256Code) throw invalid('CIDv0 only supports sha2-256')

  const hasAttributes = preservesMode || preservesMtime || fixed.mode !== undefined || fixed.mtimeNs !== undefined
  const rawLeaves = options.flag('raw-leaves') ?? (cidVersion === 1 && !hasAttributes)
  if (rawLeaves && hasAttributes) throw invalid('raw-leaves cannot be used with a mode or a modification time')

  const chunkBytes = chunkBytesOf(options)

  // For these limits, 0 means the default.
  options.only('max-hamt-fanout', '256', '0')
  options.only('max-directory-links', '0')
  const fileLinksMax = options.text('max-file-links') === '0' ? 0 : options.integer('max-file-links', 2, linksMax)
  const isInline = options.flag('inline')

  return {
    cidVersion,
    hashCode,
    rawLeaves,
    isTrickle: options.flag('trickle') ?? false,
    inlineBytes: isInline ? (options.integer('inline-limit', 1, limits.identityBytesMax) ?? 32) : undefined,
    ...(chunkBytes && { chunkBytes }),
    ...(fileLinksMax && { linksMax: fileLinksMax }),
  }
}

/** The chunk size that `chunker` asks for as `size-N`. Undefined for the default chunker. */
function chunkBytesOf(options: Options): number | undefined {
  const chunker = options.text('chunker') || 'default'
  if (chunker === 'default') return undefined

  const [, digits = '0'] = /^size-(\d+)$/.exec(chunker) ?? []
  const chunkBytes = Number(digits)
  if (chunkBytes < 1 || chunkBytes > chunkBytesMax)
    throw invalid(`option "chunker" supports only size-1 to size-${chunkBytesMax}`)
  return chunkBytes
}
