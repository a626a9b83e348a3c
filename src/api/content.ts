// Operations on content: adding, reading, finding, and importing or exporting CAR files. A REF identifies the content.
// Reads fetch missing blocks from other peers, and verify them against their CIDs.
import { limits } from '../core/limits.ts'
import type { FoundVia, PeerId } from '../core/peer.ts'
import { paths } from './contents.ts'
import { type OptionsOf, operation, positional } from './operation.ts'
import {
  bytes,
  type CidText,
  cidText,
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
  retentionTime,
  type TypeOf,
  text,
  word,
} from './schema.ts'

export const byRef = positional<[ref: CidText]>({
  ref: cidText('CID, CID/a/b, /ipfs/CID/a/b, /ipns/NAME/a/b or a name'),
})

const copies = (description: string) => count(description, { minimum: 1, maximum: limits.copiesMax })

/** The options for a pin's replication and expiry. Expiry, and more than one copy, need a member of a cluster. */
export const keeping = {
  copies: optional(copies('number of replicas; may exceed the number of members; default: the `copies` setting')),
  wait: optional(
    copies('wait until this many members hold all of the content; default: until it is durable on this peer'),
  ),
  expiresMs: optional(retentionTime('future', 'expiry time of the pin, milliseconds since 1970; default: never')),
}

/** The option that limits the size of fetched content. */
export const bounded = {
  maxSize: optional(quantity('size', 'fail once the blocks have proved larger than this, whatever size they claim')),
}

/** The option that makes a member of a cluster fetch from strangers. */
export const fromPublic = {
  public: optional(flag('in a cluster: fetch from the open network, through `public.bootstrap`; it publishes nothing')),
}

/** The options of every operation that pins content. */
export const pinning = {
  ...keeping,
  offload: optional(flag('drop the local copy once other members hold all replicas; it is kept if they cannot')),
  label: optional(text("the pin's name; default: the label of the pin that it replaces, or else the name of the file")),
  replaces: optional(cidText('the CID of a pin to remove once the new pin has its copies and no name points to it')),
  ...bounded,
}

export type PinningOptions = ObjectOf<typeof pinning>
export type KeepOptions = ObjectOf<typeof keeping>

/** The result fields that say how many copies a new pin has. */
export const copiesReport = {
  copies: optional(count('requested replicas; present only for cluster pins')),
  held: optional(count('members that hold a complete replica')),
  overruled: optional(
    list(word(['copies', 'expiry']), 'options without effect, because an earlier request asks for more'),
  ),
  note: optional(text('explanation if the request cannot be fully met yet, or has less effect than it asks for')),
}

const addResult = object({
  cid: text(),
  path: text('the path as given; `-` for a stream'),
  size: count('content bytes'),
  blocks: count(),
  skipped: count("entries skipped: pipes, sockets, devices and the peer's home directory"),
  hidden: count('entries left out because their names begin with a dot'),
  misnamed: count('files and directories left out because their names are not UTF-8'),
  ignored: optional(paths('left out because a shared folder or a .potluckignore ignores them; absent if none')),
  privateFolders: optional(paths('the private folders below the path, which are left out; absent if none')),
  public: optional(flag('this peer is in the open network, where everybody can read the content')),
  withheld: optional(word(['all', 'part'], 'in the open network: how much of the content a takedown withholds')),
  ...copiesReport,
})
export type Added = TypeOf<typeof addResult>

const getResult = object({
  cid: text(),
  path: text('output path'),
  size: count('content bytes'),
  seconds: number(),
  sources: record(count(), 'bytes received from each peer; empty if all content was local'),
  removed: optional(count('files that `delete` or `since` removed')),
  foreign: optional(
    list(text(), 'the first paths that differ from the content and that `delete`, `since` or `follow` kept'),
  ),
  snapshot: optional(flag('with `follow`: the ticket is for fixed content, so no change will ever arrive')),
  setAside: optional(list(text(), 'with `follow`: the new paths of your own files whose places were needed')),
  pinned: optional(
    flag('true with `pin`; false on an open peer that has no pin of the content, and does not announce it'),
  ),
  ...copiesReport,
})
export type Got = TypeOf<typeof getResult>

