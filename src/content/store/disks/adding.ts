// Adds a disk, or finds a known one at another path. The marker file on the disk is written first and the store's
// registry of disks second, so a crash leaves at most a marked directory that is not used, and adding it again
// completes the work.
import { sep } from 'node:path'
import * as diskAdvice from '../../../advice/disks.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { spareOf } from '../../../core/reserves.ts'
import { StoreError } from '../errors.ts'
import { diskTags, homeTag } from '../file-ids.ts'
import type { StoreDisk } from './disk.ts'
import type { Disks } from './disks.ts'
import type { DiskHost, DiskPlace, DiskRecord, Marker, Registry } from './host.ts'
import { markerName } from './system-host.ts'

interface AddingDeps {
  disks: Disks
  host: DiskHost
  random: Random
}

/**
 * The disk's history. `new`: not used as an added disk. `known`: already in the registry. `former`: removed earlier,
 * and may still have files.
 */
export type Arrival = 'new' | 'known' | 'former'

/** A disk that is ready to enter the registry. */
interface Prepared {
  place: DiskPlace
  arrival: Arrival
}

/** `sizeBytes` 0 removes the limit of a known disk, and undefined keeps it. Throws DISK_REFUSED. */
export async function addDisk(
  deps: AddingDeps,
  givenPath: string,
  sizeBytes: number | undefined,
): Promise<{ disk: StoreDisk; arrival: Arrival }> {
  const { disks, host, random } = deps
  const path = await host.realPath(givenPath).catch(cannotUse(givenPath))
  if (path === undefined)
    throw refused(`${givenPath} is not a directory; mount the disk, or create the directory first`)

  await disks.check()
  if (disks.registry.store === '') await disks.change((registry) => ({ ...registry, store: newId(random) }))

  const { place, arrival } = path === host.home ? prepareHome(disks) : await prepare(deps, path)
  await disks.change((registry) => withDisk(registry, place, sizeBytes))

  const disk = disks.byTag(place.tag)!
  if (place.tag !== homeTag) await disk.moveTo(path)
  await disks.change((registry) => withOffers(disks, registry))
  return { disk, arrival }
}

/** Returns the registry with a disk added or updated, and its removal cancelled. */
function withDisk(registry: Registry, place: DiskPlace, sizeBytes: number | undefined): Registry {
  const old = registry.disks.find(({ tag }) => tag === place.tag)
  const limitBytes = sizeBytes ?? old?.sizeBytes
  const record = { offeredBytes: 0, ...old, ...place, sizeBytes: limitBytes || undefined }

  const disks = old ? registry.disks.with(registry.disks.indexOf(old), record) : [...registry.disks, record]
  return withoutRemoval({ ...registry, disks }, place.tag)
}

/** Returns the registry without the mark that this disk is being removed. */
export function withoutRemoval(registry: Registry, tag: string): Registry {
  const removing = registry.removing === tag ? undefined : registry.removing
  return { ...registry, removing }
}

/** Returns the registry with `offeredBytes` recomputed for each disk whose state is `ok`. */
export function withOffers(disks: Disks, registry: Registry): Registry {
  const workingDisks = registry.disks.map(({ tag }) => disks.byTag(tag)!).filter(({ state }) => state === 'ok')
  const shares = disks.shares(workingDisks, registry.disks)

  const withOffer = (record: DiskRecord): DiskRecord => {
    const index = workingDisks.findIndex(({ place }) => place.tag === record.tag)
    if (index < 0) return record

    const disk = workingDisks[index]!
    const bytes = spareOf(shares[index]!) + disks.usedBytes(disk) + disk.pendingBytes
    return { ...record, offeredBytes: Math.min(bytes, record.sizeBytes ?? bytes) }
  }
  return { ...registry, disks: registry.disks.map(withOffer) }
}

/** The home directory can be added as a disk too. It needs no marker. */
function prepareHome(disks: Disks): Prepared {
  const arrival = disks.recordOf(disks.home) ? 'known' : 'new'
  return { place: disks.home.place, arrival }
}

