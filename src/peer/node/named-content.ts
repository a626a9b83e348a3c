// Finds the names that point at content or into it: the cluster's names, the members' own IPNS names, and those of IPNS
// keys. Everything that ends a pin unasked, or asks before it does, goes by this.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { NameLookup } from '../../content/pins/ports.ts'
import { targetOf, targetsOf } from '../../content/records/name-targets.ts'
import type { Names } from '../../content/records/names.ts'
import {
  acceptPartial,
  type Concluded,
  Inconclusive,
  isUnanswered,
  joinReads,
  mapRead,
  requireConclusive,
} from '../../core/inconclusive.ts'
import { formatIpnsName } from '../../core/ipns-name.ts'
import type { PeerId } from '../../core/peer.ts'
import { type KeyRecords, listKeys } from './ipns/key-listing.ts'
import { type MachineRecords, machineValues } from './ipns/machine-values.ts'

export type NameSources = KeyRecords & MachineRecords & { readonly names: Pick<Names, 'list' | 'pointingAt'> }

interface Pointer {
  /** An IPNS name begins with `/ipns/`, which no other name can. */
  name: string
  target: string | undefined
}

/** For more CIDs than this, one listing of all names is cheaper than a lookup for each. */
export const lookupsMax = 4
/** One page of a listing has this many names, and one more. */
const fewNamesMax = 31

export interface NamedContent {
  name: string
  cid: CID
}

export const isIpnsName = (name: string): boolean => name.startsWith('/ipns/')

/** A lookup for one operation. It makes each listing at most once, so it must not be kept. */
export function nameLookup(sources: NameSources): NameLookup {
  const hasRecords = sources.isAlone || sources.members.standing === 'member'
  let ipnsListing: Promise<Concluded<Pointer[]>> | undefined
  let nameListing: Promise<Concluded<Pointer[]>> | undefined

  const plainNames = (cids: readonly CID[], options: Abortable): Promise<Concluded<Pointer[]>>[] => {
    if (!hasRecords) return []
    if (cids.length > lookupsMax) nameListing ??= gathered(allNames(sources, options))

    return nameListing ? [nameListing] : cids.map((cid) => gathered(namesAt(sources, cid, options)))
  }

  return async (cids, options) => {
    ipnsListing ??= ipnsPointers(sources, { ...options, hasRecords })
    const pointers = joinReads(await Promise.all([...plainNames(cids, options), ipnsListing]))

    return mapRead(pointers, (all) => {
      const byTarget = Map.groupBy(all, ({ target }) => target)
      return (cid) => byTarget.get(cid.toV1().toString())?.map(({ name }) => name) ?? []
    })
  }
}

/** A name that points at the content, other than `except`. Throws QUORUM_UNAVAILABLE if it finds none, but one may. */
export async function nameAt(
  sources: NameSources,
  cid: CID,
  { except, signal }: Abortable & { except?: string },
): Promise<string | undefined> {
  const found = await nameLookup(sources)([cid], { signal })
  const namesOf = acceptPartial(found)

  const name = namesOf(cid).find((name) => name !== except?.normalize('NFC'))
  if (name === undefined && found instanceof Inconclusive) throw found.error
  return name
}

/** The content of all names, or undefined if that takes more than a short listing. Throws QUORUM_UNAVAILABLE. */
export async function namedContentIfFew(
  sources: NameSources,
  { signal }: Abortable,
): Promise<NamedContent[] | undefined> {
  const hasRecords = sources.isAlone || sources.members.standing === 'member'
  const firstPage = { r: 'one', partial: false, limit: fewNamesMax + 1, signal } as const

  const [names, ipns] = await Promise.all([
    hasRecords ? Array.fromAsync(sources.names.list('', firstPage)) : [],
    ipnsPointers(sources, { signal, hasRecords }),
  ])
  if (names.length > fewNamesMax) return undefined

  return [
    ...names.flatMap((info) => targetsOf(info).map((cid) => ({ name: info.name, cid }))),
    ...requireConclusive(ipns).flatMap(({ name, target }) => (target ? [{ name, cid: CID.parse(target) }] : [])),
  ]
}

async function ipnsPointers(
  sources: NameSources,
  { signal, hasRecords }: Abortable & { hasRecords: boolean },
): Promise<Concluded<Pointer[]>> {
  const pointer = (name: PeerId, value = ''): Pointer => ({
    name: `/ipns/${formatIpnsName(name)}`,
    target: targetOf(value)?.toString(),
  })

  const [machines, keys] = await Promise.all([
    machineValues(sources, { signal }),
    hasRecords ? listKeys(sources, { signal }) : [],
  ])
  return joinReads([
    mapRead(machines, (all) => all.map(({ name, value }) => pointer(name, value))),
    mapRead(keys, (all) => all.map(({ name, signed }) => pointer(name, signed?.value))),
  ])
}

async function* namesAt({ names }: NameSources, cid: CID, options: Abortable): AsyncGenerator<Pointer> {
  for await (const name of names.pointingAt(cid, options)) yield { name, target: cid.toV1().toString() }
}

async function* allNames({ names }: NameSources, { signal }: Abortable): AsyncGenerator<Pointer> {
  for await (const info of names.list('', { r: 'one', partial: false, signal })) {
    for (const target of targetsOf(info)) yield { name: info.name, target: target.toString() }
  }
}

async function gathered(pointers: AsyncIterable<Pointer>): Promise<Concluded<Pointer[]>> {
  const found: Pointer[] = []
  try {
    for await (const pointer of pointers) found.push(pointer)
    return found
  } catch (error) {
    if (!isUnanswered(error)) throw error
    return new Inconclusive(found, error as Error)
  }
}
