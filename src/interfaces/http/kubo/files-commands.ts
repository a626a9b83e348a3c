// The commands of Kubo's RPC for its mutable file tree. Every write is durable when it returns, so `flush` changes
// nothing. src/peer/kubo/files has the tree itself.
import { sha256Code } from '../../../core/block.ts'
import { type CidFormat, copy, makeDirectory, move, rewrite } from '../../../peer/kubo/files/changes.ts'
import type { Change } from '../../../peer/kubo/files/lookup.ts'
import { entriesInTree, fileInTree, statInTree } from '../../../peer/kubo/files/reads.ts'
import { changeTree, copyIntoTree, removeFromTree, writeIntoTree } from '../../../peer/kubo/files/writes.ts'
import { rpcLimits } from '../../../peer/kubo/limits.ts'
import { statAt } from '../../../peer/kubo/stat.ts'
import { bodyOf, invalid } from '../foreign-call.ts'
import { type Bytes, type Call, type Command, several } from './command.ts'
import { hashIn } from './formats.ts'
import { freedAfterUse, partsOf } from './multipart.ts'
import type { Options } from './options.ts'
import { describeStat } from './stat-answer.ts'
import { destinationOf, isContentPath, treePathOf } from './tree-paths.ts'

const formatOptions = 'cid-version|cid-ver hash'
/** The JavaScript clients send these for js-ipfs. Kubo ignores them, and so they must not change a CID here. */
const ignoredOptions = 'mode mtime mtime-nsecs shard-split-threshold'

export const filesCommands: Record<string, Command> = {
  'files/stat': { args: [1, 1], options: 'flush|f format hash size with-local', one: stat },
  // The JavaScript clients always send `stream`, and `length` beside `count`.
  'files/ls': { args: [0, 1], options: 'flush|f long|l U stream', one: list },
  'files/read': { args: [1, 1], options: 'flush|f offset|o count|n length', bytes: read },
  'files/flush': { args: [0, 1], options: 'flush|f', one: flush },
  'files/write': writing(
    [1, 1],
    `offset|o count|n length create|e parents|p truncate|t raw-leaves ${formatOptions} ${ignoredOptions}`,
    write,
  ),
  'files/mkdir': changing([1, 1], `parents|p ${formatOptions} ${ignoredOptions}`, ({ args, options }) =>
    makeDirectory(treePathOf(args[0]!), { parents: options.flag('parents') ?? false, format: formatIn(options) }),
  ),
  'files/cp': writing([2, 2], `force parents|p ${formatOptions} ${ignoredOptions}`, cp),
  'files/mv': changing([2, 2], `recursive parents ${formatOptions} ${ignoredOptions}`, ({ args }) => {
    const from = treePathOf(args[0]!)
    return move(from, destinationOf(args[1]!, from.at(-1)))
  }),
  'files/rm': writing([1, several], `recursive|r force ${ignoredOptions}`, rm),
  'files/chmod': changing([2, 2], '', ({ args }) => {
    if (!/^0*[0-7]{1,4}$/.test(args[0]!)) throw invalid('the mode must be an octal number, such as 644')
    return rewrite(treePathOf(args[1]!), { mode: Number.parseInt(args[0]!, 8) })
  }),
  'files/touch': changing([1, 1], 'mtime mtime-nsecs', ({ args, options, deps }) => {
    const seconds = options.integer('mtime', Number.MIN_SAFE_INTEGER)
    const nanoseconds = options.integer('mtime-nsecs', 0, 999_999_999) ?? 0
    const nowNs = BigInt(Math.round(deps.clock.nowMs())) * 1_000_000n
    const mtimeNs = seconds ? BigInt(seconds) * 1_000_000_000n + BigInt(nanoseconds) : nowNs
    return rewrite(treePathOf(args[0]!), { mtimeNs })
  }),
  'files/chcid': changing([0, 1], formatOptions, ({ args, options }) => {
    const format = formatIn(options)
    if (!format) throw invalid('this command needs the option "cid-version" or "hash"')
    return rewrite(treePathOf(args[0] ?? '/'), { format })
  }),
}

type ArgumentCounts = NonNullable<Command['args']>