const declaredSize = optional(
  count(
    'for a directory: the bytes of all its blocks, as its links declare; unverified, and repeated content counts each time',
  ),
)

const entry = object({
  name: text('name in the directory; with `recursive`, the path below the REF'),
  cid: text(),
  size: nullable(count(), 'content bytes; null for directories and non-UnixFS data'),
  declaredSize,
  type: text(),
})
export type Entry = TypeOf<typeof entry>

const difference = object({
  path: text('the path below the two REFs; empty for the REFs themselves'),
  change: word(['added', 'changed', 'deleted']),
  type: word(['file', 'directory', 'symlink', 'node'], 'its type in the new version, or in the old one if deleted'),
  before: nullable(text(), 'its CID in the old version; null if it was added'),
  after: nullable(text(), 'its CID in the new version; null if it was deleted'),
})
export type Difference = TypeOf<typeof difference>

const stat = object({
  cid: text(),
  type: word(['file', 'directory', 'symlink', 'node'], '`node` is anything that is not UnixFS, such as DAG-CBOR'),
  size: nullable(count(), 'content bytes; null for directories and nodes'),
  declaredSize,
  local: flag('every block is on this machine'),
})
export type Stat = TypeOf<typeof stat>

export const addresses = (description?: string) => list(text(), description)

const sources: FoundVia[] = ['own', 'ring', 'peers', 'dht', 'hub']
const provider = object({
  peerId: text<PeerId>(),
  addresses: addresses(),
  via: word<FoundVia>(sources, 'how the provider was found'),
})
export type Found = TypeOf<typeof provider>

const importedRoot = object({
  cid: text('root CID'),
  blocks: count(),
  bytes: count(),
  incomplete: optional(flag("with 'more': it still lacks blocks, and was not pinned")),
  ...copiesReport,
})
export type Imported = TypeOf<typeof importedRoot>

const selection = object({
  files: count('the files that would be added'),
  hidden: list(text(), 'paths whose last name begins with a dot; what is below them is left out too'),
  ignored: list(text(), "the same for paths that a .potluckignore ignores, private folders and potluck's own data"),
  mayBePrivate: flag('a private folder on this machine, or a directory in it, has the same `name`'),
})
export type Selection = TypeOf<typeof selection>

type Bytes = AsyncIterable<Uint8Array>

const defaultLabel = optional(text('without `label`: a label that is used only if the pin has none yet'))
const uploadedName = optional(
  text("the directory's own name, by which shared folders and potluck's home directory are recognized"),
)
const packedFiles = positional<[files: Bytes]>({
  files: bytes(
    'for each entry: a varint, that many bytes of JSON with its `path` and the `size` of a file, and its content; ignore files come first',
  ),
})

