// The operation that moves a Kubo node, or a node of an IPFS Cluster, into potluck.
import { type OptionsOf, operation, positional } from './operation.ts'
import { count, flag, list, nullable, object, optional, type TypeOf, text, word } from './schema.ts'

const leftBehind = object({
  kind: word(
    ['incomplete', 'unsupported', 'entry', 'direct', 'elsewhere', 'expired', 'new', 'key', 'name', 'denylist'],
    'a pin that Kubo cannot give whole or that potluck cannot keep, an entry of the file tree, a direct pin, a pin of IPFS Cluster that this node lacks or that has expired, a pin made during the import, an IPNS key, an IPNS name whose content is not served or whose record has expired, or a denylist that could not be taken whole',
  ),
  cid: optional(text()),
  label: optional(text("the pin's or the key's name in Kubo, or the entry's or list's path")),
  why: text(),
})
export type LeftBehind = TypeOf<typeof leftBehind>

const movedKey = object({
  key: text("the key's name in potluck; Kubo's `self` becomes `kubo-self`"),
  name: text('/ipns/k51…'),
  value: nullable(text()),
  note: optional(text('why the name is not published')),
})
export type MovedKey = TypeOf<typeof movedKey>

const imported = object({
  copied: count('the pins that were copied, or that a dry run would copy'),
  present: count('the pins that potluck had already'),
  bytes: count('the size of the blocks that were read'),
  public: flag('publishing was asked for, or this peer is in the open network'),
  keys: list(movedKey, 'the IPNS keys that potluck has, or would have'),
  left: list(leftBehind, 'what stays behind'),
  unpinnedBlocks: optional(count('the blocks of no pin, which stay behind too; absent if Kubo cannot list them')),
  lackingCopies: count('the pins that do not have all their copies yet'),
  unserved: count('the pins that nobody serves to the open network; 0 if they are to stay private'),
  notes: list(text()),
  complete: flag(
    'every pin has its copies and is served or private, and every IPNS name has moved, so Kubo is no longer needed',
  ),
})
export type KuboImported = TypeOf<typeof imported>

export const importKubo = operation({
  path: 'import/kubo',
  summary: 'Copy the pins, the file tree and the IPNS keys of a running Kubo; a repetition copies only what is missing',
  allows: 'manage',
  positional: positional<[url: string]>({ url: text("Kubo's RPC, such as http://127.0.0.1:5001") }),
  options: {
    auth: optional(text("Kubo's login: bearer:TOKEN or basic:USER:PASSWORD")),
    repo: optional(text("absolute path of Kubo's repository, from which the IPNS keys are read")),
    clusterState: optional(
      text("absolute path of the output of 'ipfs-cluster-service state export', for names, copies and expiry"),
    ),
    publish: optional(flag('publish every pin')),
    private: optional(flag('the content is meant to stay unpublished')),
    yes: optional(flag('confirm that the content of a private swarm may become public')),
    skipInvalid: optional(flag("go on although lines of Kubo's denylists could not be taken")),
    dryRun: optional(flag('store nothing, and report what would be copied')),
  },
  result: imported,
})
export type KuboImportOptions = OptionsOf<typeof importKubo>