/** A command that changes the tree. Its answer is empty, which is how clients tell that it has succeeded. */
function writing(args: ArgumentCounts, options: string, run: (call: Call) => Promise<void>): Command {
  return {
    writes: true,
    args,
    options: `flush|f ${options}`,
    async *many(call) {
      await run(call)
      yield* []
    },
  }
}

function changing(args: ArgumentCounts, options: string, changeOf: (call: Call) => Change): Command {
  return writing(args, options, (call) => changeTree(call, changeOf(call)))
}

async function stat(call: Call): Promise<object> {
  const path = call.args[0]!
  const found = isContentPath(path) ? await statAt(call, path) : await statInTree(call, treePathOf(path))
  return await describeStat(call, found)
}

async function flush(call: Call): Promise<object> {
  const { cid } = await statInTree(call, treePathOf(call.args[0] ?? '/'))
  return { Cid: call.options.cidText(cid) }
}

async function list(call: Call): Promise<object> {
  const { options, args } = call
  const isLong = options.flag('long') ?? false

  const entries: object[] = []
  for await (const { name, cid, type, sizeBytes = 0 } of entriesInTree(call, treePathOf(args[0] ?? '/'), isLong)) {
    if (entries.length === rpcLimits.entriesMax) throw invalid("there are too many entries; list its CID with 'ls'")

    if (isLong)
      entries.push({ Name: name, Type: type === 'directory' ? 1 : 0, Size: sizeBytes, Hash: options.cidText(cid) })
    else entries.push({ Name: name, Type: 0, Size: 0, Hash: '' })
  }
  return { Entries: entries.length > 0 ? entries : null }
}

function read(call: Call): Bytes {
  const range = { offset: call.options.integer('offset') ?? 0, length: call.options.integer('count') }
  return { bytes: fileInTree(call, treePathOf(call.args[0]!), range) }
}

function write(call: Call): Promise<void> {
  const { options, args } = call
  const content = uploadOf(call, options.integer('count') ?? Number.POSITIVE_INFINITY)

  return writeIntoTree(call, treePathOf(args[0]!), content, {
    create: options.flag('create') ?? false,
    parents: options.flag('parents') ?? false,
    truncate: options.flag('truncate') ?? false,
    offset: options.integer('offset') ?? 0,
    rawLeaves: options.flag('raw-leaves'),
    format: formatIn(options),
  })
}

/** The first `bytesMax` bytes of the request's file. It ends only with the request, so one that is cut off throws. */
async function* uploadOf({ request }: Call, bytesMax: number): AsyncGenerator<Uint8Array> {
  let leftBytes = bytesMax
  let partCount = 0

  for await (const { type, content } of partsOf(request.headers['content-type'], bodyOf(request), { asKubo: true })) {
    partCount++
    if (partCount > 1 || type === 'application/x-directory') throw invalid('this command takes one file')

    for await (const piece of freedAfterUse(content)) {
      const wanted = piece.subarray(0, Math.min(leftBytes, piece.byteLength))
      leftBytes -= wanted.byteLength
      yield wanted
    }
  }
  if (partCount === 0) throw invalid('expected a file argument')
}

function cp(call: Call): Promise<void> {
  const { options, args } = call
  const source = args[0]!.replace(/(?<=.)\/+$/, '')
  const to = destinationOf(args[1]!, treePathOf(source).at(-1))
  const rules = { force: options.flag('force') ?? false, parents: options.flag('parents') ?? false }

  if (isContentPath(source)) return copyIntoTree(call, source, to, rules)
  return changeTree(call, copy(treePathOf(source), to, rules))
}

function rm(call: Call): Promise<void> {
  const { options, args } = call
  const rules = { recursive: options.flag('recursive') ?? false, force: options.flag('force') ?? false }
  return removeFromTree(call, args.map(treePathOf), rules)
}

function formatIn(options: Options): CidFormat | undefined {
  const cidVersion = options.integer('cid-version', 0, 1) as 0 | 1 | undefined
  if (options.text('hash') !== undefined) {
    const hashCode = hashIn(options, 'hash')
    if (hashCode === 0) throw invalid('the file tree cannot use the hash function "identity"')
    return { cidVersion: 1, hashCode }
  }

  return cidVersion === undefined ? undefined : { cidVersion, hashCode: sha256Code }
}
