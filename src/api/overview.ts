// Operations that give an overview of a peer: recent activity, disk usage, pins, search, risk, settings and the
// first-run guide.

import type { PeerId } from '../core/peer.ts'
import { allowPartial } from './listing.ts'
import { operation, positional } from './operation.ts'
import { cause, pin, place } from './pins.ts'
import { risk } from './risk.ts'
import { cidText, count, flag, list, nullable, object, optional, type TypeOf, text, word } from './schema.ts'

const happening = object({
  at: text('ISO 8601'),
  about: word(['folder', 'content', 'machine']),
  text: text('description of the event, without a final period'),
  machine: optional(text('name of the machine that caused the event or is its subject')),
  peerId: optional(text<PeerId>()),
  folder: optional(text()),
  path: optional(text('path in the folder, if the event concerns one file')),
  cid: optional(text()),
  copy: optional(
    object(
      {
        change: word(['released', 'added', 'removed'], 'this machine released a copy, or added or removed a holder'),
        reason: text('docs/reference/copies.md lists the reasons, and later releases may add some'),
        provers: list(text<PeerId>(), 'the machines whose copies were proven at that moment'),
      },
      'only in the events that `verbose` adds',
    ),
  ),
})
export type Happening = TypeOf<typeof happening>

const sample = object({
  at: text('ISO 8601'),
  used: count("bytes in this peer's store"),
  free: nullable(count('free bytes on its disk')),
  available: optional(
    count('in the current sample: bytes that the peer can still store, the smaller of quota and disk'),
  ),
})
export type SpaceSample = TypeOf<typeof sample>

const match = object({
  kind: word(['file', 'folder', 'name', 'content']),
  name: text('the matching file name, folder name, cluster name or pin label'),
  ref: text('REF for `get`, `ls`, `cat` and links'),
  folder: optional(text('the shared folder that contains the match')),
  path: optional(text('path in that folder')),
  size: nullable(count('bytes')),
})
export type Match = TypeOf<typeof match>

const contentRow = object({
  cid: text(),
  label: optional(text()),
  size: nullable(count(), 'bytes of its blocks; for a local pin, what its root declares, or null'),
  isDirectory: optional(flag('true for a directory whose root is stored on this machine')),
  copies: count('requested copies'),
  held: count('confirmed copies'),
  state: word(['held', 'copying', 'waiting', 'incomplete', 'fetching', 'failed'], 'as in `pin ls`'),
  why: optional(text()),
  cause: optional(cause),
  onlyHere: optional(flag('no copy is confirmed yet, but this machine keeps the one that it pinned')),
  uncounted: optional(flag('some holders have not reported, so `held` is a lower bound')),
  places: optional(list(place, 'assigned and current holders')),
  since: optional(text('when it was pinned, ISO 8601')),
  expires: optional(text('when the pin, or its time in the trash, ends; ISO 8601')),
  public: flag('true if the pin is published, or this peer is in the open network'),
})
export type ContentRow = TypeOf<typeof contentRow>

const contentPage = object({
  pins: list(contentRow, 'newest first'),
  total: optional(count('the matching pins of all pages')),
  unfinished: optional(list(pin, 'the background pins that are still being fetched, or have failed')),
  next: optional(text('the `after` of the next page; absent on the last one')),
  partial: optional(flag('too few members answered, so pins may be missing')),
})
export type ContentPage = TypeOf<typeof contentPage>

const setting = object({
  key: text(),
  value: text('the value in effect, as text'),
  next: optional(text('the value after the next start, if different')),
  explain: text(),
  kind: word(['text', 'list', 'number', 'size', 'time', 'flag', 'choice']),
  choices: optional(list(text())),
  atOnce: flag('true if a change applies immediately; false if it needs a restart'),
  unused: optional(flag('the setting has no effect in the network of this peer, or on a hub')),
  isDefault: flag('true if the setting has not been set'),
  variable: optional(text('the environment variable that overrides the saved value in this run')),
})
export type SettingInfo = TypeOf<typeof setting>

const usable = object({
  operations: list(text(), 'their routes, such as `pin/restore`; some options of one may still need an admin'),
  isOpen: flag('true if this peer is in the open network'),
  isHub: flag('true if this peer is the hub of a cluster, and no member of it'),
})
export type Usable = TypeOf<typeof usable>

export const setupSteps = ['name', 'cluster', 'folder', 'login', 'done'] as const
export type SetupStep = (typeof setupSteps)[number]

export const overviewOperations = {
  risk,
  setup: operation({
    path: 'setup',
    summary: "Get or set the step of the web page's first-run guide; `done` hides it",
    allows: 'manage',
    options: { step: optional(word(setupSteps, 'the step to save')) },
    result: object({ step: word(setupSteps) }),
  }),
  usable: operation({
    path: 'usable',
    summary: 'List the operations that work for this caller, on this kind of peer',
    allows: 'read',
    result: usable,
  }),
  activity: operation({
    path: 'activity',
    summary: 'List recent events for folders, pins and machines, newest first',
    allows: 'read',
    options: {
      most: optional(count('maximum number of events; default: 100', { minimum: 1, maximum: 1000 })),
      ...allowPartial,
      verbose: optional(flag('also list the copies that this machine released, and the holders that it changed')),
    },
    gives: 'many',
    result: happening,
  }),
  search: operation({
    path: 'search',
    summary: 'Search files, folders, names and pins by name',
    allows: 'read',
    positional: positional<[words: string]>({
      words: text('words that must all occur in the name or path, ignoring case'),
    }),
    options: {
      most: optional(count('maximum number of results; default: 200', { minimum: 1, maximum: 10_000 })),
      ...allowPartial,
    },
    gives: 'many',
    result: match,
  }),
  content: operation({
    path: 'content',
    summary: 'Get one page of the pins, newest first, with their copies and whether they are published',
    allows: 'read',
    options: {
      words: optional(text('words that must all occur in the label or CID, ignoring case')),
      cid: optional(cidText('give only the pin of this CID, in either version')),
      after: optional(text('the `next` of the previous page')),
      removed: optional(flag('list the removed and expired pins that can be restored instead')),
      most: optional(count('maximum number of pins; default: 50', { minimum: 1, maximum: 200 })),
    },
    result: contentPage,
  }),
  space: operation({
    path: 'space',
    summary: "Get this peer's disk usage: current, hourly for a week and daily for a year",
    allows: 'read',
    gives: 'many',
    result: sample,
  }),
  settings: operation({
    path: 'settings',
    summary: 'List all settings with descriptions and allowed values; `config` changes them',
    allows: 'manage',
    gives: 'many',
    result: setting,
  }),
}
