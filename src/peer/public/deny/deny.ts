// The operations on takedowns. Each entry is a record that only admins may write; src/peer/node/deny applies them.
import { createReadStream } from 'node:fs'
import { basename } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { DenyChange, DenyEntry } from '../../../api/deny.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { useFallback } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { chunksOf, eachOf } from '../../../base/parallel.ts'
import { advise } from '../../../base/suggestions.ts'
import {
  acceptPartial,
  type Concluded,
  joinReads,
  mapRead,
  pagesBelow,
  requireConclusive,
} from '../../../core/inconclusive.ts'
import { quoted } from '../../../core/input/text.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { requireRight } from '../../../core/rights.ts'
import { timeOf } from '../../../core/units.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Reading } from '../../ground/reading/reading.ts'
import { NodeError } from '../../home/errors.ts'
import { confirmTakedowns } from '../../node/deny/confirming.ts'
import { parseRule } from '../../node/deny/format.ts'
import { denyLimits } from '../../node/deny/limits.ts'
import { type DatedEntry, denyPrefix, type Entry, entryOf, entryValues, idOf } from '../../node/deny/record.ts'
import { rootOfCid } from '../../node/deny/roots.ts'
import { requireRecords } from '../../node/membership.ts'
import type { Online } from '../../node/online.ts'
import { meaningOf } from './arguments.ts'
import { storeList } from './list-import.ts'

interface DenyDeps {
  store: BlockStore
  operations: Operations
  reading: Reading
  needOnline: () => Online
  clock: Clock
  log: Log
}

/** Concurrent writes of one call. They share commits. */
const writesAtATime = 16

export function peerDeny(deps: DenyDeps): Peer['deny'] {
  const change = (options: Abortable, work: (signal: AbortSignal) => Promise<DenyChange>): Promise<DenyChange> =>
    deps.operations.run(options, (signal) => {
      const { ledger, members, isAlone } = requireRecords(deps.needOnline().components)
      if (!isAlone) requireRight(ledger, members.self, 'deny')
      return work(signal)
    })

  return {
    add: (given, options = {}) => change(options, (signal) => add(deps, argumentsIn(given), signal)),
    remove: (given, options = {}) => change(options, (signal) => remove(deps, argumentsIn(given), signal)),
    import: (source, options = {}) => change(options, (signal) => importList(deps, source, { ...options, signal })),
    list: (options = {}) =>
      deps.operations.stream(options, async function* (signal) {
        const listing = await listEntries(deps, signal)
        yield* acceptPartial(listing).map(infoOf)
        requireConclusive(listing)
      }),
  }
}

function argumentsIn(given: string | string[]): string[] {
  const texts = [given].flat().map((text) => text.trim())
  if (texts.length > 0 && texts.length <= denyLimits.refsMax) return texts

  const advice = advise`'${commands.denyImport()}' takes any number`
  throw new NodeError('REQUEST_INVALID', advise`give from 1 to ${denyLimits.refsMax} REFs or rules; ${advice}`)
}

/** Every argument is understood before the first rule is written. */
async function add(deps: DenyDeps, refs: readonly string[], signal: AbortSignal): Promise<DenyChange> {
  const { isAlone } = deps.needOnline().components
  const entries: Entry[] = []
  const notes: string[] = []

  for (const ref of refs) {
    const { rules, note } = await meaningOf({ reading: deps.reading, isOpen: isAlone }, ref, { signal })
    for (const rule of rules) entries.push({ kind: 'rule', rule, ref })
    if (note) notes.push(note)
  }

  return await write(deps, entries, { notes, signal })
}

