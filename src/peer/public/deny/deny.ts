// The operations on takedowns. Each entry is a record that only admins may write; src/peer/node/deny applies them.

import { createReadStream } from 'node:fs'
import { basename } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { DenyChange, DenyEntry } from '../../../api/deny.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import { advise } from '../../../base/suggestions.ts'
import type { Store } from '../../../content/store/open.ts'
import {
  acceptPartial,
  type Concluded,
  joinReads,
  mapRead,
  pagesBelow,
  requireConclusive,
} from '../../../core/inconclusive.ts'
import { quoted } from '../../../core/input/text.ts'
import { may, requireRight } from '../../../core/rights.ts'
import { timeOf } from '../../../core/units.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRule } from '../../node/deny/format.ts'
import { denyLimits } from '../../node/deny/limits.ts'
import { groupOf } from '../../node/deny/own-rules.ts'
import { diskSource } from '../../node/deny/places.ts'
import { type DatedEntry, denyPrefix, type Entry, entryOf, idOf } from '../../node/deny/record.ts'
import { rootOfCid } from '../../node/deny/roots.ts'
import { singleRulesIn } from '../../node/deny/rule-group.ts'
import { requireRecords } from '../../node/membership.ts'
import { refPrefix } from '../../sharing/gate/argument.ts'
import { meaningOf } from './arguments.ts'
import { type CommitDeps, commit } from './commit.ts'
import { listGivenOut } from './given-out.ts'
import { deniedPathsOf } from './later-versions.ts'
import { storeList } from './list-import.ts'
import { type StoppedDeps, whatIsStopped } from './stopped.ts'
import type { TargetDeps } from './targets.ts'

interface DenyDeps extends CommitDeps, TargetDeps, StoppedDeps {
  store: Store
  operations: Operations
  reading: Reading
}

interface Listed extends Omit<DatedEntry, 'moves'> {
  id: string
}

interface Request {
  refs: readonly string[]
  cwd: string | undefined
  signal: AbortSignal
}

export function peerDeny(deps: DenyDeps): Peer['deny'] {
  const change = (options: Abortable, work: (signal: AbortSignal) => Promise<DenyChange>): Promise<DenyChange> =>
    deps.operations.run(options, (signal) => {
      requireAdmin(deps)
      return work(signal)
    })

  return {
    add: (given, { cwd, ...options } = {}) =>
      change(options, (signal) => add(deps, { refs: argumentsIn(given), cwd, signal })),
    remove: (given, { cwd, ...options } = {}) =>
      deps.operations.run(options, (signal) => remove(deps, { refs: argumentsIn(given), cwd, signal })),
    import: (source, options = {}) => change(options, (signal) => importList(deps, source, { ...options, signal })),
    list: (options = {}) =>
      deps.operations.stream(options, async function* (signal) {
        const listing = await listEntries(deps, signal)
        yield* [...acceptPartial(listing), ...ownEntries(deps)].flatMap(infoOf)
        requireConclusive(listing)
      }),
  }
}

function requireAdmin({ needOnline }: DenyDeps): void {
  const { ledger, members, isAlone } = requireRecords(needOnline().components)
  if (!isAlone) requireRight(ledger, members.self, 'deny')
}

function mayChangeCluster({ needOnline }: DenyDeps): boolean {
  const { ledger, members, isAlone } = needOnline().components
  return isAlone || may(ledger, members.self, 'deny')
}

function argumentsIn(given: string | string[]): string[] {
  const texts = [given].flat().map((text) => text.trim())
  if (texts.length > 0 && texts.length <= denyLimits.refsMax) return texts

  const advice = advise`'${commands.denyImport()}' takes any number`
  throw new NodeError('REQUEST_INVALID', advise`give from 1 to ${denyLimits.refsMax} REFs or rules; ${advice}`)
}

/** Every argument is understood before the first rule is written. */
async function add(deps: DenyDeps, { refs, cwd, signal }: Request): Promise<DenyChange> {
  const givenOut = await listGivenOut(deps, { signal })
  const entries: Entry[] = []
  const notes: string[] = []

  for (const ref of refs) {
    const meaning = await meaningOf(deps, ref, { cwd, givenOut, signal })
    entries.push(...meaning.entries)
    if (meaning.note) notes.push(meaning.note)
  }

  const change = await write(deps, entries, { notes, signal })
  if (entries.every(isException)) return change
  return { ...change, stopped: await whatIsStopped(deps, entries, givenOut, { signal }) }
}

