// The commands of Kubo's RPC that read content: files, archives, listings, blocks and DAG links, in Kubo's response
// formats.
import { pipeline, Readable } from 'node:stream'
import { createGzip } from 'node:zlib'
import { rpcLimits } from '../../../peer/kubo/limits.ts'
import {
  blockAt,
  carAt,
  entriesAt,
  fileAt,
  fileSizeAt,
  type Listed,
  linksAt,
  measureAll,
  nodeAt,
  tarAt,
} from '../../../peer/kubo/reads.ts'
import { invalid } from '../foreign-call.ts'
import { type Bytes, type Call, type Command, several } from './command.ts'
import { codecIn } from './formats.ts'
import type { Options } from './options.ts'
import { goTypeBits } from './stat-answer.ts'

const kuboTypeCodes = { node: 0, directory: 1, file: 2, symlink: 4 }
const noTime = '0001-01-01T00:00:00Z'

export const readCommands: Record<string, Command> = {
  // Kubo's Go client sends `resolve-size` and `stream` to `cat` and `ls`, although Kubo itself ignores some of them.
  cat: { args: [1, several], options: 'offset|o length|l progress|p resolve-size stream', bytes: cat },
  get: {
    args: [1, 1],
    options: 'archive|a compress|C compression-level|l output|o progress|p',
    bytes(call) {
      const { options, args } = call
      const isArchive = options.flag('archive')
      const level = options.integer('compression-level', -1, 9) ?? -1
      const path = args[0]!
      if (!options.flag('compress')) return { bytes: tarAt(call, path), type: 'application/x-tar' }

      const content = isArchive ? tarAt(call, path) : fileAt(call, path)
      const source = Readable.from(content, { objectMode: false })
      return { bytes: pipeline(source, createGzip({ level }), () => {}), type: 'application/gzip' }
    },
  },
  ls: { args: [1, several], options: 'resolve-type resolve-size size stream|s long|l v', many: ls },
  'block/get': {
    args: [1, 1],
    // kubo-rpc-client's `dag.get` follows a path itself, and repeats its options here.
    options: 'path local-resolve',
    async bytes(call) {
      const { bytes } = await blockAt(call, call.args[0]!)
      return { bytes: [bytes], sizeBytes: bytes.byteLength }
    },
  },
  'block/stat': {
    args: [1, 1],
    async one(call) {
      const { cid, bytes } = await blockAt(call, call.args[0]!)
      return { Key: cid.toString(), Size: bytes.byteLength }
    },
  },
  'dag/get': {
    args: [1, 1],
    options: 'output-codec',
    async bytes(call) {
      const codec = codecIn(call.options, 'output-codec', 'dag-json')
      return { bytes: [await nodeAt(call, call.args[0]!, codec)] }
    },
  },
  'dag/export': {
    args: [1, 1],
    options: 'progress|p',
    bytes: (call) => ({ bytes: carAt(call, call.args[0]!), type: 'application/vnd.ipld.car' }),
  },
  'dag/stat': {
    args: [1, several],
    options: 'progress|p',
    async *many(call) {
      const { each, distinct } = await measureAll(call, call.args)
      const sumBytes = each.reduce((sum, { bytes }) => sum + bytes, 0)
      yield {
        UniqueBlocks: distinct.blocks,
        TotalSize: distinct.bytes,
        SharedSize: sumBytes - distinct.bytes,
        Ratio: distinct.bytes === 0 ? 0 : sumBytes / distinct.bytes,
        DagStats: each.map(({ cid, bytes, blocks }) => ({ Cid: cid.toString(), Size: bytes, NumBlocks: blocks })),
      }
    },
  },
  refs: {
    args: [1, several],
    options: 'recursive|r unique|u edges|e format max-depth',
    many: refs,
  },
}

async function* refs(call: Call): AsyncGenerator<object> {
  const { options } = call
  const showsEdges = options.flag('edges')
  if (showsEdges) options.only('format', '<dst>')
  const format = showsEdges ? '<src> -> <dst>' : (options.text('format') ?? '<dst>')

  // A negative depth means no limit.
  const depth = options.flag('recursive') ? (options.integer('max-depth', -1) ?? -1) : 1
  const depthMax = depth < 0 ? Number.POSITIVE_INFINITY : depth
  const isUnique = options.flag('unique') ?? false

  for await (const { from, link } of linksAt(call, call.args, { depthMax, isUnique })) {
    const fields: Record<string, string> = {
      '<src>': options.cidText(from),
      '<dst>': options.cidText(link.cid),
      '<linkname>': link.name,
    }
    yield { Ref: format.replace(/<(src|dst|linkname)>/g, (field) => fields[field]!), Err: '' }
  }
}

/** Concatenates the files. `offset` and `length` apply to the concatenation, not to each file. */
async function cat(call: Call): Promise<Bytes> {
  let skipBytes = call.options.integer('offset') ?? 0
  let leftBytes = call.options.integer('length') ?? Number.POSITIVE_INFINITY

  const ranges: { path: string; offset: number; length: number }[] = []
  for (const path of call.args) {
    const sizeBytes = await fileSizeAt(call, path)
    const offset = Math.min(skipBytes, sizeBytes)
    const length = Math.min(leftBytes, sizeBytes - offset)
    ranges.push({ path, offset, length })
    skipBytes -= offset
    leftBytes -= length
  }

  async function* bytes(): AsyncGenerator<Uint8Array> {
    for (const { path, ...range } of ranges) yield* fileAt(call, path, range)
  }
  return { bytes: bytes(), sizeBytes: ranges.reduce((sum, { length }) => sum + length, 0) }
}

async function* ls(call: Call): AsyncGenerator<object> {
  const { options, args } = call
  const readsEntries = (options.flag('resolve-type') ?? true) || (options.flag('size') ?? true)
  const isStream = options.flag('stream')

  const objects: object[] = []
  let entryCount = 0
  for (const path of args) {
    const entries: Listed[] = []
    for await (const entry of entriesAt(call, path, readsEntries)) {
      if (isStream) {
        yield { Objects: [{ Hash: path, Links: [linkOf(entry, options)] }] }
        continue
      }

      entryCount++
      if (entryCount > rpcLimits.entriesMax) throw invalid('there are too many entries; use the option "stream"')
      entries.push(entry)
    }

    entries.sort((a, b) => Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)))
    objects.push({ Hash: path, Links: entries.map((entry) => linkOf(entry, options)) })
  }

  if (!isStream) yield { Objects: objects }
}

function linkOf(
  { name, cid, type = 'node', sizeBytes = 0, target = '', mode = 0, mtimeMs }: Listed,
  options: Options,
): object {
  // Go parses only years of four digits, and its zero time is in the year 1. A missing time gives NaN, and so `noTime`.
  const time = new Date(mtimeMs ?? Number.NaN)
  const year = time.getUTCFullYear()
  return {
    Name: name,
    Hash: options.cidText(cid),
    Size: sizeBytes,
    Type: kuboTypeCodes[type],
    Target: target,
    Mode: mode && type === 'directory' ? goTypeBits.directory + mode : mode,
    ModTime: year >= 1 && year <= 9_999 ? time.toISOString() : noTime,
  }
}