/** Identifies the disk at `path`, checks that it may be added, and writes its marker. Throws DISK_REFUSED. */
async function prepare(deps: AddingDeps, path: string): Promise<Prepared> {
  const { disks, host, random } = deps
  const addedDisks = disks.all().filter((disk) => disk !== disks.home)
  const { marker, knownDisk } = await identify(host, addedDisks, path)

  await requireOwnMarker(deps, path, marker)
  requireNotNested(deps, path, knownDisk)
  const otherAtPath = addedDisks.find((disk) => disk !== knownDisk && disk.place.path === path)
  requireNoPathConflict(path, { knownDisk, otherAtPath })

  const tag = knownDisk?.place.tag ?? unusedTag(disks)
  const id = marker?.disk ?? knownDisk?.place.id ?? newId(random)
  const place = { id, tag, path }

  // Accept a read-only disk that already has a marker, because its blocks can still be read.
  await host.mark(place, { disk: id, store: disks.registry.store, home: host.home }).catch((error: unknown) => {
    if (!marker) throw unusableError(path, error)
  })
  // Two known disks have swapped their paths.
  if (knownDisk && otherAtPath) await disks.move(knownDisk, path)

  if (knownDisk) return { place, arrival: 'known' }
  return { place, arrival: marker ? 'former' : 'new' }
}

interface Identity {
  /** Undefined if the disk has none that can be read. */
  marker: Marker | undefined
  /** Undefined if it is not one of the added disks. */
  knownDisk: StoreDisk | undefined
}

/**
 * Finds out which disk is at `path`. Its marker normally says so. A known disk whose marker was deleted or damaged is
 * recognized by its block directory instead.
 */
async function identify(host: DiskHost, addedDisks: StoreDisk[], path: string): Promise<Identity> {
  const directoryChecks = addedDisks.map(({ place }) => host.hasDirectory({ ...place, path }))
  const hasDirectory = await Promise.all(directoryChecks).catch(cannotUse(path))
  const diskByDirectory = addedDisks.find((_, index) => hasDirectory[index])

  const marker = await host.marker(path).catch((error: unknown) => {
    if (!diskByDirectory) throw unusableError(path, error)
    return undefined
  })
  if (!marker) return { marker, knownDisk: diskByDirectory }

  return { marker, knownDisk: addedDisks.find(({ place }) => place.id === marker.disk) }
}

/** `knownDisk` is the added disk that is at `path` now. `otherAtPath` is another one, which is registered there. */
function requireNoPathConflict(
  path: string,
  { knownDisk, otherAtPath }: { knownDisk: StoreDisk | undefined; otherAtPath: StoreDisk | undefined },
): void {
  if (otherAtPath && !knownDisk)
    throw refused(advise`the disk that was added at ${path} is missing; ${diskAdvice.mountOrRemove(path)}`)

  if (knownDisk?.isReadable && knownDisk.place.path !== path)
    throw refused(
      `${path} is the disk that is already in use at ${knownDisk.place.path}, or a copy of it; unmount ${knownDisk.place.path} first`,
    )
}

function unusedTag(disks: Disks): string {
  const tag = diskTags.find((each) => !disks.byTag(each))
  if (tag === undefined) throw refused(`a peer can have at most ${diskTags.length} disks`)
  return tag
}

/** Refuses a disk of another store, or one that another home directory with the same store ID still uses. */
async function requireOwnMarker({ disks, host }: AddingDeps, path: string, marker: Marker | undefined): Promise<void> {
  if (!marker) return

  const isCopy = marker.home !== host.home && (await host.isUsedBy(marker.home, marker.disk))
  if (marker.store === disks.registry.store && !isCopy) return

  throw refused(
    `${path} is a disk of another potluck, whose home directory is ${marker.home}; remove the disk there, or choose a different directory. If that home directory is gone for good, delete ${markerName} and potluck-${marker.disk} in ${path}`,
  )
}

function requireNotNested({ disks, host }: AddingDeps, path: string, self: StoreDisk | undefined): void {
  if (isInside(path, host.home))
    throw refused(advise`${path} is inside potluck's home directory; ${diskAdvice.addHome(host.home)}`)

  const others = disks.all().filter((disk) => disk !== self && disk !== disks.home)
  for (const { place } of others) {
    if (isInside(path, place.path))
      throw refused(`${path} is inside the disk ${place.path}, which is already added; choose another directory`)
    if (isInside(place.path, path))
      throw refused(`${path} contains the disk ${place.path}, which is already added; choose another directory`)
  }
}

/** False for equal paths. */
export function isInside(path: string, directory: string): boolean {
  const prefix = directory.endsWith(sep) ? directory : directory + sep
  return path !== directory && path.startsWith(prefix)
}

export function refused(why: Sentence): StoreError {
  return new StoreError('DISK_REFUSED', why)
}

function unusableError(path: string, cause: unknown): StoreError {
  return refused(`${path} cannot be used as a disk: ${sentenceOf(cause)}`)
}

/** A handler for `catch` that throws DISK_REFUSED. */
function cannotUse(path: string): (error: unknown) => never {
  return (error) => {
    throw unusableError(path, error)
  }
}

function newId(random: Random): string {
  return Buffer.from(random.bytes(8)).toString('hex')
}
