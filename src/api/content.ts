// Operations on content: adding, reading, finding, and moving it as CAR files. A REF says which content; what is read is
// fetched from other peers where it is not here, and verified in any case.
import { limits } from '../core/limits.ts'
import type { FoundVia, PeerId } from '../core/peer.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import {
  bytes,
  count,
  flag,
  list,
  nullable,
  number,
  type ObjectOf,
  object,
  optional,
  path,
  quantity,
  record,
  type TypeOf,
  text,
  word,
} from './schema.ts'

export const byRef = positional<[ref: string]>({ ref: text('CID, CID/a/b, /ipfs/CID/a/b, /ipns/NAME/a/b or a name') })

const copies = (description: string) => count(description, { minimum: 1, maximum: limits.copiesMax })

/** How a pin is kept; all of it needs a running member of a cluster. */
export const keeping = {
  copies: optional(copies("members that shall hold it; may be more than there are; default: the config's `copies`")),
  wait: optional(copies('return when so many members hold all of it; without it, when it is safe here')),
  expiresMs: optional(quantity('future', 'when the pin ends: wall time, milliseconds since 1970; default: never')),
}

export type KeepOptions = ObjectOf<typeof keeping>

const added = object({
  cid: text(),
  path: text('as it was given; `-` for a stream'),
  size: count('content bytes'),
  blocks: count(),
  skipped: count("entries passed over: pipes, sockets and devices, which have no content, and the peer's own home"),
  hidden: count('entries left out because their names begin with a dot'),
  misnamed: count('files and folders left out because their names are not UTF-8'),
  copies: optional(count('members that shall hold it; only for what the cluster keeps')),
  held: optional(count('members that hold all of it')),
  note: optional(text('a sentence for whoever asked, if not all of it can be had now')),
})
export type Added = TypeOf<typeof added>

const got = object({
  cid: text(),
  path: text('where it was written'),
  size: count('content bytes'),
  seconds: number(),
  sources: record(count(), 'bytes by the peer that sent them; empty when everything was here'),
  removed: optional(count('files that `delete` removed')),
  foreign: optional(list(text(), 'paths that are not part of the content and that `delete` left; the first of them')),
})
export type Got = TypeOf<typeof got>

const entry = object({
  name: text('name in the folder; with `recursive`, the path below the REF'),
  cid: text(),
  size: nullable(count(), 'content bytes; null for folders, and for what is not UnixFS'),
  type: text(),
})
export type Entry = TypeOf<typeof entry>

export const addresses = (description?: string) => list(text(), description)

const found = object({
  peerId: text<PeerId>(),
  addresses: addresses(),
  via: word<FoundVia>(['own', 'ring', 'peers', 'dht', 'hub'], 'by which way it was found'),
})
export type Found = TypeOf<typeof found>

const imported = object({
  cid: text('a root'),
  blocks: count(),
  bytes: count(),
  note: optional(text('a sentence, if fewer copies can be made than are wanted')),
})
export type Imported = TypeOf<typeof imported>

type Bytes = AsyncIterable<Uint8Array>

export const contentOperations = {
  /** A path of the peer's machine, or a stream. Durable when it returns. */
  add: operation({
    path: 'add',
    summary: 'Add a file or folder, or the body of the request as one file',
    allows: 'write',
    positional: positional<[source: string | Bytes]>({ path: path('file or folder') }),
    body: 'path',
    options: {
      ...keeping,
      offload: optional(flag('keep no copy here once others hold all that are wanted; if they cannot it stays')),
      reference: optional(flag("leave the bytes in the user's file, and remember where they are")),
      profile: optional(text("unixfs-v1-2025 or unixfs-v0-2015; default: the config's")),
      pin: optional(flag('keep the content and announce it; default true')),
      label: optional(text('what lists of pins call it; default: the name of the file or folder')),
      onlyHash: optional(flag('compute the CID and store nothing')),
      hidden: optional(flag('take entries whose names begin with a dot')),
      ignore: optional(list(text(), 'globs of entries to leave out')),
      preserveMode: optional(flag('keep permissions; this gives other CIDs')),
      preserveMtime: optional(flag('keep the times of the last changes; this gives other CIDs')),
    },
    result: added,
  }),
  get: operation({
    path: 'get',
    summary: "Fetch, verify and write to a path of the peer's machine",
    allows: 'write',
    positional: byRef,
    options: {
      output: optional(path('where to; in the library by default the last name of the REF, in the working folder')),
      overwrite: optional(flag('replace files that are there with other content; without it they are an error')),
      delete: optional(
        flag('remove what an earlier `get` wrote there, nobody has changed, and the content has no more'),
      ),
      preserveMode: optional(flag('restore permissions that were kept when it was added')),
      preserveMtime: optional(flag('restore times that were kept when it was added')),
    },
    result: got,
  }),
  cat: operation({
    path: 'cat',
    summary: 'The bytes of a file',
    allows: 'read',
    positional: byRef,
    options: {
      offset: optional(quantity('size', 'bytes to skip')),
      length: optional(quantity('size', 'bytes to give at most')),
    },
    gives: 'bytes',
  }),
  ls: operation({
    path: 'ls',
    summary: 'The entries of a folder',
    allows: 'read',
    positional: byRef,
    options: { recursive: optional(flag('folders below too')) },
    gives: 'many',
    result: entry,
  }),
  find: operation({
    path: 'find',
    summary: 'Who provides it',
    allows: 'read',
    positional: byRef,
    gives: 'many',
    result: found,
  }),
  exportCar: operation({
    path: 'export',
    summary: 'All of it as CAR v1',
    allows: 'read',
    positional: byRef,
    gives: 'bytes',
  }),
  importCar: operation({
    path: 'import',
    summary: 'Take the blocks of a CAR (v1 or v2)',
    allows: 'write',
    positional: positional<[car: Bytes]>({ car: bytes('the CAR') }),
    body: 'car',
    options: { pin: optional(flag('keep the roots; default true')) },
    result: list(imported),
  }),
}

export type AddOptions = OptionsOf<typeof contentOperations.add>
export type GetOptions = OptionsOf<typeof contentOperations.get>
export type CatOptions = OptionsOf<typeof contentOperations.cat>
export type ImportOptions = OptionsOf<typeof contentOperations.importCar>
