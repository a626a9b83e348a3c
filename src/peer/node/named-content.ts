// Finds the names that point at content or into it: the cluster's names, the members' own IPNS names, and those of IPNS
// keys. Everything that ends a pin unasked, or asks before it does, goes by this. A name whose value is `ROOT/path` also
// points at a pin on that path, if the way to that pin is kept (content/store/pin-paths.ts).
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { missingBlock } from '../../base/failures.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import type { NameLookup } from '../../content/pins/ports.ts'
import { refOf, targetOf, targetsOf } from '../../content/records/name-targets.ts'
import type { Names } from '../../content/records/names.ts'
import type { GcRoots } from '../../content/store/gc-roots.ts'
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
import type { BlockReader } from '../../core/ports.ts'
import type { Ref } from '../../core/ref.ts'
import { type KeyRecords, listKeys } from './ipns/key-listing.ts'
import { type MachineRecords, machineValues } from './ipns/machine-values.ts'

export interface PathSources {
  readonly localPins?: Pick<GcRoots, 'get' | 'paths'> | undefined
  readonly localBlocks?: BlockReader
}

export type NameSources = KeyRecords &
  MachineRecords &
  PathSources & { readonly names: Pick<Names, 'list' | 'pointingAt'> }

interface Pointer {
  /** An IPNS name begins with `/ipns/`, which no other name can. */
  name: string
  target: string | undefined
  /** Only a listing has it. */
  value?: string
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
    if (cids.length > lookupsMax || hasPathTo(sources, cids)) nameListing ??= gathered(allNames(sources, options))

    return nameListing ? [nameListing] : cids.map((cid) => gathered(namesAt(sources, cid, options)))
  }

  return async (cids, options) => {
    ipnsListing ??= ipnsPointers(sources, { ...options, hasRecords })
    const pointers = joinReads(await Promise.all([...plainNames(cids, options), ipnsListing]))
    const byPath = hasPathTo(sources, cids) ? await alongPaths(sources, acceptPartial(pointers), options) : []

    return mapRead(pointers, (all) => {
      const byTarget = Map.groupBy([...all, ...byPath], ({ target }) => target)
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

/** For a peer that is alone: the values of the names that point into `root`. Undefined if one needs all of it. */
export async function pathsNamedIn(sources: NameSources, root: CID, options: Abortable): Promise<Ref[] | undefined> {
  const listings = [gathered(allNames(sources, options)), ipnsPointers(sources, { ...options, hasRecords: true })]
  const pointers = requireConclusive(joinReads(await Promise.all(listings)))
  const isAtRoot = ({ target }: Pointer): boolean => target === root.toV1().toString()
  if ((await alongPaths(sources, pointers, options)).some(isAtRoot)) return undefined

  const refs = pointers.filter(isAtRoot).flatMap(({ value = '' }) => refOf(value) ?? [])
  return refs.every(({ path }) => path.length > 0) ? refs : undefined
}

/** The pins on the path of a name's value, if its root is kept as the way to a pin. */
export async function pinsOnPath(sources: PathSources, value: string, options: Abortable): Promise<CID[]> {
  const { localPins, localBlocks } = sources
  const ref = refOf(value)
  if (!ref || !localBlocks || !localPins?.paths.has(ref.root)) return []

  const pins: CID[] = []
  for (let length = 1; length <= ref.path.length; length++) {
    const above = { root: ref.root, path: ref.path.slice(0, length) }
    const reached = await resolvePath(localBlocks, above, options).catch(missingPath).catch(missingBlock)
    if (!reached) break
    if (localPins.get(reached.cid)) pins.push(reached.cid)
  }
  return pins
}

/** Nothing has to be kept for a value whose path does not exist. */
export function missingPath(error: unknown): undefined {
  if (codeOf(error) !== 'PATH_NOT_FOUND') throw error
}

function hasPathTo({ localPins }: PathSources, cids: readonly CID[]): boolean {
  return localPins !== undefined && cids.some((cid) => localPins.paths.to(cid).length > 0)
}

async function alongPaths(sources: PathSources, pointers: readonly Pointer[], options: Abortable): Promise<Pointer[]> {
  const found: Pointer[] = []
  for (const { name, value = '' } of pointers) {
    for (const pin of await pinsOnPath(sources, value, options)) found.push({ name, target: pin.toV1().toString() })
  }
  return found
}

async function ipnsPointers(
  sources: NameSources,
  { signal, hasRecords }: Abortable & { hasRecords: boolean },
): Promise<Concluded<Pointer[]>> {
  const pointer = (name: PeerId, value = ''): Pointer => ({
    name: `/ipns/${formatIpnsName(name)}`,
    target: targetOf(value)?.toString(),
    value,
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
    for (const value of new Set([info.value, ...info.conflicts])) {
      const target = value === null ? undefined : targetOf(value)
      if (value !== null && target) yield { name: info.name, target: target.toString(), value }
    }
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