export const contentOperations = {
  /** The source is a path on the peer's machine, or a stream. The content is durable when the call returns. */
  add: operation({
    path: 'add',
    summary: 'Add a file or directory, or the body of the request as one file',
    allows: 'write',
    positional: positional<[source: string | Bytes]>({ path: path('file or directory') }),
    body: 'path',
    options: {
      ...pinning,
      defaultLabel,
      expiresWith: optional(
        text('a name that will point to the content: it must not be a folder, and an expiry does not wait for it'),
      ),
      reference: optional(flag('reference the files in place instead of copying them')),
      profile: optional(text('unixfs-v1-2025 or unixfs-v0-2015; default: the `profile` setting')),
      pin: optional(flag('pin and announce the content; default: true')),
      onlyHash: optional(flag('compute the CID and store nothing')),
      hidden: optional(flag('include entries whose names begin with a dot')),
      ignore: optional(list(text(), 'glob patterns to exclude')),
      yes: optional(flag('confirm that a path in a private folder is stored unencrypted, where members can read it')),
      preserveMode: optional(flag('store permissions; changes the CIDs')),
      preserveMtime: optional(flag('store modification times; changes the CIDs')),
    },
    result: addResult,
  }),
  addFiles: operation({
    path: 'add/files',
    summary: 'Add the files in the body of the request as one directory, without the hidden and ignored ones',
    allows: 'write',
    positional: packedFiles,
    body: 'files',
    options: { name: uploadedName, label: pinning.label, defaultLabel },
    result: addResult,
  }),
  addFilesPreview: operation({
    path: 'add/files/preview',
    summary: 'Say what `add/files` would omit; only the ignore files need their content',
    allows: 'write',
    positional: packedFiles,
    body: 'files',
    options: { name: uploadedName },
    result: selection,
  }),
  get: operation({
    path: 'get',
    summary: "Fetch and verify the content of a REF or a ticket, and write it to a path on the peer's machine",
    allows: 'write',
    positional: byRef,
    options: {
      output: optional(
        path('output path; the library defaults to the last segment of the REF, in the working directory'),
      ),
      overwrite: optional(flag('replace existing files whose content differs; otherwise they cause an error')),
      exclusive: optional(flag('fail before writing if `output` has anything but a part of this content')),
      delete: optional(flag('delete unmodified files written by an earlier `get` that the source no longer has')),
      since: optional(cidText('the REF that the output directory has now; only what differs is written or deleted')),
      preserveMode: optional(flag('restore stored permissions; default: only for a ticket')),
      preserveMtime: optional(flag('restore stored modification times; default: only for a ticket')),
      password: optional(text('the password of a ticket')),
      follow: optional(flag('with a ticket or an IPNS name: keep the directory current from now on')),
      pin: optional(flag('also pin the content, so that this peer keeps and offers it; not with a ticket')),
      reference: optional(flag('with `pin`: reference the written files instead of storing a second copy')),
      ...bounded,
      ...fromPublic,
    },
    result: getResult,
  }),
  cat: operation({
    path: 'cat',
    summary: 'Read a file',
    allows: 'read',
    positional: byRef,
    options: {
      offset: optional(quantity('size', 'bytes to skip')),
      length: optional(quantity('size', 'maximum number of bytes to return')),
      password: optional(text('with the ticket of a file in place of the REF: its password')),
    },
    gives: 'bytes',
  }),
  ls: operation({
    path: 'ls',
    summary: 'List a directory',
    allows: 'read',
    positional: byRef,
    options: { recursive: optional(flag('include subdirectories')) },
    gives: 'many',
    result: entry,
  }),
  diff: operation({
    path: 'diff',
    summary: 'List the paths that differ between two versions of a directory',
    allows: 'read',
    positional: positional<[oldRef: CidText, newRef: CidText]>({
      old: cidText('the REF of the old version'),
      new: cidText('the REF of the new version'),
    }),
    gives: 'many',
    result: difference,
  }),
  stat: operation({
    path: 'stat',
    summary: 'Show the type and size of content, and whether all of it is on this machine',
    allows: 'read',
    positional: byRef,
    options: { offline: optional(flag('ask no other machine')) },
    result: stat,
  }),
  find: operation({
    path: 'find',
    summary: 'Find providers of content',
    allows: 'read',
    positional: byRef,
    options: { via: optional(word<FoundVia>(sources, 'list only the providers that this source knows')) },
    gives: 'many',
    result: provider,
  }),
  exportCar: operation({
    path: 'export',
    summary: 'Export content as CAR v1',
    allows: 'read',
    positional: byRef,
    gives: 'bytes',
  }),
  importCar: operation({
    path: 'import',
    summary: 'Import a CAR file (v1 or v2)',
    allows: 'write',
    positional: positional<[car: Bytes]>({ car: bytes('the CAR data') }),
    body: 'car',
    options: {
      ...pinning,
      pin: optional(flag('pin the roots; default: true')),
      more: optional(flag('further files follow: a root that lacks blocks is reported as incomplete, and not fetched')),
    },
    result: list(importedRoot),
  }),
}

export type AddOptions = OptionsOf<typeof contentOperations.add>
export type GetOptions = OptionsOf<typeof contentOperations.get>
export type CatOptions = OptionsOf<typeof contentOperations.cat>
export type StatOptions = OptionsOf<typeof contentOperations.stat>
export type ImportOptions = OptionsOf<typeof contentOperations.importCar>