async function remove(deps: DenyDeps, refs: readonly string[], signal: AbortSignal): Promise<DenyChange> {
  const { isAlone, takedowns } = deps.needOnline().components
  const listing = await listEntries(deps, signal)
  const entries: DatedEntry[] = []

  for (const ref of refs) {
    let matches = acceptPartial(listing).filter((dated) => namesOf(dated).includes(ref))
    if (matches.length === 0) {
      // The content may have been given in another spelling, or by another REF.
      const meaning = await meaningOf({ reading: deps.reading, isOpen: isAlone }, ref, { signal }).catch(useFallback)
      const ids = meaning?.rules.map((rule) => idOf({ kind: 'rule', rule, ref })) ?? []
      matches = acceptPartial(listing).filter(({ entry }) => ids.includes(idOf(entry)))
    }

    if (matches.length === 0) {
      requireConclusive(listing)
      const advice = advise`'${commands.denyLs()}' lists them, and '${commands.denyAdd('!/ipfs/CID')}' makes an exception to a list`
      throw new NodeError('REF_NOT_FOUND', advise`there is no rule or list for ${quoted(ref)}; ${advice}`)
    }
    entries.push(...matches)
  }

  const { unconfirmed, notes } = await commit(
    deps,
    new Map(entries.map(({ entry }) => [idOf(entry)!, undefined])),
    signal,
  )

  for (const { entry } of entries) {
    const cid = deniedCidOf(entry)
    if (!cid || !takedowns.publicGuard.refuses(cid)) continue

    const list = takedowns.rules.decisionOn({ root: rootOfCid(cid), path: '' })?.source
    notes.push(`${cid} is still not served, because of ${list === undefined ? 'another rule' : `the list '${list}'`}`)
  }
  return { entries: entries.map(infoOf), notes, unconfirmed }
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
  const values = new Map(Array.from(byId, ([id, entry]) => [id, entryValues.encode(entry)]))
  const committed = await commit(deps, values, signal)

  const sinceMs = deps.clock.nowMs()
  const infos = Array.from(byId.values(), (entry) => infoOf({ entry, sinceMs }))
  return { entries: infos, notes: [...notes, ...committed.notes], unconfirmed: committed.unconfirmed }
}

/** Stores or removes the records on every member, and waits until the change is in force there. */
async function commit(
  { needOnline, clock, log }: DenyDeps,
  values: ReadonlyMap<string, Uint8Array | undefined>,
  signal: AbortSignal,
): Promise<Pick<DenyChange, 'unconfirmed' | 'notes'>> {
  const { components, takedownCalls: calls } = needOnline()
  const { records, takedowns, circles, isAlone } = components
  const unconfirmed = new Set<PeerId>()
  const notes: string[] = []

  await eachOf(values, writesAtATime, async ([id, value]) => {
    const key = denyPrefix + id
    const { context } = acceptPartial(await records.get(key, { signal }))
    for (const peer of await records.writeEverywhere(key, value, { context, signal })) unconfirmed.add(peer)
  })

  const keys = Array.from(values.keys(), (id) => denyPrefix + id)
  const applying = takedowns.apply(keys, { signal }).catch((error: unknown) => {
    signal.throwIfAborted()
    notes.push(`this machine could not apply all rules, and keeps trying: ${sentenceOf(error)}`)
  })
  const confirming = async (): Promise<void> => {
    const { membership } = circles.readable
    for (const ids of isAlone ? [] : chunksOf(values.keys(), denyLimits.refsMax))
      for (const peer of await confirmTakedowns({ calls, membership, clock, log }, ids, { signal }))
        unconfirmed.add(peer)
  }

  await Promise.all([applying, confirming()])
  return { unconfirmed: [...unconfirmed], notes }
}

/** Oldest first. */
async function listEntries({ needOnline }: DenyDeps, signal: AbortSignal): Promise<Concluded<DatedEntry[]>> {
  const { records, ledger } = requireRecords(needOnline().components)
  const pages = await Array.fromAsync(pagesBelow(records, denyPrefix, { signal }), (page) =>
    mapRead(page, ({ entries }) => entries.flatMap((found) => entryOf(found, ledger) ?? [])),
  )
  return mapRead(joinReads(pages), (entries) => entries.sort((a, b) => a.sinceMs - b.sinceMs))
}

/** The texts by which `deny ls` shows an entry. */
function namesOf(dated: DatedEntry): (string | undefined)[] {
  const { ref, rule, cid } = infoOf(dated)
  return [ref, rule, cid]
}

function deniedCidOf(entry: Entry) {
  const rule = entry.kind === 'rule' ? parseRule(entry.rule) : undefined
  return rule?.kind === 'path' && rule.path === '' && !rule.isException ? rule.cid : undefined
}

function infoOf({ entry, sinceMs }: DatedEntry): DenyEntry {
  const since = timeOf(sinceMs)
  if (entry.kind === 'list') return { ref: entry.name, cid: entry.cid.toString(), rules: entry.rules, since }

  const cid = deniedCidOf(entry)
  return { ref: entry.ref, rule: entry.rule, ...(cid && { cid: cid.toString() }), since }
}