/** A machine that is no admin removes only its own entries. */
async function remove(deps: DenyDeps, { refs, cwd, signal }: Request): Promise<DenyChange> {
  const { takedowns } = deps.needOnline().components
  const own = ownEntries(deps)
  if (own.length === 0) requireAdmin(deps)

  const listing = await listEntries(deps, signal)
  const removable = mayChangeCluster(deps) ? [...acceptPartial(listing), ...own] : own
  const removed = new Map<string, Listed>()

  for (const ref of refs) {
    const matches = await entriesMeant(deps, ref, removable, { cwd, signal })
    if (matches.length === 0) {
      requireAdmin(deps)
      requireConclusive(listing)
      const advice = advise`'${commands.denyLs()}' lists them, and '${commands.denyAdd('!/ipfs/CID')}' makes an exception to a list`
      throw new NodeError('REF_NOT_FOUND', advise`there is no rule or list for ${quoted(ref)}; ${advice}`)
    }
    for (const match of matches) removed.set(match.id, match)
  }

  const { unconfirmed, notes } = await commit(deps, new Map(removed.keys().map((id) => [id, undefined])), signal)

  for (const { entry } of removed.values()) {
    const cid = deniedCidOf(entry)
    if (!cid || !takedowns.publicGuard.refuses(cid)) continue

    const list = takedowns.rules.decisionOn({ root: rootOfCid(cid), path: '' })?.source
    notes.push(`${cid} is still not served, because of ${list === undefined ? 'another rule' : `the list '${list}'`}`)
  }
  return { entries: [...removed.values()].flatMap(infoOf), notes, unconfirmed }
}

async function entriesMeant(
  deps: DenyDeps,
  ref: string,
  listed: readonly Listed[],
  { cwd, signal }: Omit<Request, 'refs'>,
): Promise<Listed[]> {
  let matches = listed.filter((candidate) => namesOf(candidate).includes(ref))

  if (matches.length === 0) {
    // The content may have been given in another spelling, or by another REF.
    const givenOut = await listGivenOut(deps, { signal })
    const meaning = await meaningOf(deps, ref, { cwd, givenOut, signal }).catch(useFallback)
    const ids = meaning?.entries.map(idOf) ?? []
    const refs = meaning?.entries.map((entry) => entry.kind !== 'list' && entry.ref) ?? []
    matches = listed.filter(
      ({ entry }) =>
        ids.includes(idOf(entry)) || ((entry.kind === 'rule' || entry.kind === 'place') && refs.includes(entry.ref)),
    )
  }

  // The rules for the versions of a changing path or of a list's names end with it.
  const changing = matches.flatMap(({ entry }) => (entry.kind !== 'list' && deniedPathsOf(entry) ? [entry.ref] : []))
  const lists = matches.flatMap(({ id, entry }) => (entry.kind === 'list' ? [groupOf(id) + entry.name] : []))
  const versions = listed.filter(
    ({ id, entry }) =>
      (entry.kind === 'rule' && changing.includes(entry.ref)) ||
      (entry.kind === 'version' && lists.includes(groupOf(id) + entry.list)),
  )
  return [...matches, ...versions]
}

async function importList(
  deps: DenyDeps,
  source: Parameters<Peer['deny']['import']>[0],
  { name, skipInvalid = false, signal }: Parameters<Peer['deny']['import']>[1] & { signal: AbortSignal },
): Promise<DenyChange> {
  using lease = deps.store.lease('deny import')
  const { cid, rules, skipped } = await storeList({ ...deps, lease }, bytesOf(source), { skipInvalid, signal })

  const listName = name?.trim() || (typeof source === 'string' ? basename(source) : cid.toString())
  const earlier = acceptPartial(await listEntries(deps, signal)).find(
    ({ entry }) => entry.kind === 'list' && entry.name === listName,
  )?.entry
  // A download that has failed must not end the takedowns of the list that it would replace.
  if (rules === 0 && earlier?.kind === 'list' && earlier.rules > 0)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`the new list has no rules, so '${listName}' stays; '${commands.denyRm(listName)}' removes it`,
    )

  const notes = skipped ? [skipped] : []
  if (earlier?.kind === 'list' && !earlier.cid.equals(cid))
    notes.push(`this replaces the earlier list '${listName}', which had ${earlier.rules} rules`)

  return await write(deps, [{ kind: 'list', name: listName, cid, rules }], { notes, signal })
}

async function* bytesOf(source: Parameters<Peer['deny']['import']>[0]): AsyncGenerator<Uint8Array> {
  if (source instanceof Uint8Array) return yield source
  if (typeof source !== 'string') return yield* source

  try {
    yield* createReadStream(source)
  } catch (cause) {
    throw new NodeError('REQUEST_INVALID', `${source} cannot be read: ${sentenceOf(cause)}`, { cause })
  }
}

async function write(
  deps: DenyDeps,
  entries: readonly Entry[],
  { notes, signal }: { notes: string[]; signal: AbortSignal },
): Promise<DenyChange> {
  const byId = new Map(entries.map((entry) => [idOf(entry)!, entry]))

  // The cluster's exceptions do not reach a machine's own rules, but one that is added here is meant for those too.
  const ownGroups = new Set(ownEntries(deps).map(({ id }) => groupOf(id)))
  const changes = new Map<string, Entry | undefined>(byId)
  for (const [id, entry] of byId) if (isException(entry)) for (const group of ownGroups) changes.set(group + id, entry)

  const committed = await commit(deps, changes, signal)
  const sinceMs = deps.clock.nowMs()
  const infos = [...byId].flatMap(([id, entry]) => infoOf({ id, entry, sinceMs }))
  return { entries: infos, notes: [...notes, ...committed.notes], unconfirmed: committed.unconfirmed }
}

function isException(entry: Entry): boolean {
  return singleRulesIn([entry]).some((rule) => rule.isException)
}

/** The cluster's, oldest first. */
async function listEntries({ needOnline }: DenyDeps, signal: AbortSignal): Promise<Concluded<Listed[]>> {
  const { records, ledger } = requireRecords(needOnline().components)
  const pages = await Array.fromAsync(pagesBelow(records, denyPrefix, { signal }), (page) =>
    mapRead(page, ({ entries }) => entries.flatMap((found) => entryOf(found, ledger) ?? [])),
  )

  return mapRead(joinReads(pages), (entries) =>
    entries.map((dated) => ({ ...dated, id: idOf(dated.entry)! })).sort((a, b) => a.sinceMs - b.sinceMs),
  )
}

/** Oldest first. */
function ownEntries({ needOnline }: DenyDeps): Listed[] {
  const { ownEntries } = needOnline().components.takedowns.rules
  return Array.from(ownEntries, ([id, dated]) => ({ ...dated, id })).sort((a, b) => a.sinceMs - b.sinceMs)
}

/** The texts by which `deny ls` shows an entry. */
function namesOf(listed: Listed): (string | undefined)[] {
  return infoOf(listed).flatMap(({ ref, rule, cid }) => [ref, rule, cid])
}

function deniedCidOf(entry: Entry) {
  const rule = entry.kind === 'rule' ? parseRule(entry.rule) : undefined
  return rule?.kind === 'path' && rule.path === '' && !rule.isException ? rule.cid : undefined
}

/** Empty for a version, which is part of its list. */
function infoOf({ id, entry, sinceMs }: Listed): DenyEntry[] {
  if (entry.kind === 'version') return []

  const common = { since: timeOf(sinceMs), ...(groupOf(id) !== '' && { local: true }) }
  if (entry.kind === 'list') return [{ ref: entry.name, cid: entry.cid.toString(), rules: entry.rules, ...common }]
  if (entry.kind === 'place' && entry.source === diskSource) return [{ ref: entry.ref, rule: entry.ref, ...common }]
  if (entry.kind === 'place')
    return [{ ref: entry.ref, rule: refPrefix + [entry.source, ...entry.names].join('/'), ...common }]

  const cid = deniedCidOf(entry)
  return [{ ref: entry.ref, rule: entry.rule, ...(cid && { cid: cid.toString() }), ...common }]
}
